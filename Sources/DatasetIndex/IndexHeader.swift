import Multiformats

/// The first 64 bytes of an index, which determine where its sections are (RFC 0018).
struct IndexHeader: Sendable {
    static let byteCount = 64
    /// Every shard has a version 1 dag-cbor CID with a sha2-256 digest.
    static let shardByteCount = 36
    /// "ingidx", then the format version.
    private static let magic: UInt64 = 0x696e_6769_6478_0001

    let root: Key32
    let shardCount: Int
    let entryCount: Int
    let skeletonByteCount: Int

    /// Leading key bits that select a bucket. Buckets average 16 to 32 entries.
    private var bucketBits: Int { max(0, Int.bitWidth - entryCount.leadingZeroBitCount - 5) }

    var bucketCount: Int { 1 << bucketBits }
    var entriesOffset: Int { Self.byteCount + shardCount * Self.shardByteCount }
    var fanOutOffset: Int { entriesOffset + entryCount * IndexEntry.byteCount }
    var skeletonOffset: Int { fanOutOffset + 8 * (bucketCount + 1) }
    var indexByteCount: Int { skeletonOffset + skeletonByteCount }

    func bucket(ofKeyPrefix word: UInt64) -> Int { Int(word >> (64 - bucketBits)) }

    var encoded: [UInt8] {
        var encoded = [UInt8](repeating: 0, count: Self.byteCount)
        encoded.withUnsafeMutableBytes { bytes in
            bytes.storeWord(Self.magic, at: 0)
            bytes.storeWord(UInt64(shardCount), at: 1)
            bytes.storeWord(UInt64(entryCount), at: 2)
            bytes.storeWord(UInt64(skeletonByteCount), at: 3)
            root.write(to: UnsafeMutableRawBufferPointer(rebasing: bytes[32...]))
        }
        return encoded
    }
}

extension IndexHeader {
    init(startOf bytes: [UInt8]) throws {
        guard bytes.count >= Self.byteCount else { throw CorruptIndex("it has no header") }
        self = try bytes.withUnsafeBytes { try IndexHeader(decoding: $0) }
    }

    private init(decoding bytes: UnsafeRawBufferPointer) throws {
        guard bytes.word(at: 0) == Self.magic else { throw CorruptIndex("unknown format") }
        shardCount = try bytes.number(at: 1)
        entryCount = try bytes.number(at: 2)
        skeletonByteCount = try bytes.number(at: 3)
        root = Key32(bytes: UnsafeRawBufferPointer(rebasing: bytes[32..<64]))
    }
}
