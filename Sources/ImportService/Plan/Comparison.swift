import DatasetEditing
import Importer
import Pinset

/// Looks up ascending paths in a stream of changes.
struct ChangeCursor: Sendable {
    private var changes: (any ChangeSource)?
    private var head: PathChange?

    init(_ changes: (any ChangeSource)?) { self.changes = changes }

    mutating func peek() async throws -> PathChange? {
        if head == nil { head = try await changes?.next() }
        if head == nil { changes = nil }
        return head
    }

    mutating func advance() { head = nil }

    /// Skips everything before the path.
    mutating func change(at path: EditPath) async throws -> PathChange? {
        while let change = try await peek(), change.path <= path {
            if change.path == path { return change }
            advance()
        }
        return nil
    }
}

/// Compares a listing with the newest version and the kept draft, and emits what must change.
///
/// All three are read once, in the order of their paths. The draft is only a cache: a file in it
/// counts if the source still has that version of it.
struct Comparison {
    let objects: SortedObjects
    /// The files and directories at and below the scope.
    var version: ChangeCursor
    let losses: VersionLosses
    var draft: ChangeCursor
    let options: ImportOptions
    let deletes: Bool
    let plan: PlanWriter

    mutating func run() async throws {
        var refused: EditPath?
        while let item = try objects.next() {
            if refused?.contains(item.path) == true {
                if item.object.kind != .directory { objects.fail(item, Self.conflict) }
            } else if let conflict = try await compare(item) {
                refused = conflict
                objects.fail(item, Self.conflict)
            }
        }
        while deletes, let existing = try await version.peek() { try await remove(existing) }
    }

    private static let conflict =
        "the dataset has a file where the source has a directory, or the reverse; remove it, or "
        + "import with --delete"

    /// - Returns: The path at which the kinds conflict.
    private mutating func compare(_ item: PlanItem) async throws -> EditPath? {
        while let existing = try await version.peek(), existing.path < item.path {
            if !existing.path.contains(item.path) {
                try await remove(existing)
                continue
            }
            version.advance()
            guard case .put = existing.action else { continue }
            guard deletes else { return existing.path }
            try await plan.add(PlanItem(action: .replaceWithDirectory, path: existing.path))
        }
        let existing = try await version.change(at: item.path)
        if existing != nil { version.advance() }
        let wasFile = if case .put = existing?.action { true } else { false }
        let changesKind = existing != nil && wasFile == (item.object.kind == .directory)
        if changesKind, !deletes { return item.path }
        if item.object.kind == .directory {
            try await addDirectory(item, over: existing, replaces: changesKind)
            return nil
        }
        while changesKind, let below = try await version.peek(), item.path.contains(below.path) {
            version.advance()
        }
        if item.stamp != nil, existing?.attributes[ImportAttribute.stamp] == item.stamp,
            case .put(let file) = existing?.action, try await !losses.affect(file.cid)
        {
            objects.report.unchangedCount += 1
        } else {
            try await addFile(item)
        }
        return nil
    }

    private mutating func remove(_ existing: PathChange) async throws {
        version.advance()
        guard deletes, !objects.hasOmitted(existing.path) else { return }
        // Removing each file spares those that others add before the commit.
        let isFile = if case .put = existing.action { true } else { false }
        if isFile { objects.report.removedCount += 1 }
        try await plan.add(PlanItem(action: isFile ? .remove : .removeIfEmpty, path: existing.path))
    }

    private func addDirectory(_ listed: PlanItem, over existing: PathChange?, replaces: Bool)
        async throws
    {
        var item = listed
        item.action = replaces ? .replaceWithDirectory : .directory
        item.object.metadata = options.storedMetadata(of: .directory, source: item.object.metadata)
        if case .directory(let metadata) = existing?.action,
            item.object.metadata.isEmpty || metadata == item.object.metadata
        {
            return
        }
        try await plan.add(item)
    }

    private mutating func addFile(_ listed: PlanItem) async throws {
        var item = listed
        if try await isInDraft(item) {
            objects.report.unchangedCount += 1
            item.action = .take
            return try await plan.add(item)
        }
        objects.report.planned.objectCount += 1
        guard let partByteCount = plan.partByteCount(of: item, options: options) else {
            objects.report.planned += .init(byteCount: item.object.byteCount ?? 0)
            return try await plan.add(item)
        }
        (item.action, item.range) = (.take, 0..<partByteCount)
        try await plan.add(item)
        for part in item.parts where try await !isInDraft(part) {
            objects.report.planned += .init(byteCount: part.range.count)
            try await plan.add(part)
        }
        plan.addJoin(item)
    }

    private mutating func isInDraft(_ item: PlanItem) async throws -> Bool {
        guard let stamp = item.stamp, let row = try await draft.change(at: item.draftPath()),
            case .put = row.action
        else { return false }
        return row.attributes[ImportAttribute.stamp] == stamp
    }
}
