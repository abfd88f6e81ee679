import Multiformats

/// Builds a CAR from UnixFS blocks.
struct TestArchive {
    private var blocks: [(cid: CID, bytes: [UInt8])] = []

    mutating func raw(_ text: String) throws -> CID { try add(Array(text.utf8), .raw) }

    mutating func directory(_ links: [(name: String, cid: CID)]) throws -> CID {
        try node(links, data: [8, 1])
    }

    /// - Parameter parts: Raw blocks of `partByteCount` bytes each.
    mutating func file(_ parts: [CID], partByteCount: Int) throws -> CID {
        let sizes = parts.flatMap { _ -> [UInt8] in [32] + Self.varint(partByteCount) }
        let total = Self.varint(parts.count * partByteCount)
        return try node(parts.map { ("", $0) }, data: [8, 2, 24] + total + sizes)
    }

    func block(_ cid: CID) -> [UInt8]? { blocks.first { $0.cid == cid }?.bytes }

    func bytes(roots: [CID]) -> [UInt8] { CARWriter.archive(roots: roots, blocks: blocks) }

    private mutating func node(_ links: [(name: String, cid: CID)], data: [UInt8]) throws -> CID {
        let encoded = links.flatMap {
            Self.field(2, Self.field(1, Array($0.cid.bytes)) + Self.field(2, Array($0.name.utf8)))
        }
        return try add(encoded + Self.field(1, data), .dagPB)
    }

    private mutating func add(_ bytes: [UInt8], _ codec: Codec) throws -> CID {
        let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: codec, bytes)
        blocks.append((cid, bytes))
        return cid
    }

    private static func field(_ number: UInt8, _ bytes: [UInt8]) -> [UInt8] {
        [number << 3 | 2] + varint(bytes.count) + bytes
    }

    private static func varint(_ value: Int) -> [UInt8] {
        value < 128 ? [UInt8(value)] : [UInt8(value & 127) | 128] + varint(value >> 7)
    }
}
