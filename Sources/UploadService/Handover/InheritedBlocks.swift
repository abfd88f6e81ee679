import ClusterCore
import DatasetIndex
import Importer
import Multiformats
import Pinset
import ShardPlanner
import ShardReading
import Spill

/// The blocks in the shards that an upload has taken over, and the use that it makes of them (RFC 0040).
///
/// A digest index has only keys and offsets. A block that arrives again supplies the rest. For an
/// omitted leaf, the size in its parent's link does. Everything else takes a scan of its shard.
final class InheritedBlocks {
    struct Block {
        let shard: CID
        /// Its shard number refers to the inherited shards.
        let extent: BlockExtent
        /// Whether the block is known to be neither a directory nor a symlink, and to have no links.
        let isLeaf: Bool

        func location(of cid: CID) -> LocatedBlock {
            LocatedBlock(
                cid: cid, shard: shard, offset: extent.offset, byteCount: extent.byteCount,
                envelopeByteCount: extent.envelopeByteCount)
        }
    }

    /// Some blocks of one shard.
    struct Tally: Equatable {
        var count = 0
        var byteCount = 0

        mutating func add(_ blockByteCount: Int) {
            count += 1
            byteCount += blockByteCount
        }
    }

    private static let lengthBitCount: UInt64 = 22

    let selection: InheritedSelection
    private let shards: [ShardDescription]
    private let leafShards: Set<CID>
    /// By shard.
    private let cidLengths: [CIDLengths]
    let sections: InheritedSections
    private let reader: ShardReader
    /// Two bits for each section: whether it is an omitted leaf as a raw block, and as dag-pb.
    private var omittedLeaves: [UInt8] = []
    /// The offset, the length and the kind of each block of `scannedShards`.
    private let scanned: SpillTable
    private var scannedShards: Set<Int> = []
    /// By shard.
    private(set) var taken: [Tally]
    private(set) var takenByteCount = 0
    /// Covers the sequence of taken blocks. A replay that took others would misread its shards.
    private(set) var checksum: UInt64 = 0

    /// Reads the digest indexes.
    init(_ source: InheritedShards, peer: CommitEnvironment, reader: ShardReader) async throws {
        var source = source
        let memoryEntryLimit = 1 << 16
        // In a file, the lookup of each received block takes a system call.
        let isSmall = source.shards.reduce(0) { $0 + $1.description.blockCount } <= memoryEntryLimit
        let sections = try InheritedSections(
            scratch: isSmall ? MemoryScratch() : peer.storage.scratch)
        var cidLengths: [CIDLengths] = []
        try await source.readSections(with: reader, log: peer.log) { _, listed in
            sections.beginShard()
            var lengths = CIDLengths()
            try await listed.forEachBatch { batch in
                try sections.add(batch)
                lengths.add(batch)
            }
            cidLengths.append(lengths)
        }
        self.cidLengths = cidLengths
        try await peer.storage.workers.run { try sections.sort() }
        (selection, shards) = (source.selection, source.shards.map(\.description))
        leafShards = source.leafShards
        self.sections = sections
        self.reader = reader
        // A client must not be able to predict the layout of the table.
        scanned = SpillTable(
            scratch: peer.storage.scratch, memoryEntryLimit: memoryEntryLimit,
            seed: UInt64.random(in: 0...UInt64.max))
        taken = shards.map { _ in Tally() }
    }

    /// The shards that hold a taken block, in their original order.
    var usedShards: [ShardDescription] {
        shards.indices.filter { taken[$0].count > 0 }.map { shards[$0] }
    }

    /// The block, if the digest index agrees with its length. Nothing is known about its links.
    func find(_ cid: CID, byteCount: Int) throws -> Block? {
        find(cid, byteCount: byteCount, among: try sections.sections(with: cid.multihashKey32))
    }

    private func find(_ cid: CID, byteCount: Int, among sections: [InheritedSections.Section])
        -> Block?
    {
        for listed in sections {
            let isConsistent =
                listed.envelopeByteCount == nil
                ? listed.byteCount == CARWriter.sectionByteCount(cid, blockByteCount: byteCount)
                : [0, byteCount].contains(listed.byteCount)
            guard isConsistent else { continue }
            let extent = BlockExtent(
                shard: listed.shard,
                offset: listed.end - (listed.envelopeByteCount ?? byteCount),
                byteCount: byteCount, envelopeByteCount: listed.envelopeByteCount)
            return Block(shard: shards[listed.shard].cid, extent: extent, isLeaf: false)
        }
        return nil
    }

