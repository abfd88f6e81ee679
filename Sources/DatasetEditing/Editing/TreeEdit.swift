import Importer
import Multiformats

/// One pass over a stream of changes, depth first.
///
/// A directory is edited in two steps. The first follows the stream in the order of names and
/// rebuilds subdirectories. The second applies the results and the changes of files in the order of
/// hashes, so that it reads each affected HAMT shard once.
final class TreeEdit {
    private let reader: TreeReader
    private let options: ImportOptions
    private let isStrict: Bool
    private var changes: any ChangeSource
    private var head: PathChange?
    private var tally: EditTally
    /// Merging two directories visits each path at which they differ.
    private let merged: PathCounter

    init(
        _ changes: any ChangeSource, reader: TreeReader, options: ImportOptions, isStrict: Bool,
        isMove: Bool
    ) {
        self.changes = changes
        self.reader = reader
        self.options = options
        self.isStrict = isStrict
        tally = EditTally(reader: reader, isMove: isMove)
        merged = PathCounter(reader)
    }

    func run(on root: CID?, emit: BlockSink) async throws -> EditResult {
        var old: TreeEntry?
        if let root { old = try await reader.entry(root) }
        head = try await changes.next()
        var change = try await takeChange(at: .root) ?? PathChange(.root, .directory(nil))
        if let file = change.file {
            throw EditError.typeConflict(.root, existing: .directory, needed: file.kind)
        }
        switch change.action {
        case .put, .directory: break
        case .remove, .removeIfEmpty, .prune, .amend:
            change.replaces = change.clears
            change.action = .directory(nil)
        }
        guard let new = try await edit(old, at: .root, change, merging: nil, emit) else {
            preconditionFailure("the root is an explicit directory")
        }
        return tally.result(root: new, isChanged: new.cid != root)
    }

    private func takeChange(at path: EditPath) async throws -> PathChange? {
        guard let change = head, change.path == path else { return nil }
        head = try await changes.next()
        if let head, head.path <= path { throw EditError.unsorted(head.path) }
        return change
    }

    private func nextName(below path: EditPath) -> [UInt8]? {
        head.flatMap { path.childName(toward: $0.path) }
    }

    /// Applies the change of a path, then the stream's changes below it, then `source`, which is
    /// this path's entry in a directory that is being merged.
    private func edit(
        _ old: TreeEntry?, at path: EditPath, _ change: PathChange?, merging source: TreeEntry?,
        _ emit: BlockSink
    ) async throws -> TreeEntry? {
        var current = try await clear(old, for: change)
        var touchesDirectory = nextName(below: path) != nil
        switch change?.action {
        case .put(let directory) where directory.isDirectory:
            if !tally.isMove { try await PathLimitCheck.run(directory, at: path, reader: reader) }
            current = try await edit(current, at: path, nil, merging: directory, emit)
            touchesDirectory = false
        case .directory, .removeIfEmpty, .prune: touchesDirectory = true
        case .put, .remove, .amend, nil: break
        }
        let merges =
            source?.isDirectory == true
            && (touchesDirectory || current?.isDirectory == true && current?.cid != source?.cid)
        if touchesDirectory || merges {
            current = try await editDirectory(
                current, at: path, change?.action, merging: merges ? source : nil, emit)
        }
        guard let source, !merges else { return current }
        try await count(source, replacing: current, at: path, mayChangeKind: !isStrict)
        return source
    }

    /// What remains of an entry after a change that removes or replaces it.
    private func clear(_ old: TreeEntry?, for change: PathChange?) async throws -> TreeEntry? {
        guard let change, change.clears else { return old }
        if let file = change.file {
            try await count(
                file, replacing: old, at: change.path, mayChangeKind: change.replaces || !isStrict)
        } else if let old {
            try await tally.remove(old)
        } else if isStrict, change.action == .remove {
            throw EditError.missingPath(change.path)
        }
        return change.file
    }

