import Multiformats
import Spill

/// Samples of one file of an index, from which `AssembledIndex` tells which files belong together.
package struct IndexPart: Hashable, Sendable {
    /// Taken from each side of a boundary between two files.
    private static let edgeByteCount = 256
    /// Searched for links.
    private static let sampleByteCount = 1 << 20
    private static let linkLimit = 32

    package let file: CID
    package let fileByteCount: Int
    /// The position of the file's content in its index.
    let offset: Int
    package let byteCount: Int
    /// Of a first file: the header, the shard table and, if more files follow, the first entries.
    let head: [UInt8]
    let tail: [UInt8]
    /// The lowest keys that the links in a sample of the content have. They are among the first
    /// entries of the index whose skeleton this is.
    let links: [UInt64]

    /// - Parameter content: The `byteCount` bytes that the file's pages hold.
    /// - Throws: `CorruptIndex` if a first file has no valid header, or the error of `content`.
    package init(
        file: CID, fileByteCount: Int, offset: Int, byteCount: Int,
        content: some PositionedReader
    ) throws {
        (self.file, self.fileByteCount) = (file, fileByteCount)
        (self.offset, self.byteCount) = (offset, byteCount)
        let (edge, sample) = (
            min(byteCount, Self.edgeByteCount), min(byteCount, Self.sampleByteCount)
        )
        guard offset == 0 else {
            let bytes = try content.bytes(at: 0, count: sample)
            (head, links) = (Array(bytes.prefix(edge)), Self.lowestLinks(in: bytes))
            tail = try content.bytes(at: byteCount - edge, count: edge)
            return
        }
        let header = try IndexHeader(
            startOf: content.bytes(at: 0, count: min(byteCount, IndexHeader.byteCount)))
        let isWhole = header.indexByteCount <= byteCount
        // A link takes 50 to 100 bytes, so 10 to 20 of a sample lead to these entries.
        let entryCount =
            isWhole ? 0 : min(header.entryCount, header.entryCount * 1024 / sample + 64)
        head = try content.bytes(
            at: 0, count: min(byteCount, header.entriesOffset + entryCount * IndexEntry.byteCount))
        tail = isWhole ? [] : try content.bytes(at: byteCount - edge, count: edge)
        links = []
    }

    /// In a dag-pb link, a sha2-256 multihash follows the length of a CID of version 0 or 1.
    private static func lowestLinks(in bytes: [UInt8]) -> [UInt64] {
        var keys: Set<UInt64> = []
        bytes.withUnsafeBytes { bytes in
            for start in stride(from: 5, through: bytes.count - 8, by: 1)
            where bytes[start - 2] == 0x12 && bytes[start - 1] == 0x20
                && (bytes[start - 3] == 0x22 || bytes[start - 5] == 0x24)
            {
                keys.insert(UnsafeRawBufferPointer(rebasing: bytes[start...]).word(at: 0))
            }
        }
        return Array(keys.sorted().prefix(linkLimit))
    }
}

extension IndexPart {
    package var encoded: [UInt8] {
        let numbers = [fileByteCount, offset, byteCount].map { CBOR.unsigned(UInt64($0)) }
        return CBOR.array([
            .cid(file), .array(numbers), .bytes(head), .bytes(tail),
            .array(links.map(CBOR.unsigned)),
        ]).encoded
    }

    package init(decoding bytes: [UInt8]) throws {
        let fields = try CBOR(decoding: bytes).arrayValue ?? []
        guard fields.count == 5, let file = fields[0].cidValue,
            let numbers = fields[1].arrayValue?.compactMap(\.unsignedValue), numbers.count == 3,
            numbers.allSatisfy({ $0 < 1 << 52 }), let head = fields[2].bytesValue,
            let tail = fields[3].bytesValue, let links = fields[4].arrayValue
        else { throw CorruptIndex("the description of a file is incomplete") }
        (self.file, self.head, self.tail) = (file, head, tail)
        (fileByteCount, offset, byteCount) = (Int(numbers[0]), Int(numbers[1]), Int(numbers[2]))
        self.links = links.compactMap(\.unsignedValue)
    }
}
