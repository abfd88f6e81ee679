import ClusterCore
import DatasetIndex
import ImportPipeline
import Importer
import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import ShardReading
import Spill

/// Writes one layer from new blocks and from subtrees of the layers that its upload holds.
///
/// One task uses it. After any error except that of `open`, the owner calls `abort`.
package final class LayerBuilder {
    private static let batchCount = 256
    private static let copyBatchByteCount = 2 << 20

    package let writer: ShardedWriter
    private let peer: CommitEnvironment
    private let reader: BlockReader
    private let index: IndexRecorder
    private let seen: SpillTable
    private let keys: CIDKeys
    /// In order of first use.
    private var borrowed: [CID] = []
    private var isBorrowed: Set<CID> = []
    private var shardByteCounts: [CID: Int] = [:]
    /// Blocks to copy, which are read together.
    private var copies: [LocatedBlock] = []
    private var copyByteCount = 0
    /// The bytes of the layer's blocks in borrowed shards.
    package private(set) var borrowedByteCount = 0

    package init(_ plan: CommitMachine.Plan, peer: CommitEnvironment, reader: BlockReader) {
        self.peer = peer
        self.reader = reader
        writer = ShardedWriter(plan, in: peer, log: peer.log)
        index = IndexRecorder(storage: peer.storage)
        // A client must not be able to predict the layout of the table.
        let seed = UInt64.random(in: 0...UInt64.max)
        keys = CIDKeys(seed: seed)
        seen = SpillTable(scratch: peer.storage.scratch, seed: seed)
    }

    package var id: UploadID { writer.plan.upload }
    package var storedByteCount: Int { writer.storedByteCount }

    package func open() async throws { try await writer.open() }

    /// A reader of the layers that the upload holds through its base and its sources.
    ///
    /// - Parameter sealed: The sources that are open uploads, whose roots the state does not know.
    package func heldReader(root: CID, including sealed: [SealedUpload] = []) async throws
        -> DatasetReader
    {
        let held = try await peer.driver.read { [id] state in
            state.indexedLayers(state.upload(id)?.heldLayers ?? [])
        }
        let open = sealed.filter { $0.shardCount > 0 }.map {
            IndexedLayer(id: $0.upload, root: $0.root)
        }
        return try await reader.open(root, layers: held + open)
    }

    // MARK: Blocks

    package func contains(_ cid: CID) throws -> Bool {
        try seen.lookup(SpillKey(keys.key(of: cid))) != nil
    }

    /// Stores a block unless the layer has it. The caller also adds the blocks that it links to.
    package func append(_ cid: CID, _ bytes: [UInt8]) async throws {
        if try isNew(cid) { try await store(cid, bytes) }
    }

    package func append(_ cid: CID, _ block: BlockBytes) async throws {
        guard try isNew(cid) else { return }
        let extent = try await writer.append(cid, block.prefix, block.payload, block.suffix)
        // A block with a separate frame is a file's leaf.
        record(cid, in: .new(extent.shard), at: extent, block.prefix.isEmpty ? block.payload : nil)
    }

    /// Adds all blocks of a DAG that the layer lacks.
    ///
    /// - Parameter limit: Blocks are copied out of shards up to this size. Larger ones are borrowed.
    package func take(_ root: CID, from source: DatasetReader, copyingShardsUpTo limit: Int)
        async throws
    {
        try await source.walk(root, entering: isNew) { block, bytes in
            try await add(block, bytes, copyingShardsUpTo: limit)
        }
    }

    /// Like `take` for each root, with fewer lookups.
    package func take(_ roots: [CID], from source: DatasetReader, copyingShardsUpTo limit: Int)
        async throws
    {
        for start in stride(from: 0, to: roots.count, by: Self.batchCount) {
            let batch = Array(roots[start...].prefix(Self.batchCount))
            for (root, block) in zip(batch, try await source.locate(batch)) {
                guard let block, block.isLeaf else {
                    try await take(root, from: source, copyingShardsUpTo: limit)
                    continue
                }
                if try isNew(root) { try await add(block, nil, copyingShardsUpTo: limit) }
            }
        }
    }

    // MARK: Completion

    /// Seals the shards, lists the borrowed ones and stores the index if the layer needs one.
    package func seal(root: CID) async throws -> SealedUpload {
        try await flushCopies()
        let shards = try await writer.seal()
        try await writer.reuse(borrowed)
        let needsIndex = try await peer.driver.read(.applied) {
            [blockCount = writer.blockCount, options = writer.plan.options] in
            $0.needsIndex(shardCount: shards.count, blockCount: blockCount, options: options)
        }
        // Only the index tells the layer's blocks from the others in a borrowed shard.
        if needsIndex || !borrowed.isEmpty {
            let built = try await index.finish(root: root, newShards: shards)
            try await IndexPublisher(peer).publish(built, for: id)
        }
        return SealedUpload(upload: id, root: root, shardCount: shards.count + borrowed.count)
    }

    /// After a refusal the upload is still open, and another command may follow.
    package func finish(with command: Command) async throws {
        try await writer.finish(with: command)
    }

    package func completeAbsorbed() async { await writer.completeAbsorbed(in: peer) }

    package func abort(reason: String) async { await writer.abort(reason: reason) }

    // MARK: Recording

    /// An identity CID is always new: it is not stored, but the blocks that it links to may be.
    private func isNew(_ cid: CID) throws -> Bool {
        try cid.isIdentity || seen.insertIfAbsent(SpillKey(keys.key(of: cid)), 0) == nil
    }

    private func add(_ block: IndexedBlock, _ bytes: ByteBuffer?, copyingShardsUpTo limit: Int)
        async throws
    {
        let location = block.location
        if limit > 0, try await byteCount(ofShard: location.shard) <= limit {
            copies.append(location)
            copyByteCount += location.byteCount
            guard copies.count >= Self.batchCount || copyByteCount >= Self.copyBatchByteCount
            else { return }
            return try await flushCopies()
        }
        if isBorrowed.insert(location.shard).inserted { borrowed.append(location.shard) }
        borrowedByteCount += location.byteCount
        (bytes ?? ByteBuffer()).withUnsafeReadableBytes {
            record(
                location.cid, in: .existing(location.shard), at: block.entry.extent,
                bytes == nil ? nil : $0)
        }
    }

    private func byteCount(ofShard shard: CID) async throws -> Int {
        if let known = shardByteCounts[shard] { return known }
        let byteCount = try await peer.driver.read(.applied) {
            $0.shard(shard)?.description.payloadByteCount ?? .max
        }
        shardByteCounts[shard] = byteCount
        return byteCount
    }

    private func flushCopies() async throws {
        guard !copies.isEmpty else { return }
        for (location, bytes) in zip(copies, try await reader.shards.blocks(copies)) {
            try await store(location.cid, Array(bytes.readableBytesView))
        }
        (copies, copyByteCount) = ([], 0)
    }

    private func store(_ cid: CID, _ bytes: [UInt8]) async throws {
        guard !cid.isIdentity else { return }
        let extent = try await writer.append(cid, bytes)
        bytes.withUnsafeBytes { record(cid, in: .new(extent.shard), at: extent, $0) }
    }

    private func record(
        _ cid: CID, in shard: IndexRecorder.Shard, at extent: BlockExtent,
        _ bytes: UnsafeRawBufferPointer?
    ) {
        let isNode = bytes.map { Skeleton.includes(cid, head: $0, byteCount: $0.count) } ?? false
        index.add(
            key: cid.multihashKey32, codec: cid.codec, in: shard, at: extent,
            node: isNode ? bytes : nil)
    }
}
