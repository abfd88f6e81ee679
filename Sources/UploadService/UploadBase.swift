import DatasetIndex
import Importer
import Multiformats
import NIOCore
import ShardPlanner
import ShardReading

/// The reusable blocks of an earlier version, and the use that one upload makes of them.
package final class UploadBase {
    struct Block {
        let cid: CID
        let shard: CID
        let entry: IndexEntry

        /// The skeleton is conclusive only for a block that the base also stored as dag-pb.
        var mayHaveLinks: Bool {
            cid.codec == .dagPB && entry.codec == .dagPB
                ? entry.hasNode : DAGLinks.canHold(cid.codec)
        }
    }

    let selection: BaseSelection
    let layout: UploadID
    /// In the order of the layout.
    private let reusable: [CID]
    private let index: IndexReader?
    /// The index's shard table, with `nil` for shards that are not reusable.
    private let table: [CID?]
    private var isUsed: [Bool]
    private let reader: ShardReader
    private let verifier = BlockVerifier()
    private(set) var reusedByteCount = 0
    /// Covers the sequence of reused blocks. A replay that reused others would misread its shards.
    private(set) var checksum: UInt64 = 0

    init(
        _ selection: BaseSelection, layout: UploadID, reusable: [CID], index: IndexReader?,
        reader: ShardReader
    ) throws {
        self.selection = selection
        self.layout = layout
        self.reusable = reusable
        self.index = index
        self.reader = reader
        let allowed = Set(reusable)
        let shards = try index?.shards() ?? []
        table = shards.map { allowed.contains($0) ? $0 : nil }
        isUsed = Array(repeating: false, count: shards.count)
    }

    package var root: String { selection.root }
    package var isComplete: Bool { selection.isComplete }
    package var keys: ReusableKeys { ReusableKeys(index: index, table: table) }

    /// The shards that hold a reused block, in the order of the base.
    var usedShards: [CID] {
        let used = Set(zip(table, isUsed).compactMap { shard, isUsed in isUsed ? shard : nil })
        return reusable.filter { used.contains($0) }
    }

    /// Whether `take` would succeed.
    func contains(_ cid: CID) throws -> Bool {
        try index?.entries(for: cid.multihashKey32).contains { table[$0.extent.shard] != nil }
            ?? false
    }

    /// Reuses the block with this multihash, if a reusable shard holds it.
    func take(_ cid: CID) throws -> Block? {
        for entry in try index?.entries(for: cid.multihashKey32) ?? [] {
            guard let shard = table[entry.extent.shard] else { continue }
            isUsed[entry.extent.shard] = true
            reusedByteCount += entry.extent.byteCount
            checksum = checksum &* 31 &+ entry.key.word0
            return Block(cid: cid, shard: shard, entry: entry)
        }
        return nil
    }

    /// The verified bytes of a block, from the skeleton if possible.
    func bytes(of block: Block) async throws -> [UInt8] {
        if let node = try index?.node(of: block.entry),
            try node.withUnsafeBytes({ try verifier.verify(block.cid, $0) })
        {
            return node
        }
        let extent = block.entry.extent
        let location = LocatedBlock(
            cid: block.cid, shard: block.shard, offset: extent.offset, byteCount: extent.byteCount)
        return Array(try await reader.blocks([location])[0].readableBytesView)
    }
}

/// The multihash keys of a base's reusable blocks in ascending order, 32 bytes each. Calls block.
package struct ReusableKeys: Sendable {
    private static let keyByteCount = 32
    private static let batchEntryCount = 8192

    let index: IndexReader?
    let table: [CID?]

    package var batchCount: Int {
        ((index?.entryCount ?? 0) + Self.batchEntryCount - 1) / Self.batchEntryCount
    }

    package func byteCount() throws -> Int {
        guard table.contains(nil) else { return (index?.entryCount ?? 0) * Self.keyByteCount }
        return try (0..<batchCount).reduce(0) { try $0 + batch($1).readableBytes }
    }

    package func batch(_ number: Int) throws -> ByteBuffer {
        guard let index else { return ByteBuffer() }
        let start = number * Self.batchEntryCount
        let entries = try index.entries(start..<min(start + Self.batchEntryCount, index.entryCount))
        var buffer = ByteBufferAllocator().buffer(capacity: entries.count * Self.keyByteCount)
        for entry in entries where table[entry.extent.shard] != nil {
            buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: Self.keyByteCount) { space in
                entry.key.write(to: space)
                return Self.keyByteCount
            }
        }
        return buffer
    }
}
