import Importer
import Multiformats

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
        var walk = TotalsWalk(self)
        return try await walk.totals(of: entry)
    }
}

/// Computes the totals of subtrees, and lists each directory only once for all of them.
struct TotalsWalk {
    /// Bounds the memory of the open directories, and with it the depth.
    private static let openByteLimit = 32 << 20

    private let reader: TreeReader
    private var known: DirectoryTable

    init(_ reader: TreeReader) {
        self.reader = reader
        known = DirectoryTable(scratch: reader.cache.scratch)
    }

    mutating func totals(of entry: TreeEntry) async throws -> TreeTotals {
        try await totals(of: entry, depth: 0, openByteCount: 0)
    }

    private mutating func totals(of entry: TreeEntry, depth: Int, openByteCount: Int) async throws
        -> TreeTotals
    {
        if entry.kind == .symlink { return TreeTotals(symlinkCount: 1) }
        if let fileCount = entry.isDirectory ? entry.fileCount : 1 {
            return TreeTotals(
                fileCount: fileCount, fileByteCount: Int(clamping: entry.fileByteCount))
        }
        if let totals = try knownTotals(of: entry.cid) { return totals }
        guard openByteCount <= Self.openByteLimit else {
            throw DAGReadError.tooDeep(entry.cid, limit: depth)
        }
        let node = try await reader.directory(of: entry)
        // A level takes about 1 KiB, and a link about 64 bytes.
        let open = openByteCount + 1024 + 64 * (node?.entries.count ?? 0)
        var sum = TreeTotals()
        var links = EntryCursor(node, reader: reader)
        while let link = try await links.next() {
            let child = try await reader.entry(link)
            sum.add(try await totals(of: child, depth: depth + 1, openByteCount: open))
        }
        try known.insert(sum.fileCount, for: entry.cid, column: 0)
        try known.insert(sum.symlinkCount, for: entry.cid, column: 1)
        try known.insert(sum.fileByteCount, for: entry.cid, column: 2)
        return sum
    }

    private func knownTotals(of directory: CID) throws -> TreeTotals? {
        guard let fileCount = try known.value(of: directory, column: 0),
            let symlinkCount = try known.value(of: directory, column: 1),
            let byteCount = try known.value(of: directory, column: 2)
        else { return nil }
        return TreeTotals(
            fileCount: fileCount, symlinkCount: symlinkCount, fileByteCount: byteCount)
    }
}
