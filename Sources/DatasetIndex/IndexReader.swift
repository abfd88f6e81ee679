import Algorithms
import Multiformats
import Spill

/// Looks blocks up in an index. Every method throws `CorruptIndex` or the errors of the source.
package struct IndexReader: Sendable {
    /// Larger buckets are narrowed by binary search before they are read.
    private static let scanLimit = 64

    private let source: any PositionedReader & Sendable
    private let header: IndexHeader

    /// - Parameters:
    ///   - byteCount: The length of `source`.
    ///   - root: The dataset that the index must belong to.
    package init(_ source: any PositionedReader & Sendable, byteCount: Int, root: CID) throws {
        self.source = source
        header = try IndexHeader(
            startOf: source.bytes(at: 0, count: min(byteCount, IndexHeader.byteCount)))
        guard header.indexByteCount == byteCount else {
            throw CorruptIndex("it has \(byteCount) bytes, expected \(header.indexByteCount)")
        }
        guard header.root == root.multihashKey32 else {
            throw CorruptIndex("it does not belong to \(root)")
        }
    }

    package var entryCount: Int { header.entryCount }
    package var shardCount: Int { header.shardCount }
    package var byteCount: Int { header.indexByteCount }
    /// Where the skeleton starts. It extends to the end of the index.
    package var skeletonOffset: Int { header.skeletonOffset }

    /// An entry with the CID's multihash, preferably one with the same codec.
    package func entry(for cid: CID) throws -> IndexEntry? {
        let found = try entries(for: cid.multihashKey32)
        return found.first { $0.codec == cid.codec } ?? found.first
    }

    /// All entries with a key.
    package func entries(for key: Key32) throws -> [IndexEntry] {
        let candidates = try narrow(bucket(of: key), to: key)
        return try records(candidates).withUnsafeBytes { bytes in
            var found: [IndexEntry] = []
            for number in 0..<candidates.count
            where bytes.word(at: number * IndexEntry.byteCount / 8) == key.word0 {
                let entry = try decodeEntry(number, in: bytes)
                if entry.key == key { found.append(entry) }
            }
            return found
        }
    }

    /// - Parameter positions: Within `0..<entryCount`. Entries are sorted by key.
    package func entries(_ positions: Range<Int>) throws -> [IndexEntry] {
        try records(positions).withUnsafeBytes { bytes in
            try (0..<positions.count).map { try decodeEntry($0, in: bytes) }
        }
    }

    package func forEachEntry(_ body: (IndexEntry) throws -> Void) throws {
        for start in stride(from: 0, to: entryCount, by: 1024) {
            try entries(start..<min(start + 1024, entryCount)).forEach(body)
        }
    }

    /// The skeleton's copy of a block, not verified against its CID.
    package func node(of entry: IndexEntry) throws -> [UInt8]? {
        guard let offset = entry.nodeOffset else { return nil }
        guard offset + entry.extent.byteCount <= header.skeletonByteCount else {
            throw CorruptIndex("a node extends past the skeleton")
        }
        return try source.bytes(at: skeletonOffset + offset, count: entry.extent.byteCount)
    }

    /// - Parameter number: Within `0..<shardCount`.
    package func shard(_ number: Int) throws -> CID {
        let width = IndexHeader.shardByteCount
        let bytes = try source.bytes(at: IndexHeader.byteCount + number * width, count: width)
        do {
            return try CID(bytes: bytes)
        } catch {
            throw CorruptIndex("shard \(number) is \(error)")
        }
    }

    package func shards() throws -> [CID] { try (0..<shardCount).map(shard) }

    package var pageCount: Int { IndexPage.count(forByteCount: byteCount) }

    /// The blocks that store the given pages.
    ///
    /// - Parameter numbers: Within `0..<pageCount`.
    package func pages(_ numbers: Range<Int>) throws -> [(cid: CID, bytes: [UInt8])] {
        let hasher = try BlockHasher(.sha2_256)
        return try numbers.map { number in
            let start = number * IndexPage.contentByteCount
            let count = min(IndexPage.contentByteCount, byteCount - start)
            let block = try IndexPage.prefix(number) + source.bytes(at: start, count: count)
            return (try hasher.cid(version: .v1, codec: .raw, block), block)
        }
    }

    private func bucket(of key: Key32) throws -> Range<Int> {
        let offset = header.fanOutOffset + 8 * header.bucket(ofKeyPrefix: key.word0)
        return try source.bytes(at: offset, count: 16).withUnsafeBytes { bytes in
            let (start, end) = (try bytes.number(at: 0), try bytes.number(at: 1))
            guard start <= end, end <= entryCount else {
                throw CorruptIndex("the fan-out table is out of order")
            }
            return start..<end
        }
    }

    private func narrow(_ bucket: Range<Int>, to key: Key32) throws -> Range<Int> {
        guard bucket.count > Self.scanLimit else { return bucket }
        let start = try firstPosition(in: bucket) { $0 >= key }
        let end = try firstPosition(in: start..<bucket.upperBound) { $0 > key }
        return start..<end
    }

    private func firstPosition(in range: Range<Int>, where matches: (Key32) -> Bool) throws -> Int {
        try range.partitioningIndex { matches(try entries($0..<$0 + 1)[0].key) }
    }

    private func records(_ positions: Range<Int>) throws -> [UInt8] {
        try source.bytes(
            at: header.entriesOffset + positions.lowerBound * IndexEntry.byteCount,
            count: positions.count * IndexEntry.byteCount)
    }

    private func decodeEntry(_ number: Int, in bytes: UnsafeRawBufferPointer) throws -> IndexEntry {
        let entry = try IndexEntry(
            decoding: UnsafeRawBufferPointer(rebasing: bytes[(number * IndexEntry.byteCount)...]))
        guard entry.extent.shard < shardCount else {
            throw CorruptIndex("an entry refers to shard \(entry.extent.shard) of \(shardCount)")
        }
        return entry
    }
}

extension PositionedReader {
    func bytes(at offset: Int, count: Int) throws -> [UInt8] {
        guard count > 0 else { return [] }
        return try [UInt8](unsafeUninitializedCapacity: count) { space, filled in
            try read(
                at: UInt64(offset),
                into: UnsafeMutableRawBufferPointer(start: space.baseAddress, count: count))
            filled = count
        }
    }
}
