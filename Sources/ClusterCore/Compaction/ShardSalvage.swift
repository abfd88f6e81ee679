import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import Spill

/// Stores the blocks again that the remaining files of lost shards still yield (RFC 0045).
///
/// Such blocks have no redundancy, and keep every version that needs them unavailable. The new layer
/// lists every block and shard of the old one, so a salvage that misses a block loses nothing.
final class ShardSalvage {
    /// A layer with lost shards. An equal one has no further block to salvage.
    struct Target: Hashable, Sendable {
        let layer: UploadID
        let shards: [CID: ShardHoldings]
        /// Whether repair may still restore every one of the shards from its corrupt files.
        let hasEnoughFiles: Bool
        /// Whether a copy of only some blocks is of use. A copy of all heals the holders in any case.
        let gainsFromPartialCopy: Bool
    }

    /// Ends a walk before it has seen every block.
    private struct WalkEnded: Error {}

    private struct Interrupted: Error, CustomStringConvertible {
        var description: String { "a holder of a lost shard stopped responding" }
    }

    private static let batchByteCount = 2 << 20
    /// Each round rewrites the layer's index, so rounds should be large.
    private static let roundByteLimit = 64 << 30

    private let target: Target
    private let peer: CommitEnvironment
    private let reader: BlockReader
    private let budget: RepairBudget
    private let remnants: Outage.Remnants
    private let union: IndexUnion
    private var writer: ShardedWriter?
    private var copiedByteCount = 0
    /// Why more blocks may be readable later.
    private var interruption: (any Error)?

    init(_ target: Target, in peer: CommitEnvironment, reader: BlockReader, budget: RepairBudget)
        async throws
    {
        self.target = target
        self.peer = peer
        self.reader = reader
        self.budget = budget
        remnants = try await Outage(reader, without: []).remnants(in: target.layer)
        union = IndexUnion(storage: peer.storage)
    }

    static func targets(of peer: PeerID, in state: PinsetState) -> [Target] {
        guard CompactionMachine.isResponsible(peer, in: state) else { return [] }
        return state.layersWithUnreadableShards.compactMap { layer in
            let lost = state.lostShards(ofLayout: layer).compactMap(state.shard)
            let holders = state.holders(ofLayer: layer).compactMap(state.salvageableHolder)
            guard !lost.isEmpty, !holders.isEmpty else { return nil }
            let files = lost.map { ($0.description.cid, ShardHoldings(of: $0, in: state)) }
            return Target(
                layer: layer, shards: Dictionary(uniqueKeysWithValues: files),
                hasEnoughFiles: lost.allSatisfy { state.hasEnoughFiles(toRestore: $0) },
                gainsFromPartialCopy: holders.contains { gains($0, in: state) })
        }
    }

    /// A copy of a single replica adds no redundancy. It only lets a version do without the shard.
    private static func gains(_ holder: LayerHolder, in state: PinsetState) -> Bool {
        holder.policy.redundancy != .replicas(min: 1, max: 1)
            || state.trimmableHolder(holder.id) != nil
    }

    /// Whether every block can still be read, so that repair probably restores the shards themselves.
    func isRepairLikely() async throws -> Bool {
        guard target.hasEnoughFiles else { return false }
        return try await forEachBlock(skipsUnreadable: false) { block, _, _ in
            guard try await remnants.availability(of: block) == .readable else { throw WalkEnded() }
        }
    }

    /// Copies as much as the free space allows at once. The new layer is then the next target.
    ///
    /// - Returns: `false` if a concurrent change has made it obsolete.
    /// - Throws: Also after a switch, if a holder did not respond.
    func run() async throws -> Bool {
        let isDone = try await RewriteDriver.run(in: peer) { driver in
            if !target.gainsFromPartialCopy, try await !canCopyEveryBlock() { return }
            try await copyBlocks(with: driver)
            if let writer { try await switchLayer(to: try await writer.seal(), with: driver) }
        }
        if let interruption { throw interruption }
        if remnants.isInterrupted { throw Interrupted() }
        return isDone
    }

    /// An index supplies the nodes, even of a shard that has no file left.
    private func canCopyEveryBlock() async throws -> Bool {
        try await forEachBlock(skipsUnreadable: false) { block, bytes, _ in
            if bytes == nil, try await remnants.availability(of: block) != .readable {
                throw WalkEnded()
            }
        }
    }

    private func holders() async throws -> [LayerHolder] {
        try await peer.driver.read { [layer = target.layer] state in
            state.holders(ofLayer: layer).compactMap(state.salvageableHolder)
        }
    }

