import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import Spill

/// Stores the blocks again that a lost shard's remaining data fragments still yield (RFC 0025).
///
/// Such blocks have no redundancy, and keep every version that needs them unavailable. The new layer
/// lists every block and shard of the old one, so a salvage that misses a block loses nothing.
final class FragmentSalvage {
    /// A layer with lost coded shards. An equal one has no further block to salvage.
    struct Target: Hashable, Sendable {
        let layer: UploadID
        let shards: Set<CID>
        let down: Set<PeerID>
    }

    private static let batchByteCount = 2 << 20

    private let target: Target
    private let peer: CommitEnvironment
    private let reader: BlockReader
    private let budget: RepairBudget
    private let union: IndexUnion
    private var writer: ShardedWriter?
    /// Why a version could not be walked completely.
    private var damage: (any Error)?

    init(
        _ target: Target, in peer: CommitEnvironment, reader: BlockReader, budget: RepairBudget
    ) {
        (self.target, self.peer, self.reader, self.budget) = (target, peer, reader, budget)
        union = IndexUnion(storage: peer.storage)
    }

    static func targets(in state: PinsetState) -> [Target] {
        state.layersWithUnreadableShards.compactMap { layer in
            let shards = state.lostShards(ofLayout: layer).filter {
                state.shard($0)?.redundancy.scheme != nil
            }
            let hasVersion = state.holders(ofLayer: layer).contains {
                state.versionStack($0) != nil
            }
            guard hasVersion, !shards.isEmpty else { return nil }
            return Target(layer: layer, shards: shards, down: state.downPeers)
        }
    }

    /// - Returns: `false` if a concurrent change has made it obsolete.
    /// - Throws: Also after a switch, if it has not seen all blocks of a version.
    func run() async throws -> Bool {
        let isDone = try await RewriteDriver.run(in: peer) { driver in
            let stacks = try await stacks()
            try await copyBlocks(of: stacks, with: driver)
            if let writer { try await switchLayer(to: try await writer.seal(), with: driver) }
        }
        if let damage { throw damage }
        return isDone
    }

    private func stacks() async throws -> [LayerHolder] {
        try await peer.driver.read { [layer = target.layer] state in
            state.holders(ofLayer: layer).sorted().compactMap(state.versionStack)
        }
    }

    private func copyBlocks(of stacks: [LayerHolder], with driver: RewriteDriver) async throws {
        let isReadable = try await Outage(reader, without: []).remnants(in: target.layer)
        let seed = UInt64.random(in: 0...UInt64.max)
        let (keys, visited) = (
            CIDKeys(seed: seed), SpillTable(scratch: peer.storage.scratch, seed: seed)
        )
        var (batch, byteCount) = ([LocatedBlock](), 0)
        // An interrupted walk hides subtrees from later ones, and a later version lacks less.
        for stack in stacks.sorted(by: { $0.layers.count > $1.layers.count }) {
            let dataset = try await reader.open(stack.root) { $0.indexedLayers(of: stack.id) }
            do {
                try await dataset.walk(stack.root, skipsUnlisted: true) {
                    try visited.insertIfAbsent(SpillKey(keys.key(of: $0)), 0) == nil
                } visit: { block, _ in
                    guard block.layer == target.layer, target.shards.contains(block.location.shard),
                        isReadable(block.location)
                    else { return }
                    batch.append(block.location)
                    byteCount += block.location.byteCount
                    guard byteCount >= Self.batchByteCount else { return }
                    byteCount = 0
                    try await copy(exchange(&batch, with: []), like: stack, with: driver)
                }
            } catch  where error is BlockReadError || error is BlockUnavailable {
                damage = error
            }
            try await copy(exchange(&batch, with: []), like: stack, with: driver)
        }
    }

    private func copy(_ blocks: [LocatedBlock], like stack: LayerHolder, with driver: RewriteDriver)
        async throws
    {
        guard !blocks.isEmpty else { return }
        let buffers = try await reader.shards.blocks(blocks)
        let writer = try await openWriter(like: stack, with: driver)
        for (block, buffer) in zip(blocks, buffers) {
            try await writer.append(block.cid, buffer.readableBytesView) { [union] extent, bytes in
                try union.add(block.cid, inNewShardAt: extent, bytes: bytes)
            }
        }
        try await budget.spend(blocks.reduce(0) { $0 + $1.byteCount })
    }

    /// Its upload holds the new shards until the new layer lists them.
    private func openWriter(like stack: LayerHolder, with driver: RewriteDriver) async throws
        -> ShardedWriter
    {
        if let writer { return writer }
        let lost = try await peer.driver.read { [target] in target.shards.compactMap($0.shard) }
        var options = UploadOptions(policy: stack.policy, coordinator: peer.id)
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
        let stacks = try await stacks().map(\.id)
        let rewrite = try await peer.driver.read { [target, id = peer.id] in
            LayerRewrite(extending: target.layer, with: written, of: stacks, by: id, in: $0)
        }
        guard let rewrite else { throw CompactionError.outdated }
        let upload = try await driver.stage(
            rewrite, with: union, newShards: written, reader: reader)
        try await driver.complete(
            [upload], with: LayerRewrite.switching([rewrite], uploads: [upload]))
        peer.log.notice(
            "copied the readable blocks of lost shards",
            metadata: ["shards": "\(target.shards.count)", "versions": "\(stacks.count)"])
    }
}
