import Importer
import Multiformats

/// A file, symlink or directory as its parent links to it.
package struct TreeEntry: Equatable, Sendable {
    package var kind: EntryKind
    package var cid: CID
    /// The total length of its blocks (Tsize).
    package var cumulativeByteCount: UInt64
    /// The length of a file. For a directory with a `fileCount`, the length of all its files.
    package var fileByteCount: UInt64
    /// The number of files below a directory, if known. It saves the editor a walk.
    package var fileCount: Int?
    /// Its block is unreadable, so its kind and length are guesses.
    var isLost = false

    package init(
        kind: EntryKind, cid: CID, cumulativeByteCount: UInt64, fileByteCount: UInt64 = 0,
        fileCount: Int? = nil
    ) {
        self.kind = kind
        self.cid = cid
        self.cumulativeByteCount = cumulativeByteCount
        self.fileByteCount = fileByteCount
        self.fileCount = fileCount
    }

    package init(_ entry: ImportedEntry) {
        self.init(
            kind: entry.kind, cid: entry.cid, cumulativeByteCount: entry.cumulativeByteCount,
            fileByteCount: entry.fileByteCount)
    }

    /// Decodes the entry's root block. Anything that is not UnixFS counts as an empty file, so
    /// that it can be moved and removed.
    package init(cid: CID, block: [UInt8]) {
        // A block that does not decode is the case above.
        let node = try? block.withUnsafeBytes { try UnixFSNode(cid: cid, block: $0) }
        let links = node?.links ?? []
        self.init(
            kind: node?.isDirectory == true
                ? .directory : node?.type == .symlink ? .symlink : .file,
            cid: cid,
            cumulativeByteCount: links.reduce(UInt64(block.count)) { $0.saturating($1.tsize) })
        if let node, node.isFile { fileByteCount = UInt64(node.fileByteCount) }
    }

    var isDirectory: Bool { kind == .directory }

    func link(named name: [UInt8]) -> DirectoryEntry {
        DirectoryEntry(name: name, cid: cid, tsize: cumulativeByteCount)
    }
}

extension FixedWidthInteger {
    /// The sum, limited to the type's range. A DAG from a CAR can declare any size.
    func saturating(_ other: Self) -> Self {
        let (sum, overflow) = addingReportingOverflow(other)
        return !overflow ? sum : other > 0 ? .max : .min
    }
}
