import Importer
import Multiformats
import Synchronization

/// A tree with runs of changes over it, read without building any directory node.
///
/// It shows what `TreeEditor` produces from `changes()` with `.overwrite`.
package struct DraftView: Sendable {
    /// The nodes from the root to the path that was last looked up.
    private final class Trail: Sendable {
        /// A lock, because concurrent tasks may share a view.
        let nodes = Mutex<[ViewNode]>([])
    }

    /// The underlying version; `nil` if the dataset has none.
    package let root: CID?
    /// Oldest first.
    package let runs: [CID]
    package private(set) var reader: TreeReader
    /// Those of the underlying version.
    package var attributes: (any AttributeSource)?
    /// When the draft was last written. A change that is dated much later came from a fast clock.
    package var updatedAt = Int64.max
    /// When a path last returned to earlier content. Its time is never before that.
    package var revertedAt: @Sendable (EditPath) -> Int64? = { _ in nil }
    /// Changes that are newer than the runs and not stored yet.
    package private(set) var staged = ChangeBatch()
    /// Is replaced whenever the view changes.
    private var trail = Trail()

    package init(root: CID?, runs: [CID], reader: TreeReader) {
        self.root = root
        self.runs = runs
        self.reader = reader
    }

    /// The view in which writes are checked. See `TreeReader.toleratesLoss`.
    package var toleratingLoss: DraftView {
        var view = self
        view.reader.toleratesLoss = true
        view.trail = Trail()
        return view
    }

    /// The combined changes of all runs, and the staged ones.
    package func changes() -> ChangeMerge {
        ChangeMerge(runs.map(reader.cursor) + [staged.source])
    }

    package func entry(at path: EditPath) async throws -> ViewEntry? {
        try await node(at: path).resolve()
    }

    /// The time and attributes of an entry: those of its change, or else the version's.
    package func record(of entry: ViewEntry) async throws -> PathRecord {
        var record = try await storedRecord(of: entry)
        record.time = max(record.time, revertedAt(entry.path) ?? .min)
        return record
    }

    private func storedRecord(of entry: ViewEntry) async throws -> PathRecord {
        let file = entry.kind == .directory ? nil : entry.entry
        let written = (entry.amendment ?? entry.change).map {
            let isAhead = $0.time > updatedAt.saturating(PathRecord.clockTolerance)
            return PathRecord(time: isAhead ? updatedAt : $0.time, attributes: $0.attributes)
        }
        if var written, let file, entry.change != nil {
            if entry.amendment == nil, written.attributes.isEmpty {
                written.attributes = try await attributes(ofSameContentAs: file, at: entry.path)
            }
            return written
        }
        if let written, file == nil, !written.attributes.isEmpty { return written }
        var committed =
            try await attributes?.record(at: entry.path, file: file?.cid) ?? PathRecord(time: 0)
        if let written, file != nil {
            // The file may have been replaced and restored since its amendment.
            return PathRecord(
                time: max(written.time, committed.time), attributes: written.attributes)
        }
        if file == nil, !entry.isInherited { committed.attributes = [:] }
        return committed.attributes.isEmpty ? written ?? committed : committed
    }

    /// A write that brings no attributes keeps those of the content.
    private func attributes(ofSameContentAs file: TreeEntry, at path: EditPath) async throws
        -> [String: String]
    {
        guard let root, let attributes, attributes.hasAttributes else { return [:] }
        do {
            guard let old = try await reader.entry(at: path, in: root),
                try await reader.isSameContent(file, as: old, in: reader)
            else { return [:] }
            return try await attributes.record(at: path, file: old.cid)
                .attributes(movedFrom: old, to: file)
        } catch  where reader.isLoss(error) {
            return [:]
        }
    }

    /// Whether a staged change, or one in these runs, writes a path or clears a directory above it.
    package func isChanged(_ path: EditPath, byStagedOr runs: [CID]) async throws -> Bool {
        func affects(_ change: PathChange) -> Bool {
            change.path == path || change.clears && change.path.contains(path)
        }
        if staged.changes.contains(where: affects) { return true }
        for run in runs {
            for place in sequence(first: path, next: \.parent) {
                if try await reader.change(at: place, inRun: run).map(affects) == true {
                    return true
                }
            }
        }
        return false
    }

    /// Checks changes and adds them to `staged`, either all or none.
    package mutating func stage(_ changes: [PathChange], ignoringMissing: Bool = false) async throws
    {
        let batch = ChangeBatch(changes)
        try await check(batch.source, ignoringMissing: ignoringMissing)
        trail = Trail()
        for change in batch.changes { staged.append(change) }
    }

    /// Checks that a run can hold the changes, and that they apply to this view without a conflict.
    ///
    /// - Parameter ignoringMissing: Permits the removal of a path that does not exist.
    /// - Throws: `EditError` for the first change that fails.
    package func check(_ changes: any ChangeSource, ignoringMissing: Bool = false) async throws {
        var changes = changes
        var open = [try await rootNode()]
        while let change = try await changes.next() {
            try change.checkStorable()
            while !open[open.count - 1].path.contains(change.path) { open.removeLast() }
            while let parent = open.last, let name = parent.path.childName(toward: change.path) {
                if change.createdKind != nil { try await requireNoFile(at: parent) }
                open.append(try await parent.child(name))
            }
            try await check(change, at: open[open.count - 1], ignoringMissing: ignoringMissing)
            open[open.count - 1].apply(change)
        }
    }

    /// A directory is searched in every run that changes it, so neighbouring paths share that work.
    func node(at path: EditPath) async throws -> ViewNode {
        var nodes = trail.nodes.withLock { Array($0.prefix { $0.path.contains(path) }) }
        if nodes.isEmpty { nodes = [try await rootNode()] }
        while let parent = nodes.last, let name = parent.path.childName(toward: path) {
            nodes.append(try await parent.child(name))
        }
        trail.nodes.withLock { [nodes] in $0 = nodes }
        return nodes[nodes.count - 1]
    }

    func rootNode() async throws -> ViewNode {
        var nodes: [Run] = []
        for run in runs { nodes.append(try await reader.run(run)) }
        var link: DirectoryEntry?
        if let root { link = try await reader.entry(root).link(named: []) }
        return try await ViewNode(
            .root, link: link, runs: nodes + [.staged(staged.changes)], reader: reader)
    }

    private func check(_ change: PathChange, at node: ViewNode, ignoringMissing: Bool) async throws
    {
        if change.action == .remove, !ignoringMissing, try await node.resolve() == nil {
            throw EditError.missingPath(change.path)
        }
        guard let kind = change.createdKind else { return }
        if kind == .directory {
            if !change.replaces { try await requireNoFile(at: node) }
        } else if !change.replaces || change.path.isRoot,
            try await node.resolve()?.kind == .directory
        {
            throw EditError.typeConflict(change.path, existing: .directory, needed: kind)
        }
    }

    private func requireNoFile(at node: ViewNode) async throws {
        guard let file = node.file else { return }
        if case .directory = node.change?.action { return }
        guard try await !node.hasEntries() else { return }
        throw EditError.typeConflict(node.path, existing: file.kind, needed: .directory)
    }
}
