import Importer

/// Counts what an edit adds, replaces and removes.
struct EditTally {
    private var walk: TotalsWalk
    /// What a move adds and removes cancels out, so only what it overwrites is measured.
    let isMove: Bool
    private var (addedCount, replacedCount, removedCount) = (0, 0, 0)
    private var (fileCountDelta, fileByteCountDelta) = (0, 0)

    init(reader: TreeReader, isMove: Bool) {
        walk = TotalsWalk(reader)
        self.isMove = isMove
    }

    mutating func add(_ entry: TreeEntry) async throws {
        let count = isMove ? 1 : try await measure(entry, sign: 1)
        addedCount = addedCount.saturating(count)
    }

    mutating func remove(_ entry: TreeEntry) async throws {
        let count = isMove ? 1 : try await measure(entry, sign: -1)
        removedCount = removedCount.saturating(count)
    }

    mutating func replace(_ old: TreeEntry, with new: TreeEntry) async throws {
        if old.cid != new.cid { replacedCount += 1 }
        guard isMove || old.cid != new.cid else { return }
        _ = try await measure(old, sign: -1)
        if !isMove { _ = try await measure(new, sign: 1) }
    }

    func result(root: TreeEntry, isChanged: Bool) -> EditResult {
        EditResult(
            root: root, isChanged: isChanged, addedCount: addedCount, replacedCount: replacedCount,
            removedCount: removedCount, fileCountDelta: fileCountDelta,
            fileByteCountDelta: fileByteCountDelta)
    }

    /// Adds an entry to the deltas, and returns its number of files and symlinks.
    private mutating func measure(_ entry: TreeEntry, sign: Int) async throws -> Int {
        let totals = try await walk.totals(of: entry)
        fileCountDelta = fileCountDelta.saturating(sign * totals.fileCount)
        fileByteCountDelta = fileByteCountDelta.saturating(sign * totals.fileByteCount)
        return totals.entryCount
    }
}