    /// Records that the upload uses a block. Call it once per block.
    func take(_ cid: CID, _ block: Block) {
        taken[block.extent.shard].add(block.extent.byteCount)
        takenByteCount += block.extent.byteCount
        checksum = checksum &* 31 &+ cid.multihashKey32.word0
    }

    func bytes(of cid: CID, _ block: Block) async throws -> [UInt8] {
        Array(try await reader.blocks([block.location(of: cid)])[0].readableBytesView)
    }

    // MARK: Omitted blocks

    func total(ofShard number: Int) -> Tally {
        Tally(count: shards[number].blockCount, byteCount: shards[number].payloadByteCount)
    }

    /// The block that a link describes, if it can only be a leaf.
    func stated(by link: ReceivedLinks.Link, among sections: [InheritedSections.Section]) -> Block?
    {
        guard let byteCount = link.byteCount,
            let block = find(link.target, byteCount: byteCount, among: sections)
        else { return nil }
        // The size cannot tell a leaf from a node, because nothing has verified it.
        let codec = link.target.codec
        return codec == .raw || codec == .dagPB && leafShards.contains(block.shard) ? block : nil
    }

    /// Whether the digest index confirms the length of a stated block. A plain section includes its CID,
    /// which can be longer or shorter than that of a link.
    func confirmsLength(of block: Block, linkedAs cid: CID) -> Bool {
        let number = block.extent.shard
        return block.extent.envelopeByteCount == nil
            && cidLengths[number].average(is: cid.byteCount, in: shards[number])
    }

    /// - Parameter found: All sections with the block's key.
    func noteOmittedLeaf(_ cid: CID, among found: [InheritedSections.Section]) {
        guard let (index, mask) = Self.bit(of: cid, among: found) else { return }
        if omittedLeaves.isEmpty {
            omittedLeaves = Array(repeating: 0, count: sections.count / 4 + 1)
        }
        omittedLeaves[index] |= mask
    }

    /// Whether `LeafJoin` has adopted a block, which the completeness check does not know.
    func isOmittedLeaf(_ cid: CID) throws -> Bool {
        guard !omittedLeaves.isEmpty,
            let (index, mask) = Self.bit(
                of: cid, among: try sections.sections(with: cid.multihashKey32))
        else { return false }
        return omittedLeaves[index] & mask != 0
    }

    private static func bit(of cid: CID, among found: [InheritedSections.Section])
        -> (index: Int, mask: UInt8)?
    {
        guard let first = found.first, cid.codec == .raw || cid.codec == .dagPB else { return nil }
        let position = 2 * first.number + (cid.codec == .raw ? 0 : 1)
        return (position / 8, 1 << (position % 8))
    }

    /// The block as a scan of its shard describes it. Each shard is scanned once.
    func verified(_ cid: CID) async throws -> Block? {
        try await verified(cid, among: sections.sections(with: cid.multihashKey32))
    }

    func verified(_ cid: CID, among found: [InheritedSections.Section]) async throws -> Block? {
        for listed in found {
            try await scan(listed.shard)
            guard let bits = try scanned.lookup(key(of: cid, in: listed.shard)) else { continue }
            let extent = BlockExtent(
                shard: listed.shard, offset: Int(bits >> (Self.lengthBitCount + 1)),
                byteCount: Int(bits >> 1 & (1 << Self.lengthBitCount - 1)),
                envelopeByteCount: listed.envelopeByteCount)
            guard extent.offset + extent.storedByteCount == listed.end else { continue }
            let isLeaf = cid.codec == .dagPB ? bits & 1 == 1 : !DAGLinks.canHold(cid.codec)
            return Block(shard: shards[listed.shard].cid, extent: extent, isLeaf: isLeaf)
        }
        return nil
    }

    private func scan(_ number: Int) async throws {
        guard !scannedShards.contains(number) else { return }
        try await reader.scan(shards[number].cid) { blocks in
            for block in blocks {
                let location = block.location
                let isFileLeaf = location.cid.codec == .dagPB && !block.isNode
                let bits =
                    (UInt64(location.offset) << Self.lengthBitCount | UInt64(location.byteCount))
                    << 1
                try scanned.insert(key(of: location.cid, in: number), bits | (isFileLeaf ? 1 : 0))
            }
        }
        scannedShards.insert(number)
    }

    private func key(of cid: CID, in shard: Int) -> SpillKey {
        let key = cid.multihashKey32
        return SpillKey(Key32(key.word0, key.word1, key.word2, key.word3 ^ UInt64(shard)))
    }
}
