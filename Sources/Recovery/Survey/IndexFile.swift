import DatasetIndex
import Multiformats
import Pinset
import PosixIO
import ShardStorage
import Spill

/// Reads the verified content of a shard file that holds pages of an index.
struct IndexFile: PositionedReader {
    private static let sectionByteCount = IndexPage.sectionByteCount(
        contentByteCount: IndexPage.contentByteCount)

    private let file: FileDescriptor
    private let fileByteCount: Int
    private var firstPage = 0

    /// `nil` for any other file, and for one that cannot be read. A recovery keeps both.
    static func part(_ cid: CID, at path: String) -> IndexPart? {
        try? IndexFile(path).part(cid)
    }

    private init(_ path: String) throws {
        file = try FileDescriptor(path, for: .read)
        fileByteCount = try file.loadByteCount()
        firstPage = try section(0).withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            _ = try (cursor.count(), cursor.cid())
            let number = bytes[cursor.position...].prefix(IndexPage.prefixByteCount)
                .reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
            guard number < 1 << 36, Int(number).isMultiple(of: IndexPage.maximumCountPerFile) else {
                throw CorruptIndex("no file starts with page \(number)")
            }
            return Int(number)
        }
    }

    func read(at offset: UInt64, into bytes: UnsafeMutableRawBufferPointer) throws {
        var count = 0
        while count < bytes.count {
            let (position, start) = (Int(offset) + count).quotientAndRemainder(
                dividingBy: IndexPage.contentByteCount)
            let piece = try page(position).dropFirst(start).prefix(bytes.count - count)
            guard !piece.isEmpty else { throw CorruptIndex("a page is too short") }
            UnsafeMutableRawBufferPointer(rebasing: bytes[count...]).copyBytes(from: piece)
            count += piece.count
        }
    }

    private func part(_ cid: CID) throws -> IndexPart? {
        _ = try page(0)
        let limit = min(IndexPage.maximumCountPerFile, fileByteCount / Self.sectionByteCount + 1)
        for position in (0..<limit).reversed() {
            // The list of the pages and the CAR index follow the last page.
            guard let last = try? page(position) else { continue }
            return try IndexPart(
                file: cid, fileByteCount: fileByteCount,
                offset: firstPage * IndexPage.contentByteCount,
                byteCount: position * IndexPage.contentByteCount + last.count, content: self)
        }
        return nil
    }

    private func page(_ position: Int) throws -> [UInt8] {
        try section(position).withUnsafeBytes { bytes in
            let start = try IndexPage.verify(
                bytes, number: firstPage + position, with: BlockVerifier()
            ).contentOffset
            return Array(bytes[start...])
        }
    }

    private func section(_ position: Int) throws -> [UInt8] {
        let offset = ShardFormat.firstSectionOffset + position * Self.sectionByteCount
        let bytes = try file.readAll(
            count: max(0, min(Self.sectionByteCount, fileByteCount - offset)), at: offset)
        return try bytes.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            let length = try cursor.count()
            guard length <= bytes.count - cursor.position else {
                throw CorruptIndex("the section is longer than a page")
            }
            return Array(bytes[..<(cursor.position + length)])
        }
    }
}

extension ShardDescription {
    init(_ part: IndexPart) {
        let pageCount = IndexPage.count(forByteCount: part.byteCount)
        self.init(
            cid: part.file, blockCount: pageCount,
            payloadByteCount: part.byteCount + pageCount * IndexPage.prefixByteCount,
            fileByteCount: part.fileByteCount, depth: 1)
    }
}
