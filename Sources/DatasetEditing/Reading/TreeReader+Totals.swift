import Importer
import Multiformats
import Spill

/// The files and symlinks of a subtree. One that is linked twice counts twice.
package struct TreeTotals: Equatable, Sendable {
    package var fileCount = 0
    package var symlinkCount = 0
    package var fileByteCount = 0

    /// Files and symlinks.
    var entryCount: Int { fileCount.saturating(symlinkCount) }

    fileprivate mutating func add(_ other: TreeTotals) {
        fileCount = fileCount.saturating(other.fileCount)
        symlinkCount = symlinkCount.saturating(other.symlinkCount)
        fileByteCount = fileByteCount.saturating(other.fileByteCount)
    }
}

extension TreeReader {
    /// Walks a directory unless the entry has its `fileCount`.
    package func totals(of entry: TreeEntry) async throws -> TreeTotals {
        // Without this, a small DAG that links each directory twice takes exponential time.
        var known = RecentValues<CID, TreeTotals>(capacity: 1 << 16)
        return try await totals(of: entry, at: TreePath([]), known: &known)
    }

    private func totals(
        of entry: TreeEntry, at path: TreePath, known: inout RecentValues<CID, TreeTotals>
    ) async throws -> TreeTotals {
        if entry.kind == .symlink { return TreeTotals(symlinkCount: 1) }
        if let fileCount = entry.isDirectory ? entry.fileCount : 1 {
            return TreeTotals(
                fileCount: fileCount, fileByteCount: Int(clamping: entry.fileByteCount))
        }
        if let totals = known.value(for: entry.cid) { return totals }
        let node = try await directory(of: entry)
        // A link has about 64 bytes.
        let nodeByteCount = 64 * (node?.entries.count ?? 0)
        var sum = TreeTotals()
        var links = EntryCursor(node, reader: self)
        while let link = try await links.next() {
            let below = try path.appending(link, directoryByteCount: nodeByteCount)
            sum.add(try await totals(of: self.entry(link), at: below, known: &known))
        }
        known.insert(sum, for: entry.cid)
        return sum
    }
}
