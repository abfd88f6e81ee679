import Multiformats

/// Records what the changes of a draft replace in a version, and compares that with a later version
/// (RFC 0058).
extension PathWalker {
    /// The change with what this tree has at its path. It has no basis below a lost directory.
    package mutating func recordingBasis(of change: PathChange) async throws -> PathChange {
        guard change.clears else { return change }
        var change = change
        do {
            change.basis = PathChange.Basis(cid: try await cid(at: change.path))
        } catch  where reader.isLoss(error) {
            change.basis = nil
        }
        return change
    }

    package func recordingBases(of changes: any ChangeSource) -> any ChangeSource {
        BasedChanges(changes: changes, tree: self)
    }

    /// The paths at which changes would replace something in this tree that they are not based on.
    ///
    /// - Parameter known: An earlier tree, whose entries the changes may replace as well.
    package func paths(overtaking changes: any ChangeSource, since known: PathWalker?) async throws
        -> ConflictingPaths
    {
        var changes = changes
        var newest = self
        var known = known
        var found = ConflictingPaths()
        var cleared: EditPath?
        while let change = try await changes.next() {
            // The change that has cleared a path answers for everything below it.
            if cleared?.contains(change.path) == true { continue }
            if change.clears { cleared = change.path }
            guard let path = try await newest.path(overtaking: change) else { continue }
            let current = try await newest.cid(at: path)
            if try await known?.has(current, at: path) != true { found.add(path) }
        }
        return found
    }

    private mutating func path(overtaking change: PathChange) async throws -> EditPath? {
        if let file = try await file(obstructing: change) { return file }
        guard change.clears, let basis = change.basis else { return nil }
        let current = try await cid(at: change.path)
        return current == basis.cid || current == change.file?.cid ? nil : change.path
    }

    private mutating func has(_ entry: CID?, at path: EditPath) async throws -> Bool {
        do {
            return try await cid(at: path) == entry
        } catch  where reader.isLoss(error) {
            return false
        }
    }
}

private struct BasedChanges: ChangeSource {
    var changes: any ChangeSource
    var tree: PathWalker

    mutating func next() async throws -> PathChange? {
        guard let change = try await changes.next() else { return nil }
        return try await tree.recordingBasis(of: change)
    }
}
