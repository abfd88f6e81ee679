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

    /// Stands for a link without a size, and for links that disagree.
    private static let unknownSize = UInt64.max
    private static let lengthBitCount: UInt64 = 22

    let selection: InheritedSelection
    private let shards: [ShardDescription]
    /// An entry's offset is the end of its section. Its length is that of a plain section, or of an
    /// envelope's block if that is known.
    private let index: IndexReader
    private let reader: ShardReader
    /// The size that the received nodes state for each inherited block that they link to.
    private let linkSizes: SpillTable
    private let linked: CIDQueue
    private let keys: CIDKeys
    /// The offset, the length and the kind of each block of `scannedShards`.
    private let scanned: SpillTable
    private var scannedShards: Set<Int> = []
    private var taken: [(count: Int, byteCount: Int)]
    private(set) var takenByteCount = 0
    /// Covers the sequence of taken blocks. A replay that took others would misread its shards.
    private(set) var checksum: UInt64 = 0

    /// Reads the digest indexes. Memory grows only with the blocks of the largest shard.
    init(_ source: InheritedShards, peer: CommitEnvironment, reader: ShardReader) async throws {
        var source = source
        let memoryEntryLimit = 1 << 16
        // In a file, the lookups of each block take four system calls.
        let isSmall = source.shards.reduce(0) { $0 + $1.description.blockCount } <= memoryEntryLimit
        let builder = IndexBuilder(scratch: isSmall ? MemoryScratch() : peer.storage.scratch)
        try await source.readSections(with: reader, log: peer.log) { number, _, sections in
            for section in sections {
                let byteCount =
                    section.envelopeByteCount == nil ? section.range.count : section.blockByteCount
                let extent = BlockExtent(
                    shard: number, offset: section.range.upperBound, byteCount: byteCount ?? 0,
                    envelopeByteCount: section.envelopeByteCount)
                try builder.add(key: section.key, codec: .raw, at: extent, node: nil)
            }
        }
        (selection, shards) = (source.selection, source.shards.map(\.description))
        index = try await peer.storage.workers.run {
            [cids = source.shards.map(\.description.cid)] in
            try builder.finish(root: .emptyInline, shards: cids)
        }
        self.reader = reader
        // A client must not be able to predict the layout of the tables.
        let (seed, scratch) = (UInt64.random(in: 0...UInt64.max), peer.storage.scratch)
        keys = CIDKeys(seed: seed)
        linkSizes = SpillTable(scratch: scratch, memoryEntryLimit: memoryEntryLimit, seed: seed)
        scanned = SpillTable(scratch: scratch, memoryEntryLimit: memoryEntryLimit, seed: seed)
        linked = try CIDQueue(scratch: scratch)
        taken = shards.map { _ in (0, 0) }
    }

    /// The shards that hold a taken block, in their original order.
    var usedShards: [ShardDescription] {
        shards.indices.filter { taken[$0].count > 0 }.map { shards[$0] }
    }

    /// The block, if the digest index agrees with its length. Nothing is known about its links.
    func find(_ cid: CID, byteCount: Int) throws -> Block? {
        for entry in try entries(for: cid) {
            let listed = entry.extent
            let isConsistent =
                listed.envelopeByteCount == nil
                ? listed.byteCount == CARWriter.sectionByteCount(cid, blockByteCount: byteCount)
                : [0, byteCount].contains(listed.byteCount)
            guard isConsistent else { continue }
            let extent = BlockExtent(
                shard: listed.shard,
                offset: listed.offset - (listed.envelopeByteCount ?? byteCount),
                byteCount: byteCount, envelopeByteCount: listed.envelopeByteCount)
            return Block(shard: shards[listed.shard].cid, extent: extent, isLeaf: false)
        }
        return nil
    }

    /// Records that the upload uses a block. Call it once per block.
    func take(_ cid: CID, _ block: Block) {
        taken[block.extent.shard].count += 1
        taken[block.extent.shard].byteCount += block.extent.byteCount
        takenByteCount += block.extent.byteCount
        checksum = checksum &* 31 &+ cid.multihashKey32.word0
    }

    func bytes(of cid: CID, _ block: Block) async throws -> [UInt8] {
        Array(try await reader.blocks([block.location(of: cid)])[0].readableBytesView)
    }

    // MARK: Omitted blocks

    /// Notes the links of a received block.
    ///
    /// - Parameter bytes: Required for dag-pb, whose links have sizes.
    func note(_ links: [CID], of parent: CID, bytes: [UInt8]?) throws {
        var sizes = links.map { (cid: $0, size: Self.unknownSize) }
        if parent.codec == .dagPB, let bytes {
            sizes = try DagPBNode(decoding: bytes).links.map {
                ($0.cid, $0.hasTsize ? $0.tsize : Self.unknownSize)
            }
        }
        for (cid, size) in sizes {
            if let inline = cid.identityData {
                guard DAGLinks.canHold(cid.codec) else { continue }
                let inner = try inline.withUnsafeBytes { try DAGLinks.links(of: cid, $0) }
                try note(inner, of: cid, bytes: inline)
            } else if let known = try linkSizes.lookup(key(of: cid)) {
                if known != size { try linkSizes.insert(key(of: cid), Self.unknownSize) }
            } else if try !entries(for: cid).isEmpty {
                try linkSizes.insert(key(of: cid), size)
                try linked.append(cid)
            }
        }
    }

    /// Visits the leaves that received blocks link to and that `isMissing` selects.
    ///
    /// A link whose size is the stored length proves a leaf, because the root's CID covers it. The
    /// length of a compressed block has no second source, so its shard's total must match too.
    ///
    /// - Parameter trustsLinks: Whether every link to these blocks has been noted.
    func forEachOmittedLeaf(
        trustsLinks: Bool, where isMissing: (CID) async throws -> Bool,
        _ visit: (CID, Block) async throws -> Void
    ) async throws {
        var (totals, rest) = (taken, linked)
        let hasEnvelopes = shards.contains(where: \.isCompressed)
        while hasEnvelopes, let cid = try rest.pop() {
            guard try await isMissing(cid), let extent = try stated(cid)?.extent else { continue }
            totals[extent.shard].count += 1
            totals[extent.shard].byteCount += extent.byteCount
        }
        func isProven(_ block: Block) -> Bool {
            let shard = shards[block.extent.shard]
            return block.extent.envelopeByteCount == nil
                || totals[block.extent.shard] == (shard.blockCount, shard.payloadByteCount)
        }
        rest = linked
        while let cid = try rest.pop() {
            guard try await isMissing(cid) else { continue }
            if trustsLinks, let block = try stated(cid), isProven(block) {
                try await visit(cid, block)
            } else if let block = try await verified(cid), block.isLeaf {
                try await visit(cid, block)
            }
        }
    }

    /// The block as a scan of its shard describes it. Each shard is scanned once.
    func verified(_ cid: CID) async throws -> Block? {
        for listed in try entries(for: cid).map(\.extent) {
            try await scan(listed.shard)
            guard let bits = try scanned.lookup(key(of: cid, in: listed.shard)) else { continue }
            let extent = BlockExtent(
                shard: listed.shard, offset: Int(bits >> (Self.lengthBitCount + 1)),
                byteCount: Int(bits >> 1 & (1 << Self.lengthBitCount - 1)),
                envelopeByteCount: listed.envelopeByteCount)
            guard extent.offset + extent.storedByteCount == listed.offset else { continue }
            let isLeaf = cid.codec == .dagPB ? bits & 1 == 1 : !DAGLinks.canHold(cid.codec)
            return Block(shard: shards[listed.shard].cid, extent: extent, isLeaf: isLeaf)
        }
        return nil
    }

    private func stated(_ cid: CID) throws -> Block? {
        guard cid.codec == .raw || cid.codec == .dagPB,
            let size = try linkSizes.lookup(key(of: cid)),
            size <= ReadingLimits.maximumBlockByteCount
        else { return nil }
        return try find(cid, byteCount: Int(size))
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

    private func entries(for cid: CID) throws -> [IndexEntry] {
        try index.entries(for: cid.multihashKey32)
    }

    private func key(of cid: CID) -> SpillKey { SpillKey(keys.key(of: cid.asV1)) }

    private func key(of cid: CID, in shard: Int) -> SpillKey {
        let key = cid.multihashKey32
        return SpillKey(Key32(key.word0, key.word1, key.word2, key.word3 ^ UInt64(shard)))
    }
}
