import ClusterCore
import DatasetIndex
import ImportPipeline
import Importer
import Logging
import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import ShardReading
import ShardStorage
import Spill

/// Writes one layer: it skips duplicate blocks, stores new ones, borrows stored ones and indexes all.
///
/// Uploads, edits, batches, parts and draft merges all write through it. One task uses it. After any
/// error except that of `open`, the owner calls `abort`.
package final class LayerBuilder: BlockSink {
    package enum Indexing {
        /// Streams and cluster version 1 have no indexes.
        case none
        case allBlocks
        /// Keeps a second index of only the new blocks, in case the version becomes a stack.
        case allAndNewBlocks
    }

    /// What a block in memory takes besides its bytes.
    private static let bufferOverheadByteCount = 128
    private static let nodeByteLimit = 256 << 10

    package let writer: ShardedWriter
    let peer: CommitEnvironment
    let reader: BlockReader
    /// `nil` with `Indexing.none`.
    package let index: IndexRecorder?
    private let newBlockIndex: IndexRecorder?
    private let seen: SpillTable
    private let keys: CIDKeys
    /// `nil` unless the blocks are still in memory.
    private var buffer: (blocks: [Block], byteCount: Int)?
    private var isOpened = false
    private var isIndexStored = false
    /// The first directory and file nodes that it has stored. A small change has no others.
    package private(set) var nodes: [CID: [UInt8]] = [:]
    private var nodeByteCount = 0
    var borrowing = Borrowing()
    /// Finds a block in the upload's base. `put` then borrows its shard instead of storing it.
    package var locateInBase: ((CID) async throws -> IndexedBlock?)?
    /// Set by an owner that drops duplicates itself. The layer then keeps no table of its blocks, and
    /// cannot answer `contains`.
    package var expectsDistinctBlocks = false
    /// Set before the first block, by an owner that keeps the nodes itself.
    package var externalNodes: ExternalNodes? {
        didSet {
            index?.externalNodes = externalNodes
            newBlockIndex?.externalNodes = externalNodes
        }
    }

    /// - Parameter buffers: Keeps the blocks in memory, and opens the upload only when they exceed
    ///   `Payload.memoryByteLimit` or the owner calls `open`.
    package init(
        _ plan: CommitMachine.Plan, peer: CommitEnvironment, reader: BlockReader,
        buffers: Bool = false, indexing: Indexing = .allBlocks, log: Logger? = nil
    ) {
        self.peer = peer
        self.reader = reader
        writer = ShardedWriter(plan, in: peer, log: log ?? peer.log)
        index = indexing == .none ? nil : IndexRecorder(storage: peer.storage)
        newBlockIndex = indexing == .allAndNewBlocks ? IndexRecorder(storage: peer.storage) : nil
        buffer = buffers ? (blocks: [], byteCount: 0) : nil
        // A client must not be able to predict the layout of the table.
        let seed = UInt64.random(in: 0...UInt64.max)
        keys = CIDKeys(seed: seed)
        seen = SpillTable(
            scratch: peer.storage.scratch, memoryEntryLimit: 1 << 16,
            filterByteLimit: SpillTable.perBlockFilterByteLimit, seed: seed)
        writer.loadEnvelopes = { shard in
            var envelopes: [CID: EnvelopeSection] = [:]
            try await reader.shards.scan(shard) { blocks in
                for block in blocks { envelopes[block.location.cid] = block.envelope }
            }
            return envelopes
        }
    }

    package var id: UploadID { writer.plan.upload }
    /// The bytes of the layer's blocks in its new shards.
    package var storedByteCount: Int { writer.storedByteCount - borrowing.unlistedByteCount }
    package var isBuffering: Bool { buffer != nil }

    /// Opens the upload, unless an earlier call has.
    package func open() async throws {
        guard !isOpened else { return }
        try await writer.open()
        isOpened = true
        for block in exchange(&buffer, with: nil)?.blocks ?? [] {
            try await append(block.cid, block.bytes)
        }
    }

    // MARK: Blocks

    package func contains(_ cid: CID) throws -> Bool {
        precondition(!expectsDistinctBlocks, "the layer has no table of its blocks")
        return try seen.lookup(SpillKey(keys.key(of: cid))) != nil
    }

    /// Whether this is the first mention of a block. If so, the caller stores, replays or lists it.
    package func isNew(_ cid: CID) throws -> Bool {
        try expectsDistinctBlocks || seen.insertIfAbsent(SpillKey(keys.key(of: cid)), 0) == nil
    }

    /// Stores a block unless the layer has it. The caller also adds the blocks that it links to.
    package func append(_ cid: CID, _ bytes: [UInt8]) async throws {
        guard !isBuffering else { return try await appendToBuffer(Block(cid: cid, bytes: bytes)) }
        if try isNew(cid) { try await store(cid, bytes) }
    }

    package func put(_ cid: CID, _ block: BlockBytes) async throws {
        guard !isBuffering else {
            return try await append(cid, Array(block.prefix) + block.payload + block.suffix)
        }
        guard try isNew(cid) else { return }
        guard let stored = try await locateInBase?(cid) else { return try await store(cid, block) }
        borrow(cid, at: stored, bytes: block.unframed)
    }

    package func put(_ block: Block) async throws {
        guard let stored = try await locateInBase?(block.cid) else {
            return try await append(block.cid, block.bytes)
        }
        guard try isNew(block.cid) else { return }
        block.bytes.withUnsafeBytes { borrow(block.cid, at: stored, bytes: $0) }
    }

    /// An import replays the leaves that the layer has borrowed.
    package func putAgain(_ cid: CID, blockByteCount: Int) {}

    /// A new node above borrowed leaves.
    package func putAgain(_ cid: CID, bytes: [UInt8]) async throws { try await append(cid, bytes) }

    package func entryDone(_ entry: ImportedEntry) {}

    package func store(_ cid: CID, _ block: BlockBytes) async throws {
        try await writer.append(
            cid, block.prefix, block.payload, block.suffix, placed: recorder(cid))
    }

    package func store(_ cid: CID, _ bytes: [UInt8]) async throws {
        guard !cid.isIdentity else { return }
        try await writer.append(cid, bytes, placed: recorder(cid))
    }

    /// Weak, because this builder owns the writer that keeps the closure.
    private func recorder(_ cid: CID) -> ShardedWriter.Placed {
        { [weak self] extent, bytes in self?.record(cid, in: .new(extent.shard), at: extent, bytes)
        }
    }

    /// Accounts for a block that an earlier session has stored.
    ///
    /// - Parameter bytes: `nil` for a leaf.
    package func replay(_ cid: CID, byteCount: Int, bytes: [UInt8]?) async throws {
        let extent = try await writer.replay(cid, byteCount: byteCount)
        (bytes ?? []).withUnsafeBytes {
            record(cid, in: .new(extent.shard), at: extent, bytes == nil ? nil : $0)
        }
    }

    /// Indexes a block that stays in an existing shard. The caller passes that shard to `reuse`.
    ///
    /// - Parameter bytes: `nil` for a leaf.
    package func list(_ cid: CID, at block: IndexedBlock, bytes: UnsafeRawBufferPointer?) {
        record(
            cid, in: .existing(block.location.shard), at: block.entry.extent, bytes, isOwn: false)
    }

    /// Indexes a block of this layer that an earlier upload has stored. The caller passes its shard
    /// to `reuse`.
    ///
    /// - Parameter bytes: `nil` for a leaf.
    package func adopt(
        _ cid: CID, in shard: CID, at extent: BlockExtent, bytes: UnsafeRawBufferPointer?
    ) {
        record(cid, in: .existing(shard), at: extent, bytes)
    }

    private func appendToBuffer(_ block: Block) async throws {
        buffer?.blocks.append(block)
        buffer?.byteCount += block.bytes.count + Self.bufferOverheadByteCount
        if buffer?.byteCount ?? 0 > Payload.memoryByteLimit { try await open() }
    }

    func record(
        _ cid: CID, in shard: IndexRecorder.Shard, at extent: BlockExtent,
        _ bytes: UnsafeRawBufferPointer?, isOwn: Bool = true
    ) {
        let isNode = bytes.map { Skeleton.includes(cid, head: $0, byteCount: $0.count) } ?? false
        let (key, node) = (cid.multihashKey32, isNode ? bytes : nil)
        let copy = node.map { externalNodes?.take(key, bytes: $0) ?? .bytes($0) }
        index?.add(key: key, codec: cid.codec, in: shard, at: extent, node: copy)
        guard isOwn else { return }
        if let node, nodeByteCount < Self.nodeByteLimit {
            nodes[cid] = Array(node)
            nodeByteCount += node.count + Self.bufferOverheadByteCount
        }
        newBlockIndex?.add(key: key, codec: cid.codec, in: shard, at: extent, node: copy)
    }

    // MARK: Completion

    /// Seals the shards, lists the borrowed ones and stores the index if the layer needs one.
    ///
    /// - Parameter completion: Is attempted with the last seal, unless the layer needs an index first.
    ///   `writer.isCompleted` has the result.
    package func seal(root: CID, attempting completion: FinalSeal.Completion? = nil) async throws
        -> SealedUpload
    {
        try await flushCopies()
        try await writer.flush()
        try await chooseCopies()
        if try await needsIndex(newShardCount: writer.shardCount) {
            let shards = try await writer.seal()
            try await reuse(borrowing.shards)
            try await storeIndex(root: root, newShards: shards)
        } else {
            _ = try await writer.seal(attempting: completion)
        }
        return SealedUpload(upload: id, root: root, shardCount: writer.shardCount)
    }

    /// Whether it consists of one open shard that needs no index, and `nodes` is complete.
    ///
    /// - Parameter isStacked: The layer will be the top of a stack.
    func isSmall(isStacked: Bool) async throws -> Bool {
        try await flushCopies()
        try await writer.flush()
        guard writer.shardCount == 1, borrowing.duplicates.isEmpty,
            nodeByteCount < Self.nodeByteLimit
        else { return false }
        return try await !needsIndex(newShardCount: 1, isStacked: isStacked)
    }

    /// The blocks in memory, or else the sealed upload.
    package func payload(root: CID) async throws -> Payload {
        if let buffer { return .blocks(buffer.blocks) }
        return .upload(try await seal(root: root))
    }

    /// Lists existing shards after the sealed ones.
    package func reuse(_ shards: [CID]) async throws {
        borrowing.shards = shards
        try await writer.reuse(shards)
    }

    /// Stores the index in an upload of its own, unless the layer needs none or has it.
    package func storeIndex(
        root: CID, newShards: [CID], ofNewBlocks: Bool = false,
        report: (_ storedPageCount: Int, _ pageCount: Int) -> Void = { _, _ in }
    ) async throws {
        guard !isIndexStored, let index = ofNewBlocks ? newBlockIndex : index,
            try await needsIndex(newShardCount: newShards.count)
        else { return }
        let built = try await index.finish(root: root, newShards: newShards)
        try await IndexPublisher(peer).publish(built, for: id, report: report)
        isIndexStored = true
    }

    /// After a refusal the upload is still open, and another command may follow.
    package func finish(with command: Command) async throws {
        try await writer.finish(with: command)
    }

    /// Call it once an edit or a draft write has taken the payload.
    package func completeAbsorbed() async {
        if !isBuffering { await writer.completeAbsorbed(in: peer) }
    }

    package func abort(reason: String) async {
        if !isBuffering { await writer.abort(reason: reason) }
    }

    /// Calls `completeAbsorbed` or `abort` according to the outcome of the code that uses the payload.
    package func ending<Result>(_ body: () async throws -> Result) async throws -> Result {
        do {
            let result = try await body()
            await completeAbsorbed()
            return result
        } catch {
            await abort(reason: "\(error)")
            throw error
        }
    }

    private func needsIndex(newShardCount: Int, isStacked: Bool = false) async throws -> Bool {
        // Only the index tells the layer's blocks from the others in a borrowed shard.
        guard borrowing.shards.isEmpty else { return true }
        return try await peer.driver.read(.applied) {
            [blockCount = writer.blockCount, plan = writer.plan] state in
            // An earlier session may have attached the index of the other kind of layout.
            state.index(ofLayout: plan.upload) != nil
                || state.needsIndex(
                    shardCount: newShardCount, blockCount: blockCount, options: plan.options,
                    isStacked: isStacked)
        }
    }
}

extension BlockBytes {
    /// `nil` for a block with a separate frame, which is a file's leaf.
    package var unframed: UnsafeRawBufferPointer? { prefix.isEmpty ? payload : nil }
}
