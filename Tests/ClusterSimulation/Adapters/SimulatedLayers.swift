import ClusterCore
import Multiformats
import Pinset
import ShardPlanner

/// Performs what `MergeMachine` and `LostShardMachine` decide.
final class SimulatedLayers: Adapter {
    unowned let daemon: SimulatedDaemon
    private var merges: MergeMachine
    private var lostShards: LostShardMachine

    init(_ daemon: SimulatedDaemon) {
        self.daemon = daemon
        merges = MergeMachine(
            coordinator: daemon.peer.id, promptBlockLimit: 5 * Block.fullBlockCount)
        lostShards = LostShardMachine(coordinator: daemon.peer.id)
    }

    func notify(_ changes: ChangeSet) { merges.note(changes, in: peer.state) }

    func start() {
        merges.note(nil, in: peer.state)
        tasks.every(2000, "merge layers") { try await self.merge(isPeriodic: false) }
        tasks.every(8000, "merge large layers") { [self] in
            merges.beginPeriodicPass()
            try await merge(isPeriodic: true)
        }
        tasks.every(4000, "remove lost shards") { try await self.removeLostShards() }
    }

    /// The first step of `compact --all`.
    func consolidate() async throws {
        for merge in MergeMachine.consolidation(by: peer.id, in: peer.state) {
            _ = try await replace(with: [merge])
        }
    }

    private func merge(isPeriodic: Bool) async throws {
        while let merge = merges.next(isPeriodic: isPeriodic, in: peer.state) {
            let isSwitched = try await replace(with: [merge.rewrite])
            merges.finish(merge, isSwitched: isSwitched)
        }
    }

    private func removeLostShards() async throws {
        lostShards.beginPass()
        while let step = lostShards.next(in: peer.state) {
            switch step {
            case .examine(let candidates, let unreadable):
                for candidate in candidates { try await examine(candidate, unreadable: unreadable) }
            case .replace(let rewrites, let stacks):
                let isSwitched = try await replace(with: rewrites) { [self] in
                    lostShards.maySwitch(stacks, in: peer.state)
                }
                if isSwitched {
                    world.count(.removedLostShard)
                } else {
                    lostShards.postpone(stacks)
                }
            }
        }
    }

    private func examine(_ candidate: LostShardMachine.Candidate, unreadable: Set<CID>) async throws
    {
        var missing = Set(world.blocks(ofRoot: candidate.stack.root))
        let walk = try await attempt {
            for layer in candidate.readableLayers {
                let index = try await daemon.reader.loadIndex(ofLayer: layer, replacesStored: false)
                missing.subtract(index.filter { !unreadable.contains($0.value) }.keys)
            }
        }
        guard case .success = walk else { return lostShards.postpone([candidate.stack]) }
        lostShards.record(
            candidate.stack, isComplete: missing.isEmpty || world.mistake == .removesNeededShard)
    }

    private func replace(with rewrites: [LayerRewrite], confirm: () -> Bool = { true }) async throws
        -> Bool
    {
        trace("layers", "rewrite", rewrites)
        let writers = rewrites.map { SimulatedWriter(options: $0.options, in: daemon) }
        let result = try await attempt {
            for (rewrite, writer) in zip(rewrites, writers) { try await stage(rewrite, writer) }
            guard confirm() else { throw Failure.rejected("the stacks have changed") }
            world.provokeCrash(of: peer)
            try await daemon.perform(
                LayerRewrite.switching(rewrites, uploads: writers.map(\.upload)), untilKnown: true)
        }
        guard case .success = result else {
            for writer in writers { try await writer.abort() }
            return false
        }
        for writer in writers { try await writer.cleanUp(CommitMachine.completion) }
        return true
    }

    private func stage(_ rewrite: LayerRewrite, _ writer: SimulatedWriter) async throws {
        try await writer.request(.open)
        guard !rewrite.shards.isEmpty else { return }
        var union = BlockIndex()
        for layer in rewrite.replaced.dropLast(world.mistake == .mergeOmitsIndex ? 1 : 0) {
            let index = try await daemon.reader.loadIndex(ofLayer: layer)
            union.merge(index.filter { rewrite.shards.contains($0.value) }) { old, new in
                rewrite.tiers.first { $0.contains(old) || $0.contains(new) }?.contains(new) == true
                    ? new : old
            }
        }
        for command in rewrite.listing(in: writer.upload) { try await daemon.perform(command) }
        try await daemon.publish(union, for: writer.upload)
    }
}
