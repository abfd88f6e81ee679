import Importer

/// How one path of a draft differs from the underlying version.
package struct Difference: Equatable, Sendable {
    package enum Status: Sendable {
        case added, changed, removed
    }

    package let path: EditPath
    package let status: Status
    package let kind: EntryKind
    /// The new file or symlink, or the entry that is removed.
    package let entry: TreeEntry?
    /// The content is the same, and only the S3 attributes have changed.
    package var isAmendment = false
}

extension DraftView {
    /// The changes that have an effect, in the order of their paths.
    ///
    /// A removed directory is one difference. A replaced directory, or a path whose kind changes, is
    /// removed and then added; the result exceeds `limit` by one rather than split that pair.
    package func differences(after: EditPath?, limit: Int) async throws -> [Difference] {
        var changes = try await changes(from: after ?? .root)
        var found: [Difference] = []
        var cleared: EditPath?
        while found.count < limit, let change = try await changes.next() {
            let isHidden = cleared?.contains(change.path) == true
            if !isHidden, change.clears { cleared = change.path }
            if let after, change.path <= after { continue }
            var old: TreeEntry?
            if let root, !isHidden { old = try await reader.entry(at: change.path, in: root) }
            if old == nil, !isHidden, let file = try await file(replacedByParentOf: change) {
                cleared = file.path
                if after.map(file.path.contains) != true, found.last?.path != file.path {
                    found.append(file)
                }
            }
            found += try await differences(of: change, from: old)
        }
        return found
    }

    /// A file or symlink of the version that is in the place of a directory that a change needs.
    private func file(replacedByParentOf change: PathChange) async throws -> Difference? {
        switch change.action {
        case .remove, .removeIfEmpty, .prune, .amend: return nil
        case .put, .directory: break
        }
        for path in change.path.ancestors {
            guard let root, let old = try await reader.entry(at: path, in: root) else { break }
            guard old.isDirectory else {
                return Difference(path: path, status: .removed, kind: old.kind, entry: old)
            }
        }
        return nil
    }

    /// The changes from a path on, preceded by those of its ancestors.
    private func changes(from start: EditPath) async throws -> ChangeMerge {
        var sources: [any ChangeSource] = []
        for run in runs {
            var ancestors = ChangeBatch()
            for path in start.ancestors {
                if let change = try await reader.change(at: path, inRun: run) {
                    ancestors.append(change)
                }
            }
            var cursor = reader.cursor(inRun: run)
            cursor.seek(to: start)
            sources += [ancestors.source, cursor]
        }
        return ChangeMerge(sources + [staged.source])
    }

    private func amendment(of old: TreeEntry?, at path: EditPath) async throws -> [Difference] {
        guard let old, let entry = try await entry(at: path) else { return [] }
        let before = try await attributes?.record(at: path, file: old.isDirectory ? nil : old.cid)
        let after = try await record(of: entry)
        guard
            AttributeMerge.shown(before?.attributes ?? [:])
                != AttributeMerge.shown(after.attributes)
        else { return [] }
        return [
            Difference(path: path, status: .changed, kind: old.kind, entry: old, isAmendment: true)
        ]
    }

    private func differences(of change: PathChange, from old: TreeEntry?) async throws
        -> [Difference]
    {
        let path = change.path
        let removal = old.map {
            [Difference(path: path, status: .removed, kind: $0.kind, entry: $0)]
        }
        switch change.action {
        case .put(let new):
            guard old?.cid != new.cid else { return try await amendment(of: old, at: path) }
            let isReplaced = old?.isDirectory == false
            return (isReplaced ? [] : removal ?? []) + [
                Difference(
                    path: path, status: isReplaced ? .changed : .added, kind: new.kind, entry: new)
            ]
        case .directory(let metadata):
            guard !change.replaces, let node = try await reader.directory(of: old) else {
                let addition = Difference(path: path, status: .added, kind: .directory, entry: nil)
                return (removal ?? []) + (path.isRoot ? [] : [addition])
            }
            guard let metadata, metadata != node.metadata else { return [] }
            return [Difference(path: path, status: .changed, kind: .directory, entry: nil)]
        case .amend: return try await amendment(of: old, at: path)
        case .remove, .removeIfEmpty, .prune:
            guard let removal else { return [] }
            if change.clears { return removal }
            return try await entry(at: path) == nil ? removal : []
        }
    }
}
