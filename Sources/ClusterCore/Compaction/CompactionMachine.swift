import Multiformats
import Pinset
import ShardPlanner

/// Decides which shards to rewrite without their dead blocks, and in which steps (RFC 0020).
///
/// A pass consists of rounds. A round copies the live blocks of some shards, prepares a replacement
/// for each flat layout and layer that uses them, and switches all those with one command. A step
/// returns one action, or none when the pass is complete.
package struct CompactionMachine: Sendable {
    struct Round: Sendable {
        let seed: Seed
        var shards: [ShardRecord]
        var layouts: [Layout]
        /// In a join, the shards that are rewritten however much of them is live.
        var small: Set<CID> = []
        /// Shards of stacks that did not fit this round.
        var remaining: [CID] = []
        var copiedByteCount = 0
        var written: [CID] = []
        /// What the blocks of those shards take, once they exist.
        var writtenByteCount: Int?
        /// The replacements, by the layout that each replaces.
        var staged: [UploadID: LayoutSwitch] = [:]
        var catchUpCount = 0
        var paused: Set<DatasetID> = []
        /// The action that the next event answers.
        var pending: Action?
        var roots: [CID] = []
        var isSwitched = false

        /// Whether the round keeps every listed block.
        var isJoin: Bool {
            switch seed {
            case .small, .conversion: true
            default: false
            }
        }

        /// Whether the new shards are expected to be smaller than those that they replace.
        func freesSpace(by usages: [Usage]) -> Bool {
            if case .conversion = seed { return shards.contains { !$0.description.isCompressed } }
            return zip(shards, usages).contains {
                $1.liveByteCount < $0.description.payloadByteCount
            }
        }

        var cids: [CID] { shards.map(\.description.cid) }
        var unstaged: Layout? { layouts.first { staged[$0.upload] == nil } }
        var replacements: Set<UploadID> { Set(staged.values.map(\.upload)) }

        /// A block that was removed and added again can make a new shard equal to an old one.
        var retiring: [CID] {
            let written = Set(written)
            return cids.filter { !written.contains($0) }
        }

        /// The layouts that use the retiring shards now.
        func currentLayouts(in state: PinsetState) -> [Layout] {
            state.layouts(using: retiring, isJoin: isJoin)
        }
    }

    /// Each replaced layer is an open upload until the switch.
    static let roundLayerLimit = 256
    /// The switch names the stacks of each replaced layer, and must fit a log entry.
    static let roundStackLimit = 1 << 15

    let coordinator: PeerID
    let roundByteLimit: Int
    let joinCount: Int
    private(set) var request = Request()
    private var estimates = GarbageEstimates()
    /// What this pass has yet to examine, from last to first.
    private var seeds: [Seed] = []
    /// Flat layouts that the next pass examines again, or the layers that a join has postponed.
    package private(set) var unfinished: Set<UploadID> = []
    /// Shards of stacks that the next pass examines again.
    private var leftovers: Set<CID> = []
    /// Shards that this pass does not examine again.
    var examined: Set<CID> = []
    /// Shards of flat layouts found at least half live, with their users then. Only losing a user
    /// changes that.
    private(set) var dense: [CID: [UploadID]] = [:]
    /// The pass has yet to look for shards to convert.
    private var convertsAll = false
    private var round: Round?
    package internal(set) var totals = Totals()

    /// - Parameters:
    ///   - roundByteLimit: Live bytes to copy before a switch. Each round rewrites the indexes of
    ///     its layouts, so rounds should be large.
    ///   - joinCount: A shard is small if this many fit the size limit, and this many are joined.
    package init(coordinator: PeerID, roundByteLimit: Int = 64 << 30, joinCount: Int = 8) {
        self.coordinator = coordinator
        self.roundByteLimit = roundByteLimit
        self.joinCount = joinCount
    }

    /// Layouts and groups of stacks that wait to be examined.
    package var backlog: Int { seeds.count + unfinished.count + min(leftovers.count, 1) }

    /// One peer compacts in the background. An overlap is safe, because a stale switch is refused.
    package static func isResponsible(_ peer: PeerID, in state: PinsetState) -> Bool {
        !state.modes.contains(.readOnly)
            && state.members.first { $0.status == .up }?.peer == peer
    }

    package mutating func step(_ event: Event, in state: PinsetState) -> [Action] {
        if case .start(let request) = event { start(request, in: state) }
        guard var current = round else { return beginRound(in: state) }
        let action = advance(&current, after: event, in: state)
        current.pending = action
        if case .endRound = action { round = nil } else { round = current }
        return [action]
    }

    // MARK: A pass

    private mutating func start(_ request: Request, in state: PinsetState) {
        self.request = request
        totals = Totals()
        round = nil
        if let layers = request.joinedLayers {
            (seeds, unfinished) = (layers.map(Seed.small) + layers.map(Seed.conversion), [])
            return
        }
        if let changed = request.changes?.shards {
            for cid in changed {
                let users = state.shard(cid)?.uses.map(\.upload) ?? []
                if dense[cid]?.allSatisfy(users.contains) == false { dense[cid] = nil }
                if dense[cid] == nil { unfinished.formUnion(users) }
            }
        } else {
            dense = [:]
            unfinished = Set(state.layoutsWithDeadBlocks.map(\.layout))
        }
        let families =
            request.isBackground
            ? estimates.note(request.changes, in: state) : GarbageEstimates.allFamilies(in: state)
        seeds =
            (leftovers.isEmpty ? [] : [.leftovers(leftovers.sorted())]) + families.map(Seed.family)
        seeds += unfinished.sorted().map(Seed.flat)
        // Last, so that dead blocks are not converted.
        convertsAll = !request.isBackground
        (leftovers, unfinished) = ([], [])
    }

    private mutating func beginRound(in state: PinsetState) -> [Action] {
        while let seed = seeds.popLast() {
            guard let begun = nextRound(of: seed, in: state) else { continue }
            round = begun
            let continuesWalk = if case .rest = seed { true } else { false }
            return [.measure(begun.cids, layouts: begun.layouts, continuesWalk: continuesWalk)]
        }
        examined = []
        guard exchange(&convertsAll, with: false) else { return [] }
        seeds = state.layersToConvert.map(Seed.conversion)
        return beginRound(in: state)
    }

    private mutating func nextRound(of seed: Seed, in state: PinsetState) -> Round? {
        if case .small(let layer) = seed { return join(of: layer, in: state) }
        if case .conversion(let layer) = seed { return conversion(of: layer, in: state) }
        var next = Round(seed: seed, shards: candidates(of: seed, in: state), layouts: [])
        next.layouts = next.currentLayouts(in: state)
        return next.shards.isEmpty ? nil : next
    }

    /// Leaves shards to the next pass.
    mutating func postpone(_ shards: [CID], of seed: Seed) {
        if let id = seed.layout { unfinished.insert(id) } else { leftovers.formUnion(shards) }
    }

    // MARK: One round

    private mutating func advance(
        _ round: inout Round, after event: Event, in state: PinsetState
    ) -> Action {
        switch event {
        case .start: preconditionFailure("a pass starts without a round")
        case .measured(let usages): return select(&round, by: usages, in: state)
        case .rewritten(let shards):
            round.written = shards
            round.writtenByteCount = shards.compactMap(state.shard).reduce(0) {
                $0 + $1.description.storedByteCount
            }
            examined.formUnion(shards)
            // Versions that were added or merged during the copying use the shards too.
            round.layouts = round.currentLayouts(in: state)
            guard !round.layouts.isEmpty else { return fail(round) }
            return prepareSwitch(&round, in: state)
        case .relocated(let used): return stage(&round, using: used, in: state)
        case .staged(let replacement):
            if let layout = round.unstaged { round.staged[layout.upload] = replacement }
            return prepareSwitch(&round, in: state)
        case .paused: return recheck(&round, in: state)
        case .rechecked(let discarded):
            for layout in discarded { round.staged[layout] = nil }
            return prepareSwitch(&round, in: state)
        case .done where !round.isSwitched:
            round.isSwitched = true
            count(round)
            for old in round.layouts where old.stacks.isEmpty || round.isJoin {
                guard let new = round.staged[old.upload] else { continue }
                switch round.seed {
                case .small: seeds.append(.small(new.upload))
                case .conversion: seeds.append(.conversion(new.upload))
                default: seeds.append(.flat(new.upload))
                }
                if unfinished.contains(old.upload) { unfinished.insert(new.upload) }
            }
            if !round.remaining.isEmpty { seeds.append(.rest(round.remaining)) }
            return .recordRoots(round.roots)
        case .done: return .endRound(isSwitched: true)
        case .failed:
            switch round.pending {
            case .settle: return catchUp(&round, in: state)
            case .relocate(let layout) where !state.isLasting(layout.upload),
                .stage(let layout, _, _) where !state.isLasting(layout.upload):
                return catchUp(&round, in: state)
            default: return fail(round)
            }
        }
    }

    mutating func fail(_ round: Round) -> Action {
        postpone(round.cids + round.remaining, of: round.seed)
        return .endRound(isSwitched: round.isSwitched)
    }

    /// Narrows a round to sparse and small shards of equal redundancy. Others follow later.
    ///
    /// They also have the same owners, each of whom is charged for a new shard in full.
    private mutating func select(
        _ round: inout Round, by usages: [Usage], in state: PinsetState
    ) -> Action {
        let limit = min(roundByteLimit, state.rewriteByteLimit)
        let small = smallShards(of: round, in: state)
        let weakened = state.shardsWeakened(
            byRewriting: round.shards, freeingSpace: round.freesSpace(by: usages))
        let stackCounts = Dictionary(
            uniqueKeysWithValues: round.layouts.map { ($0.upload, $0.stacks.count) })
        var (selected, replaced, namedCount) = ([ShardRecord](), Set<UploadID>(), 0)
        // A shard above the limit may need the space that compacting the others frees.
        let measured = zip(round.shards, usages)
        let large = measured.filter { $1.liveByteCount > limit }
            .sorted { $0.1.liveByteCount < $1.1.liveByteCount }
        for (shard, usage) in measured.filter({ $1.liveByteCount <= limit }) + large {
            let (cid, size) = (shard.description.cid, shard.description.payloadByteCount)
            let users = state.users(of: [shard])
            let layers = users.filter { stackCounts[$0, default: 0] > 0 }
            guard usage.liveByteCount * (request.purgesAll ? 1 : 2) < size || small.contains(cid)
            else {
                if layers.isEmpty { dense[cid] = users }
                continue
            }
            guard !weakened.contains(cid),
                canReplace(shard, keeping: usage.liveByteCount, in: round, state)
            else {
                totals.postponedShardCount += 1
                postpone([cid], of: round.seed)
                continue
            }
            let added = layers.filter { !replaced.contains($0) }
            let named = added.reduce(namedCount) { $0 + stackCounts[$1, default: 0] }
            let fitsSwitch =
                replaced.count + added.count <= Self.roundLayerLimit
                && named <= Self.roundStackLimit
            let fits =
                (round.isJoin || shard.redundancy == selected.first?.redundancy)
                && shard.description.isCompressed == selected.first?.description.isCompressed
                && state.chargedOwners(of: shard) == selected.first.map(state.chargedOwners)
                && round.copiedByteCount + usage.liveByteCount <= limit
                && (added.isEmpty || fitsSwitch)
            if selected.isEmpty || fits || request.isDryRun {
                selected.append(shard)
                replaced.formUnion(added)
                namedCount = named
                round.copiedByteCount += usage.liveByteCount
            } else {
                examined.remove(cid)
                if round.seed.layout == nil { round.remaining.append(cid) }
            }
        }
        round.shards = selected
        round.layouts = round.currentLayouts(in: state)
        // Of the shards in a join, the smallest may be replicas instead of fragments.
        let largestShard = selected.max {
            $0.description.fileByteCount < $1.description.fileByteCount
        }
        guard let redundancy = largestShard?.redundancy, !request.isDryRun else {
            count(round)
            return .endRound(isSwitched: false)
        }
        // The versions were removed during the measurement.
        guard !round.layouts.isEmpty else { return fail(round) }
        let largest = usages.map(\.largestBlockByteCount).max() ?? 0
        var options = options(for: round, redundancy, largestBlockByteCount: largest)
        options.policy = limitingReplicas(of: options.policy, in: round, state)
        return .rewrite(round.cids, options)
    }

    private func options(
        for round: Round, _ redundancy: Redundancy, largestBlockByteCount: Int
    ) -> UploadOptions {
        let strictest =
            round.layouts.first { $0.policy.redundancy == redundancy } ?? round.layouts[0]
        var options = UploadOptions(policy: strictest.policy, coordinator: coordinator)
        // Shared shards can have a narrower code than any of their layouts.
        let isLarge = round.shards.contains {
            $0.description.fileByteCount >= ErasureScheme.smallestShardByteCount
        }
        if redundancy.scheme != nil || isLarge && options.policy.userAllocations.isEmpty {
            options.policy = options.policy.with(redundancy, on: options.policy.userAllocations)
        }
        // A reused block may come from a version with larger shards.
        options.shardLimitByteCount = strictest.shardLimitByteCount.map {
            max($0, largestBlockByteCount + 1)
        }
        let framing = round.shards.reduce(0) {
            $0 + $1.description.fileByteCount - $1.description.storedByteCount
        }
        options.compresses = compressesReplacement(of: round.shards[0], in: round)
        options.expectedByteCount = round.copiedByteCount + framing
        return options
    }

    private mutating func count(_ round: Round) {
        let byteCount = round.shards.reduce(0) { $0 + $1.description.payloadByteCount }
        totals.shardCount += round.shards.count
        let stored = round.shards.reduce(0) { $0 + $1.description.storedByteCount }
        var copied = round.copiedByteCount
        if case .conversion = round.seed {
            // A dry run cannot know what compression saves, so it reports the plain size.
            copied = round.writtenByteCount ?? byteCount
        } else if stored != byteCount {
            // A dry run assumes that live and dead blocks compress equally well.
            let share = Double(copied) / Double(max(1, byteCount))
            copied = round.writtenByteCount ?? Int(share * Double(stored))
        }
        totals.copiedByteCount += copied
        totals.reclaimedByteCount += max(0, stored - copied)
    }
}
