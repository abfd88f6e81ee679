import ClusterCore
import Importer
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import ShardStorage
import Spill

/// Adds blocks that are already stored, by borrowing their shards or by copying them.
extension LayerBuilder {
    struct Borrowing {
        /// In order of first use.
        var shards: [CID] = []
        fileprivate var isListed: Set<CID> = []
        fileprivate var byteCount = 0
        /// The sizes of shards whose blocks may be copied, and `Int.max` for other shards.
        fileprivate var copyableByteCounts: [CID: Int] = [:]
        /// Blocks to copy, which are read together.
        fileprivate var copies: [IndexedBlock] = []
        fileprivate var copyByteCount = 0
        /// Blocks whose new copy is stored, but not indexed yet.
        var duplicates: [Duplicate] = []
        /// The bytes of the new copies that have lost to their originals.
        var unlistedByteCount = 0
    }

    private static let batchCount = 256
    private static let copyBatchByteCount = 2 << 20

    /// The bytes of the layer's blocks in borrowed shards.
    package var borrowedByteCount: Int { borrowing.byteCount }

    /// A reader of the layers that the upload holds through its base and its sources.
    ///
    /// - Parameter sealed: The sources that are open uploads, whose roots the state does not know.
    package func heldReader(root: CID, including sealed: [SealedUpload] = []) async throws
        -> DatasetReader
    {
        try await open()
        let held = try await peer.driver.read { [id] state in
            state.indexedLayers(state.upload(id)?.heldLayers ?? [])
        }
        let unpinned = sealed.filter { $0.shardCount > 0 }.map {
            IndexedLayer(id: $0.upload, root: $0.root)
        }
        return try await reader.open(root, layers: held + unpinned)
    }

    /// Adds all blocks of a DAG that the layer lacks.
    ///
    /// - Parameters:
    ///   - source: From `heldReader`.
    ///   - limit: Blocks are copied out of shards up to this size. Larger ones are borrowed, and so
    ///     are those that survive more than the copy would.
    package func take(_ root: CID, from source: DatasetReader, copyingShardsUpTo limit: Int)
        async throws
    {
        try await source.walk(root, keepsLocations: true, entering: mustEnter) { block, bytes in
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
                if try mustEnter(root) { try await add(block, nil, copyingShardsUpTo: limit) }
            }
        }
    }

    /// Reads a DAG that the upload does not hold, and appends its blocks.
    package func copy(_ root: CID, from source: DatasetReader) async throws {
        var walk = DAGWalk(
            terminal: root, scope: .all, listsDuplicates: false, scratch: peer.storage.scratch,
            seed: UInt64.random(in: 0...UInt64.max))
        while let (cid, isSection, mustSupply) = try walk.next().block {
            let bytes = Array(try await source.block(cid).readableBytesView)
            if mustSupply { try bytes.withUnsafeBytes { try walk.supply($0, for: cid) } }
            if isSection { try await append(cid, bytes) }
        }
    }

    func flushCopies() async throws {
        let copies = borrowing.copies
        guard !copies.isEmpty else { return }
        let contents = try await reader.shards.blocks(copies.map(\.location))
        for (block, bytes) in zip(copies, contents) {
            try await store(Array(bytes.readableBytesView), asCopyOf: block)
        }
        borrowing.copies = []
        borrowing.copyByteCount = 0
    }

    /// An identity CID is not stored, but the blocks that it links to may be.
    private func mustEnter(_ cid: CID) throws -> Bool { try cid.isIdentity || isNew(cid) }

    private func add(_ block: IndexedBlock, _ bytes: ByteBuffer?, copyingShardsUpTo limit: Int)
        async throws
    {
        let location = block.location
        if limit > 0, try await copyableByteCount(ofShard: location.shard) <= limit {
            borrowing.copies.append(block)
            borrowing.copyByteCount += location.byteCount
            guard
                borrowing.copies.count >= Self.batchCount
                    || borrowing.copyByteCount >= Self.copyBatchByteCount
            else { return }
            return try await flushCopies()
        }
        (bytes ?? ByteBuffer()).withUnsafeReadableBytes {
            borrow(location.cid, at: block, bytes: bytes == nil ? nil : $0)
        }
    }

    func borrow(_ cid: CID, at block: IndexedBlock, bytes: UnsafeRawBufferPointer?) {
        let location = block.location
        if borrowing.isListed.insert(location.shard).inserted {
            borrowing.shards.append(location.shard)
        }
        borrowing.byteCount += location.byteCount
        list(cid, at: block, bytes: bytes)
    }

    private func copyableByteCount(ofShard shard: CID) async throws -> Int {
        if let known = borrowing.copyableByteCounts[shard] { return known }
        let byteCount = try await peer.driver.read(.applied) {
            [options = writer.plan.options] state -> Int in
            guard !state.weakensCopy(from: shard, writtenWith: options) else { return .max }
            return state.shard(shard)?.description.payloadByteCount ?? .max
        }
        borrowing.copyableByteCounts[shard] = byteCount
        return byteCount
    }
}