    private func count(
        _ new: TreeEntry, replacing old: TreeEntry?, at path: EditPath, mayChangeKind: Bool
    ) async throws {
        if let old {
            guard old.isDirectory != new.isDirectory else {
                return try await tally.replace(old, with: new)
            }
            guard mayChangeKind else {
                throw EditError.typeConflict(path, existing: old.kind, needed: new.kind)
            }
            try await tally.remove(old)
        }
        try await tally.add(new)
    }

    /// - Parameter old: If it is not a directory, it stays unless the changes create one.
    private func editDirectory(
        _ old: TreeEntry?, at path: EditPath, _ action: PathChange.Action?,
        merging source: TreeEntry?, _ emit: BlockSink
    ) async throws -> TreeEntry? {
        let oldNode = try await reader.directory(of: old)
        let sourceNode = try await reader.directory(of: source)
        let pending = try await collectEdits(of: old, at: path, merging: source, emit)
        var links = EntryCursor(sourceNode, reader: reader)
        let listing = try source.map { try merged.beginListing($0.cid) }
        while let link = try await links.next() {
            try listing?.count()
            guard link.isPathComponent else { throw EditError.invalidName(link.name) }
            try pending.add(source: link)
        }
        let rewrite = DirectoryRewrite(oldNode, at: path, reader: reader, options: options)
        let isChanged = try await apply(pending, to: rewrite, at: path, emit)

        var metadata = oldNode?.metadata ?? options.storedMetadata(of: .directory, source: .none)
        var staysEmpty = oldNode != nil
        switch action {
        case .directory(let given): (metadata, staysEmpty) = (given ?? metadata, true)
        case .removeIfEmpty: staysEmpty = false
        case .prune: staysEmpty = oldNode?.isEmpty == true
        default: break
        }
        if let given = sourceNode?.metadata, !given.isEmpty { metadata = given }
        if rewrite.isEmpty, !staysEmpty, source == nil { return oldNode == nil ? old : nil }
        if !isChanged, metadata == oldNode?.metadata { return old }
        if let old, !old.isDirectory {
            if isStrict {
                throw EditError.typeConflict(path, existing: old.kind, needed: .directory)
            }
            try await tally.remove(old)
        }
        return try await rewrite.finish(metadata: metadata, emit: emit)
    }

    /// Consumes the stream's changes below a directory.
    private func collectEdits(
        of old: TreeEntry?, at path: EditPath, merging source: TreeEntry?, _ emit: BlockSink
    ) async throws -> PendingEdits {
        let pending = PendingEdits(scratch: reader.cache.scratch)
        while let name = nextName(below: path) {
            let child = path.child(name)
            let change = try await takeChange(at: child)
            if let change, change.file != nil || change.action == .remove,
                nextName(below: child) == nil
            {
                try pending.add(change, name: name)
                continue
            }
            let new = try await edit(
                reader.entry(named: name, in: old), at: child, change,
                merging: reader.entry(named: name, in: source), emit)
            try pending.add(result: new, name: name)
        }
        return pending
    }

    /// - Returns: Whether any entry changed.
    private func apply(
        _ pending: PendingEdits, to rewrite: DirectoryRewrite, at path: EditPath, _ emit: BlockSink
    ) async throws -> Bool {
        var isChanged = false
        while let item = try pending.next(in: path) {
            let old = try await rewrite.take(item.name)
            var new = item.result
            if !item.isComplete {
                new = try await edit(
                    entry(old), at: path.child(item.name), item.change, merging: entry(item.source),
                    emit)
            }
            if let new { try rewrite.add(new.link(named: item.name)) }
            isChanged = isChanged || new?.cid != old?.cid
        }
        try rewrite.keepRemainingEntries()
        return isChanged
    }

    private func entry(_ link: DirectoryEntry?) async throws -> TreeEntry? {
        guard let link else { return nil }
        return try await reader.entry(link)
    }
}
