import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Performs the actions of `CompactionMachine`.
final class SimulatedCompactor: Adapter {
    private struct Round {
        var live: [CID: Set<Block>] = [:]
        var rewritten: [CID] = []
        var relocated = BlockIndex()
        /// Holds the new shards until the replacements reference them.
        var carrier: SimulatedWriter?
        var replacements: [SimulatedWriter] = []
    }

    unowned let daemon: SimulatedDaemon
    /// An operator has requested `compact --all` on this peer.
    var isPurgeRequested = false
    private var machine: CompactionMachine
    private var round = Round()
    /// `nil` before the first pass.
    private var changes: ChangeSet?

    init(_ daemon: SimulatedDaemon) {
        self.daemon = daemon
        machine = CompactionMachine(
            coordinator: daemon.peer.id, roundByteLimit: 5 * Block.fullByteCount)
    }

    func notify(_ new: ChangeSet) { changes?.add(.changed(new)) }

    func start() { tasks.every(5000, "compaction") { try await self.runPass() } }

    private func runPass() async throws {
        guard isPurgeRequested || CompactionMachine.isResponsible(peer.id, in: peer.state) else {
            return
        }
        var event = CompactionMachine.Event.start(
            isPurgeRequested ? .init(purgesAll: true) : .init(following: changes))
        if !isPurgeRequested { changes = ChangeSet() }
        isPurgeRequested = false
        while let planned = machine.step(event, in: peer.state).first {
            trace("compaction", event, [planned])
            let action = world.mistake?.alter(planned) ?? planned
            world.provokeCrash(of: peer)
            switch try await attempt({ try await perform(action) }) {
            case .success(let next): event = world.mistake?.alter(next) ?? next
            case .failure: event = .failed
            }
        }
    }

    private func perform(_ action: CompactionMachine.Action) async throws -> CompactionMachine.Event
    {
        switch action {
        case .measure(let shards, let layouts, _):
            return .measured(try await measure(shards, layouts))
        case .rewrite(let shards, let options):
            return .rewritten(try await rewrite(shards, options))
        case .relocate(let layout): return .relocated(try await relocate(layout))
        case .stage(let layout, let options, let shards):
            return .staged(try await stage(layout, options, shards: shards))
        case .settle(let command): try await daemon.perform(command, untilKnown: true)
        case .recordRoots(let roots): for root in roots { try await daemon.reconciler.record(root) }
        case .endRound(let isSwitched):
            for writer in round.replacements {
                if isSwitched {
                    try await writer.cleanUp(CommitMachine.completion)
                } else {
                    try await writer.abort()
                }
            }
            try await round.carrier?.abort()
            round = Round()
        }
        return .done
    }

    private func measure(_ shards: [CID], _ layouts: [CompactionMachine.Layout]) async throws
        -> [CompactionMachine.Usage]
    {
        for layout in layouts {
            let index = try await daemon.reader.loadIndex(of: layout.root, layout: layout.upload)
            for (block, shard) in index { round.live[shard, default: []].insert(block) }
        }
        return shards.map {
            CompactionMachine.Usage(
                liveByteCount: round.live[$0]?.byteCount ?? 0,
                largestBlockByteCount: Block.fullByteCount)
        }
    }

    private func rewrite(_ shards: [CID], _ options: UploadOptions) async throws -> [CID] {
        let writer = SimulatedWriter(options: options, in: daemon)
        round.carrier = writer
        round.rewritten = shards
        try await writer.request(.open)
        var moved: Set<Block> = []
        for shard in shards {
            let blocks = try await daemon.reader.blocks(of: shard)
            for block in blocks where round.live[shard]?.contains(block) == true {
                if moved.insert(block).inserted { try await writer.append(block) }
            }
        }
        try await writer.seal()
        return writer.machine.shards
    }

    private func relocate(_ layout: CompactionMachine.Layout) async throws -> Set<CID> {
        let old = try await daemon.reader.loadIndex(of: layout.root, layout: layout.upload)
        var new = old
        for (block, shard) in old where round.rewritten.contains(shard) {
            guard let target = round.carrier?.index[block] else {
                throw Failure.rejected("a live block was not copied")
            }
            new[block] = target
        }
        round.relocated = world.mistake == .compactionKeepsIndex ? old : new
        return Set(new.values)
    }

    private func stage(_ layout: CompactionMachine.Layout, _ options: UploadOptions, shards: [CID])
        async throws -> LayoutSwitch
    {
        let writer = SimulatedWriter(options: options, in: daemon)
        round.replacements.append(writer)
        try await writer.request(.open)
        try await writer.request(.reuse(shards))
        try await daemon.publish(round.relocated, for: writer.upload)
        return LayoutSwitch(
            upload: writer.upload, clusterDAG: try ListNode.root(of: shards),
            shardCount: shards.count,
            liveByteCount: layout.liveByteCount)
    }
}
