import Multiformats

/// Finds where the runs of a draft would hide a write to the version beneath them (RFC 0058).
///
/// A pending change hides nothing if it has the same result as the write.
extension DraftView {
    /// For an edit. It reads only the parts of the runs that concern the paths of the changes.
    ///
    /// - Parameter content: Reads the directories that the changes put.
    package func paths(hiding changes: any ChangeSource, reading content: TreeReader) async throws
        -> ConflictingPaths
    {
        var changes = changes
        var found = ConflictingPaths()
        var open = [try await DraftView(root: nil, runs: runs, reader: reader).rootNode()]
        while let change = try await changes.next() {
            while !open[open.count - 1].path.contains(change.path) { open.removeLast() }
            while let parent = open.last, let name = parent.path.childName(toward: change.path) {
                open.append(try await parent.child(name))
            }
            let node = open[open.count - 1]
            let isBelowCleared = open.dropLast().contains { $0.change?.clears == true }
            guard isBelowCleared || node.change != nil || !node.runs.isEmpty else { continue }
            if case .put(let entry) = change.action, !isBelowCleared {
                let written = PathWalker(entry, at: change.path, reader: content)
                try await addPaths(below: change.path, hiding: written, over: nil, to: &found)
            } else if try await node.hides(change, isBelowCleared: isBelowCleared) {
                found.add(change.path)
            }
        }
        return found
    }

    /// For a tree that replaces the whole version. It writes its own paths, and removes the other
    /// ones of the version.
    package func paths(hiding tree: PathWalker) async throws -> ConflictingPaths {
        var found = ConflictingPaths()
        var previous: PathWalker?
        do {
            previous = try await PathWalker(root: root, reader: reader)
        } catch  where reader.isLoss(error) {
            // A lost version has nothing that the tree could remove.
        }
        try await addPaths(below: .root, hiding: tree, over: previous, to: &found)
        return found
    }

    private func addPaths(
        below top: EditPath, hiding written: PathWalker, over previous: PathWalker?,
        to found: inout ConflictingPaths
    ) async throws {
        var written = written
        var previous = previous
        var pending = reader.changes(below: top, inRuns: runs)
        while let change = try await pending.next() {
            if try await written.file(obstructing: change) != nil {
                found.add(change.path)
            } else if !change.clears {
                continue
            } else if let entry = try await written.cid(at: change.path) {
                if entry != change.file?.cid { found.add(change.path) }
            } else if change.file != nil,
                try await previous?.recordingBasis(of: change).basis?.cid != nil
            {
                found.add(change.path)
            }
        }
    }
}

extension ViewNode {
    /// - Parameter isBelowCleared: The runs remove or replace a directory above this node.
    fileprivate func hides(_ written: PathChange, isBelowCleared: Bool) async throws -> Bool {
        switch written.action {
        case .put(let entry): return try await resolve()?.entry?.cid != entry.cid
        case .remove: return try await resolve() != nil
        case .directory:
            if written.replaces, try await hasEntries() { return true }
            guard isBelowCleared || change?.clears == true else { return false }
            return try await resolve()?.kind != .directory
        case .removeIfEmpty, .prune, .amend:
            guard written.replaces else { return false }
            return try await resolve() != nil
        }
    }
}
