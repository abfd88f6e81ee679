import DatasetIndex
import Multiformats
import ShardPlanner
import ShardReading
import Spill

/// Which blocks of some shards are live, and where their copies are. Calls may block.
///
/// `@unchecked Sendable`: one task owns it, and waits whenever it passes it to a worker.
final class BlockRelocation: @unchecked Sendable {
    private static let offsetBitCount = 44

    private let positions: [CID: Int]
    /// Keyed by shard and offset.
    private let live: SpillTable
    /// From multihash key to new shard number and offset.
    private let moved: SpillTable
    /// From multihash key to the length of the new envelope, for the blocks that have one.
    private let envelopes: SpillTable
    private var usedShards: Set<CID> = []
    /// The layouts whose live blocks are known.
    private(set) var marked: Set<UploadID> = []
    private(set) var usages: [CompactionMachine.Usage]

    init(shards: [CID], scratch: any ScratchSpace) {
        positions = Dictionary(zip(shards, 0...)) { first, _ in first }
        usages = Array(repeating: CompactionMachine.Usage(), count: shards.count)
        let seed = UInt64.random(in: 0...UInt64.max)
        live = SpillTable(scratch: scratch, memoryEntryLimit: 1 << 16, seed: seed)
        moved = SpillTable(scratch: scratch, memoryEntryLimit: 1 << 16, seed: seed)
        envelopes = SpillTable(scratch: scratch, memoryEntryLimit: 1 << 16, seed: seed)
    }

    /// - Parameter reachable: `nil` if every listed block is live.
    /// - Throws: If the index lists less than the layout was committed with.
    func markLive(
        _ index: IndexReader, of layout: CompactionMachine.Layout,
        within reachable: ReachableBlocks?
    ) throws {
        let shards = try index.shards()
        let table = shards.map { positions[$0] }
        var byteCount = 0
        try index.forEachEntry { entry in
            let extent = entry.extent
            byteCount += extent.byteCount
            guard let position = table[extent.shard], try reachable?.contains(entry.key) ?? true,
                try live.insertIfAbsent(Self.key(entry.key, position, extent.offset), 0) == nil
            else { return }
            usedShards.insert(shards[extent.shard])
            usages[position].liveByteCount += extent.byteCount
            usages[position].largestBlockByteCount = max(
                usages[position].largestBlockByteCount, extent.byteCount)
        }
        try Self.checkIndex(of: layout, lists: byteCount)
        marked.insert(layout.upload)
    }

    func hasLiveBlocks(_ shard: CID) -> Bool { usedShards.contains(shard) }

    func isLive(_ block: LocatedBlock) throws -> Bool {
        guard let position = positions[block.shard] else { return false }
        return try live.lookup(Self.key(block.cid.multihashKey32, position, block.offset)) != nil
    }

    func isMoved(_ cid: CID) throws -> Bool {
        try moved.lookup(SpillKey(cid.multihashKey32)) != nil
    }

    /// The position of a block that is being compressed follows later.
    func beginMove(of cid: CID) throws { try moved.insert(SpillKey(cid.multihashKey32), 0) }

    func recordMove(of cid: CID, to extent: BlockExtent) throws {
        let value = UInt64(extent.shard) << Self.offsetBitCount | UInt64(extent.offset)
        try moved.insert(SpillKey(cid.multihashKey32), value)
        if let byteCount = extent.envelopeByteCount {
            try envelopes.insert(SpillKey(cid.multihashKey32), UInt64(byteCount))
        }
    }

    /// Adds the live entries of an index to `recorder`, with new positions for rewritten shards.
    func relocate(
        _ index: IndexReader, of layout: CompactionMachine.Layout,
        within reachable: ReachableBlocks?, rewritten: Set<CID>, written: [CID],
        into recorder: IndexRecorder
    ) throws {
        let table = try index.shards()
        var byteCount = 0
        try index.forEachEntry { entry in
            byteCount += entry.extent.byteCount
            if let reachable, try !reachable.contains(entry.key) {
                return try reachable.noteOmitted(entry.key)
            }
            var (shard, extent) = (table[entry.extent.shard], entry.extent)
            if rewritten.contains(shard) {
                guard let value = try moved.lookup(SpillKey(entry.key)) else {
                    // A version that was added during the copying may reuse a dead block.
                    let isKnown = reachable == nil && marked.contains(layout.upload)
                    throw isKnown ? CompactionError.inconsistentIndex(layout.root) : .outdated
                }
                shard = written[Int(value >> Self.offsetBitCount)]
                extent.offset = Int(value % (1 << Self.offsetBitCount))
                extent.envelopeByteCount = try envelopes.lookup(SpillKey(entry.key)).map { Int($0) }
            }
            try recorder.add(entry, of: index, in: shard, at: extent)
        }
        try Self.checkIndex(of: layout, lists: byteCount)
    }

    private static func checkIndex(of layout: CompactionMachine.Layout, lists byteCount: Int) throws
    {
        guard byteCount >= layout.liveByteCount else {
            throw CompactionError.inconsistentIndex(layout.root)
        }
    }

    /// Starts with bits of the hash, because the table expects evenly distributed keys.
    private static func key(_ hash: Key32, _ position: Int, _ offset: Int) -> SpillKey {
        SpillKey(Key32(hash.word0, hash.word1, UInt64(position), UInt64(offset)))
    }
}

extension IndexRecorder {
    func add(_ entry: IndexEntry, of index: IndexReader, in shard: CID, at extent: BlockExtent)
        throws
    {
        try (index.node(of: entry) ?? []).withUnsafeBytes { node in
            add(
                key: entry.key, codec: entry.codec, in: .existing(shard), at: extent,
                node: entry.hasNode ? .bytes(node) : nil)
        }
    }
}
