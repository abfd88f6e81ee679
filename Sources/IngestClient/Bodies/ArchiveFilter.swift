import DatasetIndex
import FileImport
import Importer
import Multiformats
import PosixIO
import Spill

/// Leaves out the sections of CAR files that an earlier upload has stored.
///
/// It omits only leaves that a block of these files links to, because the service finds them by those
/// links. It reads the heads of the sections and the blocks that have links.
struct ArchiveFilter {
    private struct Section {
        let cid: CID
        let range: Range<Int>
        let block: Range<Int>
        let isLeaf: Bool
    }

    private static let headByteCount =
        Varint.maximumByteCount + CID.maximumByteCount + Skeleton.headByteCount

    private let isStored: (CID) throws -> Bool
    private let linked: SpillTable

    init(omitting isStored: @escaping (CID) throws -> Bool, scratch: any ScratchSpace) {
        self.isStored = isStored
        linked = SpillTable(scratch: scratch, seed: .random(in: 0 ... .max))
    }

    /// Call it for every file before `forEachKeptRange`.
    func noteLinks(in sections: Range<Int>, of file: FileDescriptor) throws {
        try Self.forEachSection(in: sections, of: file) { section in
            guard !section.isLeaf, DAGLinks.canHold(section.cid.codec) else { return }
            let block = try file.readAll(count: section.block.count, at: section.block.lowerBound)
            // The service reports a malformed block.
            let links = try? block.withUnsafeBytes { try DAGLinks.links(of: section.cid, $0) }
            for link in links ?? [] where try isStored(link) {
                try linked.insert(SpillKey(link.multihashKey32), 0)
            }
        }
    }

    /// Visits the byte ranges to send, in order.
    func forEachKeptRange(
        in sections: Range<Int>, of file: FileDescriptor, _ visit: (Range<Int>) throws -> Void
    ) throws {
        var start = sections.lowerBound
        try Self.forEachSection(in: sections, of: file) { section in
            guard section.isLeaf, try linked.lookup(SpillKey(section.cid.multihashKey32)) != nil
            else { return }
            try visit(start..<section.range.lowerBound)
            start = section.range.upperBound
        }
        try visit(start..<sections.upperBound)
    }

    /// Stops at a malformed section. The rest is then sent as it is, and the service reports it.
    private static func forEachSection(
        in range: Range<Int>, of file: FileDescriptor, _ visit: (Section) throws -> Void
    ) throws {
        var offset = range.lowerBound
        while offset < range.upperBound {
            try Task.checkCancellation()
            let head = try file.readAll(
                count: min(headByteCount, range.upperBound - offset), at: offset)
            guard let section = head.withUnsafeBytes({ parse($0, at: offset) }),
                section.range.upperBound <= range.upperBound
            else { return }
            try visit(section)
            offset = section.range.upperBound
        }
    }

    private static func parse(_ head: UnsafeRawBufferPointer, at offset: Int) -> Section? {
        var cursor = ByteCursor(head)
        guard let length = try? cursor.count(), let cid = try? cursor.cid(),
            (0...CARReader.maximumBlockByteCount).contains(length - cid.byteCount)
        else { return nil }
        let (start, byteCount) = (offset + cursor.position, length - cid.byteCount)
        let block = UnsafeRawBufferPointer(rebasing: head[cursor.position...].prefix(byteCount))
        return Section(
            cid: cid, range: offset..<start + byteCount, block: start..<start + byteCount,
            isLeaf: cid.isFileLeaf(head: block, byteCount: byteCount))
    }
}

extension CID {
    /// Whether a block holds only file content, so that an upload that continues another can omit it.
    func isFileLeaf(head: UnsafeRawBufferPointer, byteCount: Int) -> Bool {
        codec == .raw
            || codec == .dagPB && !Skeleton.includes(self, head: head, byteCount: byteCount)
    }
}
