import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Performs the actions of `CompactionMachine`.
final class SimulatedCompactor: Adapter {
    private struct Round {
        var live: [CID: Set<Block>] = [:]
        /// The blocks of the stacks that were walked.
        var reachable: Set<Block> = []
        var rewritten: [CID] = []
        var relocated = BlockIndex()
        /// Holds the new shards until the replacements reference them.
        var carrier: SimulatedWriter?
        /// By the layout that each replaces.
        var replacements: [UploadID: SimulatedWriter] = [:]
        /// The blocks that the replacement of each layer omits.
        var omitted: [UploadID: Set<Block>] = [:]
        var pauses: [SimulatedWriter] = []
    }

    unowned let daemon: SimulatedDaemon
    /// An operator has requested `compact --all` on this peer.
    var isPurgeRequested = false
    private var machine: CompactionMachine
    private var joins: JoinSchedule
    private var round = Round()
    /// `nil` before the first pass.
    private var changes: ChangeSet?

    init(_ daemon: SimulatedDaemon) {
        self.daemon = daemon
        machine = CompactionMachine(
            coordinator: daemon.peer.id, roundByteLimit: 5 * Block.fullByteCount)
        joins = JoinSchedule(coordinator: daemon.peer.id)
    }

    func notify(_ new: ChangeSet) {
        changes?.add(.changed(new))
        joins.note(new, in: peer.state)
    }

    func start() {
        tasks.every(5000, "compaction") { [self] in
            if let request = try await nextRequest() { machine = try await run(request, machine) }
            try await joinShards()
        }
    }

    /// It does not wait for an idle cluster, and a shard of one full block counts as small.
    private func joinShards() async throws {
        let layers = (0...JoinSchedule.ticksPerInterval).flatMap { _ in joins.tick(in: peer.state) }
        let joiner = CompactionMachine(coordinator: peer.id, joinCount: 3)
        let ended = try await run(.init(joining: layers), joiner)
        joins.postpone(ended.unfinished)
        if ended.totals.shardCount > 0 { world.count(.joinedShards) }
    }

    private func run(_ request: CompactionMachine.Request, _ given: CompactionMachine) async throws
        -> CompactionMachine
    {
        var machine = given
        var event = CompactionMachine.Event.start(request)
        while let planned = machine.step(event, in: peer.state).first {
            trace("compaction", event, [planned])
            let action = world.mistake?.alter(planned) ?? planned
            world.provokeCrash(of: peer)
            switch try await attempt({ try await perform(action) }) {
            case .success(let next): event = world.mistake?.alter(next) ?? next
            case .failure: event = .failed
            }
        }
        return machine
    }

    private func nextRequest() async throws -> CompactionMachine.Request? {
        if isPurgeRequested {
            isPurgeRequested = false
            try await daemon.layers.consolidate()
            return .init(purgesAll: true)
        }
        guard CompactionMachine.isResponsible(peer.id, in: peer.state) else { return nil }
        // Background passes rely on estimates, so only a requested one finds all garbage in stacks.
        if !world.isFaulty, !peer.state.allStacks.isEmpty, world.random(0...3) == 0 {
            return .init()
        }
        defer { changes = ChangeSet() }
        return .init(following: changes)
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
        case .pauseEdits(let uploads, let shards):
            try await pauseEdits(with: uploads, keeping: shards)
            return .paused
        case .recheck(let layouts, let obsolete):
            return .rechecked(discarded: try await recheck(layouts, obsolete: obsolete))
        case .settle(let command): try await daemon.perform(command, untilKnown: true)
        case .recordRoots(let roots): for root in roots { try await daemon.reconciler.record(root) }
        case .endRound(let isSwitched):
            for writer in round.pauses { try await writer.abort() }
            for (_, writer) in round.replacements.sorted(by: { $0.key < $1.key }) {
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
        layouts.forEach(walk)
        for layout in layouts {
            for (block, shard) in try await liveEntries(of: layout) {
                round.live[shard, default: []].insert(block)
            }
        }
        return shards.map {
            CompactionMachine.Usage(
                liveByteCount: round.live[$0]?.byteCount ?? 0,
                largestBlockByteCount: Block.fullByteCount)
        }
    }

    private func walk(_ layout: CompactionMachine.Layout) {
        let stacks = layout.walkedStacks.prefix(
            world.mistake == .compactionWalksOneStack ? 1 : .max)
        for stack in stacks.compactMap(peer.state.holder) {
            round.reachable.formUnion(world.blocks(ofRoot: stack.root))
        }
    }

    private func liveEntries(of layout: CompactionMachine.Layout) async throws -> BlockIndex {
        let index = try await daemon.reader.loadIndex(of: layout.root, layout: layout.upload)
        guard !layout.walkedStacks.isEmpty else { return index }
        round.omitted[layout.upload] = Set(index.keys).subtracting(round.reachable)
        return index.filter { round.reachable.contains($0.key) }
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
        walk(layout)
        let old = try await liveEntries(of: layout)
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

    private func pauseEdits(with uploads: [UploadOptions], keeping shards: [CID]) async throws {
        for options in uploads {
            let writer = SimulatedWriter(options: options, in: daemon)
            round.pauses.append(writer)
            try await writer.request(.open)
        }
        let own = Set(round.replacements.values.map(\.upload))
        for _ in 0..<30 where !peer.state.uploads(keeping: shards, besides: own).isEmpty {
            try await tasks.sleep(100, "pause edits")
        }
    }

    private func recheck(_ layouts: [CompactionMachine.Layout], obsolete: Set<UploadID>)
        async throws -> Set<UploadID>
    {
        layouts.forEach(walk)
        let current = Set(layouts.map(\.upload))
        let discarded = round.replacements.keys.filter {
            obsolete.contains($0) || !current.contains($0)
                || round.omitted[$0]?.isDisjoint(with: round.reachable) == false
        }
        for layout in discarded.sorted() {
            try await round.replacements.removeValue(forKey: layout)?.abort()
        }
        return Set(discarded)
    }

    private func stage(_ layout: CompactionMachine.Layout, _ options: UploadOptions, shards: [CID])
        async throws -> LayoutSwitch
    {
        let writer = SimulatedWriter(options: options, in: daemon)
        // A failed replacement is aborted by `recheck` or at the end of the round.
        round.replacements[layout.upload] = writer
        try await writer.request(.open)
        try await writer.request(.reuse(shards))
        if !shards.isEmpty { try await daemon.publish(round.relocated, for: writer.upload) }
        return LayoutSwitch(
            upload: writer.upload, clusterDAG: try ListNode.root(of: shards),
            shardCount: shards.count,
            liveByteCount: layout.liveByteCount)
    }
}
