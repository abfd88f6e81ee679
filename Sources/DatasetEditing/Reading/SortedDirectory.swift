import Importer
import Multiformats
import Spill

/// The entries of a HAMT in the order of their names, in a scratch file.
///
/// Memory holds one name per page, so every position costs one read. The file is complete after
/// `init` and then only read at explicit offsets, which makes concurrent use safe.
final class SortedDirectory: @unchecked Sendable {
    private struct Page {
        let lastName: [UInt8]
        let offset: UInt64
        let byteCount: Int
    }

    private static let pageByteCount = 16 << 10
    private static let sorterByteCount = 8 << 20

    private let file: any ScratchFile
    private var pages: [Page] = []
    /// One of the names that cannot be part of a path. The table omits them.
    private(set) var invalidName: [UInt8]?

    var byteCount: Int { Int(file.byteCount) }

    init(_ entries: EntryCursor, scratch: any ScratchSpace) async throws {
        file = try scratch.makeFile()
        let sorter = ExternalSorter(scratch: scratch, memoryByteLimit: Self.sorterByteCount)
        var entries = entries
        while let entry = try await entries.next() {
            guard entry.isPathComponent else {
                invalidName = entry.name
                continue
            }
            var record = entry.name + [0]
            record.append(entry.cid)
            record.appendNumber(entry.tsize)
            try record.withUnsafeBytes(sorter.add)
        }
        try writePages(sorter)
    }

    /// The entries from `name` to the end of their page; empty if there are no more.
    func entries(from name: [UInt8]) throws -> ArraySlice<DirectoryEntry> {
        guard let page = pages.suffix(from: name, by: { $0.lastName }).first else { return [] }
        var bytes = [UInt8](repeating: 0, count: page.byteCount)
        var entries: [DirectoryEntry] = []
        try bytes.withUnsafeMutableBytes {
            try file.read(at: page.offset, into: $0)
            var cursor = ByteCursor(UnsafeRawBufferPointer($0))
            while !cursor.isAtEnd {
                try entries.append(
                    DirectoryEntry(name: cursor.run(), cid: cursor.cid(), tsize: cursor.number()))
            }
        }
        return entries.suffix(from: name) { $0.name }
    }

    private func writePages(_ sorter: ExternalSorter) throws {
        var remainingCount = sorter.count
        var page: [UInt8] = []
        try sorter.forEachSorted { record in
            let name = Array(record.prefix { $0 != 0 })
            page.appendRun(name)
            page += record[(name.count + 1)...]
            remainingCount -= 1
            guard page.count >= Self.pageByteCount || remainingCount == 0 else { return }
            let offset = try page.withUnsafeBytes(file.append)
            pages.append(Page(lastName: name, offset: offset, byteCount: page.count))
            page.removeAll(keepingCapacity: true)
        }
        try file.endAppending()
    }
}
