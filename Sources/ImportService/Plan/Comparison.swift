import DatasetEditing
import EditService
import Importer
import PathAttributes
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
/// All three are read at most once, in the order of their paths. The draft is only a cache: a file in it
/// counts if the source still has that version of it.
struct Comparison {
    let objects: SortedObjects
    var version: VersionCursor
    let losses: VersionLosses
    var draft: ChangeCursor
    let options: ImportOptions
    let deletes: Bool
    let plan: PlanWriter

    mutating func run() async throws {
        var refused: EditPath?
        while let item = try objects.next() {
            if refused?.contains(item.path) == true {
                if item.object.kind != .directory { objects.fail(item, conflict) }
            } else if let path = try await compare(item) {
                refused = path
                objects.fail(item, conflict)
            }
        }
        while deletes, let existing = try await version.entries.peek() {
            try await remove(existing)
        }
    }

    private var conflict: String {
        deletes
            ? "it would replace files of the dataset that are ignored; remove them, or ignore this path too"
            : "the dataset has a file where the source has a directory, or the reverse; remove it, or "
                + "import with --delete"
    }

    /// - Returns: The path at which the kinds conflict.
    private mutating func compare(_ item: PlanItem) async throws -> EditPath? {
        let existing = try await deletes ? removeAll(before: item.path) : version.find(item.path)
        let isDirectory = item.object.kind == .directory
        let changesKind = existing.map { $0.path != item.path || $0.isFile == isDirectory } ?? false
        if changesKind, let existing, !deletes || keeps(existing) { return existing.path }
        if isDirectory {
            try await addDirectory(item, over: existing, replaces: changesKind)
            return nil
        }
        if changesKind, try await !replaceEntries(below: item.path) { return item.path }
        if let stamp = existing?.attributes[attribute: .importStamp],
            [item.stamp, item.formerStamp].contains(stamp), case .put(let file) = existing?.action,
            try await !losses.affect(file.cid)
        {
            objects.report.unchangedCount += 1
        } else {
            try await addFile(item)
        }
        return nil
    }

    private func keeps(_ existing: PathChange) -> Bool {
        objects.hasOmitted(existing.path, isDirectory: !existing.isFile)
    }

    /// Skips the entries of a directory that a file replaces.
    ///
    /// - Returns: `false` if one of them must be kept.
    private mutating func replaceEntries(below path: EditPath) async throws -> Bool {
        var (fileCount, isAllowed) = (0, true)
        while let below = try await version.entries.peek(), path.contains(below.path) {
            if below.isFile { fileCount += 1 }
            if keeps(below) { isAllowed = false }
            version.entries.advance()
        }
        if isAllowed { objects.report.removedCount += fileCount }
        return isAllowed
    }

    /// - Returns: The entry at the path, or a file above it that must be kept.
    private mutating func removeAll(before path: EditPath) async throws -> PathChange? {
        while let existing = try await version.entries.peek(), existing.path <= path {
            guard existing.path.contains(path) else {
                try await remove(existing)
                continue
            }
            version.entries.advance()
            if existing.path == path || existing.isFile && keeps(existing) { return existing }
            if existing.isFile {
                try await plan.add(PlanItem(action: .replaceWithDirectory, path: existing.path))
            }
        }
        return nil
    }

    private mutating func remove(_ existing: PathChange) async throws {
        version.entries.advance()
        let isFile = existing.isFile
        guard !keeps(existing) else { return }
        // Removing each file spares those that others add before the commit.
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
        if let former = item.formerStamp.take(), try await hasRow(stamped: former, below: item.path)
        {
            item.stamp = former
        }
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

    /// Whether release 0.4.0 has kept the object or its first part.
    private mutating func hasRow(stamped stamp: String, below path: EditPath) async throws -> Bool {
        _ = try await draft.change(at: path)
        guard let row = try await draft.peek() else { return false }
        return path.contains(row.path) && row.attributes[attribute: .importStamp] == stamp
    }

    private mutating func isInDraft(_ item: PlanItem) async throws -> Bool {
        guard let stamp = item.stamp, let row = try await draft.change(at: item.draftPath()),
            case .put = row.action
        else { return false }
        return row.attributes[attribute: .importStamp] == stamp
    }
}