    /// Visits the blocks that the layer's holders need from the lost shards. Nodes come with their
    /// bytes, which an index may have although the shard does not.
    ///
    /// - Parameter skipsUnreadable: Whether to pass over unlisted blocks and unreadable nodes.
    /// - Returns: `false` if the walk ended early.
    @discardableResult
    private func forEachBlock(
        skipsUnreadable: Bool, _ body: (LocatedBlock, ByteBuffer?, LayerHolder) async throws -> Void
    )
        async throws -> Bool
    {
        let seed = UInt64.random(in: 0...UInt64.max)
        let keys = CIDKeys(seed: seed)
        let visited = SpillTable(scratch: peer.storage.scratch, seed: seed)
        // A later version may have another copy of a subtree, which would hide it from an earlier one.
        for holder in try await holders().sorted(by: { $0.layers.count < $1.layers.count }) {
            let dataset = try await reader.open(holder.root) { $0.indexedLayers(of: holder.id) }
            do {
                try await dataset.walk(holder.root, skipsUnlisted: skipsUnreadable) { error in
                    if (error as? BlockUnavailable)?.isTemporary == true { interruption = error }
                    guard skipsUnreadable else { throw error }
                } entering: {
                    try visited.insertIfAbsent(SpillKey(keys.key(of: $0)), 0) == nil
                } visit: { block, bytes in
                    guard block.layer == target.layer, target.shards[block.location.shard] != nil
                    else { return }
                    try await body(block.location, bytes, holder)
                }
            } catch is WalkEnded {
                return false
            } catch
                where !skipsUnreadable
                && (error is BlockUnavailable || error is BlockDamaged || error is BlockReadError)
            {
                return false
            } catch let error as BlockReadError {
                interruption = error
            }
        }
        return true
    }

    private func copyBlocks(with driver: RewriteDriver) async throws {
        let limit = try await peer.driver.read { min($0.rewriteByteLimit, Self.roundByteLimit) }
        var batch: (blocks: [LocatedBlock], byteCount: Int, holder: LayerHolder)?
        var previous: CID?
        func flush() async throws {
            guard let (blocks, _, holder) = batch.take() else { return }
            for case (let block, let bytes?) in zip(blocks, try await remnants.read(blocks)) {
                try await copy(block.cid, bytes, like: holder, with: driver)
            }
        }
        try await forEachBlock(skipsUnreadable: true) { block, bytes, holder in
            if let bytes { return try await copy(block.cid, bytes, like: holder, with: driver) }
            if block.shard != previous {
                try await flush()
                if previous != nil, copiedByteCount > limit { throw WalkEnded() }
                previous = block.shard
            }
            if batch == nil { batch = ([], 0, holder) }
            batch?.blocks.append(block)
            batch?.byteCount += block.byteCount
            if batch?.byteCount ?? 0 >= Self.batchByteCount { try await flush() }
        }
        try await flush()
    }

    private func copy(
        _ cid: CID, _ bytes: ByteBuffer, like holder: LayerHolder, with driver: RewriteDriver
    )
        async throws
    {
        let writer = try await openWriter(like: holder, with: driver)
        try await writer.append(cid, bytes.readableBytesView) { [union] extent, bytes in
            try union.add(cid, inNewShardAt: extent, bytes: bytes)
        }
        copiedByteCount += bytes.readableBytes
        try await budget.spend(bytes.readableBytes)
    }

    /// Its upload holds the new shards until the new layer lists them.
    private func openWriter(like holder: LayerHolder, with driver: RewriteDriver) async throws
        -> ShardedWriter
    {
        if let writer { return writer }
        let (lost, policy) = try await peer.driver.read { [target] in
            (target.shards.keys.compactMap($0.shard), $0.layer(target.layer)?.policy)
        }
        var options = UploadOptions(policy: policy ?? holder.policy, coordinator: peer.id)
        // A lost shard has held each of the blocks.
        options.shardLimitByteCount = lost.map { $0.description.payloadByteCount + 1 }.max()
        options.compresses = lost.contains {
            $0.description.storedByteCount != $0.description.payloadByteCount
        }
        let opened = try await driver.open(options)
        writer = opened
        return opened
    }

    private func switchLayer(to written: [CID], with driver: RewriteDriver) async throws {
        let replicas = written.flatMap { peer.storage.store.copies(of: $0) }
        await writer?.driver.cleanUp([.makeReadable(replicas)])
        // It keeps every block, so it also suits the versions that were added meanwhile.
        let holders = try await holders().map(\.id)
        let rewrite = try await peer.driver.read { [target, id = peer.id] in
            LayerRewrite(extending: target.layer, with: written, of: holders, by: id, in: $0)
        }
        guard let rewrite else { throw CompactionError.outdated }
        let upload = try await driver.stage(
            rewrite, with: union, newShards: written, reader: reader)
        try await driver.complete(
            [upload], with: LayerRewrite.switching([rewrite], uploads: [upload]))
        peer.log.notice(
            "copied the readable blocks of lost shards",
            metadata: ["shards": "\(target.shards.count)", "versions": "\(holders.count)"])
    }
}
