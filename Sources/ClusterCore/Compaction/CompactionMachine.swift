import Multiformats
import Pinset
import ShardPlanner

/// Decides which shards to rewrite without their dead blocks, and in which steps (RFC 0020).
///
/// A pass consists of rounds. A round copies the live blocks of some shards, prepares a replacement
/// for each layout that uses them, and switches all those layouts with one command. A step returns
/// one action, or none when the pass is complete.
package struct CompactionMachine: Sendable {
    private struct Round: Sendable {
        /// The layout whose shards are examined.
        let seed: UploadID
        var shards: [ShardRecord]
        var layouts: [Layout]
        var copiedByteCount = 0
        var written: [CID] = []
        var switches: [LayoutSwitch] = []
        var isSwitched = false

        var cids: [CID] { shards.map(\.description.cid) }
    }

    private let coordinator: PeerID
    private let roundByteLimit: Int
    private var request = Request()
    /// Layouts whose shards this pass has yet to examine.
    private var seeds: [UploadID] = []
    /// Layouts that the next pass examines again.
    private var unfinished: Set<UploadID> = []
    /// Shards that this pass does not examine again.
    private var examined: Set<CID> = []
    /// Shards found at least half live, with their users then. Only losing a user changes that.
    private var dense: [CID: [UploadID]] = [:]
    private var round: Round?
    package private(set) var totals = Totals()

    /// - Parameter roundByteLimit: Live bytes to copy before a switch. Each round rewrites the
    ///   indexes of its layouts, so rounds should be large.
    package init(coordinator: PeerID, roundByteLimit: Int = 64 << 30) {
        self.coordinator = coordinator
        self.roundByteLimit = roundByteLimit
    }

    /// Layouts that wait to be examined.
    package var backlog: Int { seeds.count + unfinished.count }

    /// One peer compacts in the background. An overlap is safe, because a stale switch is refused.
    package static func isResponsible(_ peer: PeerID, in state: PinsetState) -> Bool {
        state.clusterVersion >= 2 && !state.modes.contains(.readOnly)
            && state.members.first { $0.status == .up }?.peer == peer
    }

    package mutating func step(_ event: Event, in state: PinsetState) -> [Action] {
        if case .start(let request) = event { start(request, in: state) }
        guard var current = round else { return beginRound(in: state) }
        let action = advance(&current, after: event, in: state)
        if case .endRound = action { round = nil } else { round = current }
        return [action]
    }

    // MARK: Finding candidates

    private mutating func start(_ request: Request, in state: PinsetState) {
        self.request = request
        totals = Totals()
        round = nil
        if let changed = request.changedShards {
            for cid in changed {
                let users = state.shard(cid)?.uses.map(\.upload) ?? []
                if dense[cid]?.allSatisfy(users.contains) == false { dense[cid] = nil }
                if dense[cid] == nil { unfinished.formUnion(users) }
            }
        } else {
            dense = [:]
            unfinished = Set(state.layoutsWithDeadBlocks.map(\.layout))
        }
        seeds = unfinished.sorted()
        unfinished = []
    }

    private mutating func beginRound(in state: PinsetState) -> [Action] {
        while let seed = seeds.popLast() {
            guard Self.layout(seed, in: state) != nil else { continue }
            let shards = candidates(of: seed, in: state)
            guard !shards.isEmpty else { continue }
            let layouts = Self.users(of: shards).compactMap { Self.layout($0, in: state) }
            let begun = Round(seed: seed, shards: shards, layouts: layouts)
            round = begun
            return [.measure(begun.cids, layouts: layouts)]
        }
        examined = []
        return []
    }

    /// The shards of a layout that no layout uses in full.
    private mutating func candidates(of seed: UploadID, in state: PinsetState) -> [ShardRecord] {
        let shards = state.shards(ofUpload: seed).filter {
            dense[$0.description.cid] == nil && !examined.contains($0.description.cid)
        }
        let users = Self.users(of: shards)
        let full = Set(
            users.filter { state.savedPin(using: $0) != nil && Self.layout($0, in: state) == nil })
        // A user without a pin is an open upload, or a removed base that one still holds. The
        // replacement of a layout that awaits repair could not be switched in.
        let busy = Set(
            users.filter {
                state.savedPin(using: $0) == nil || state.isBase($0)
                    || state.shardCountBelowRedundancy(of: $0) > 0
            })
        let offline = Set(state.members.filter { $0.status != .up }.map(\.peer))
        var candidates: [ShardRecord] = []
        for shard in shards {
            examined.insert(shard.description.cid)
            if shard.uses.contains(where: { full.contains($0.upload) }) { continue }
            let isBusy = shard.uses.contains { busy.contains($0.upload) }
            if isBusy || state.strength(of: shard, offline: offline) == 0 {
                totals.postponedShardCount += 1
                unfinished.insert(seed)
            } else {
                candidates.append(shard)
            }
        }
        return candidates
    }

    private static func users(of shards: [ShardRecord]) -> [UploadID] {
        Set(shards.flatMap { $0.uses.map(\.upload) }).sorted()
    }

    /// `nil` unless the upload is a layout of a pinned or restorable root and has dead blocks.
    private static func layout(_ upload: UploadID, in state: PinsetState) -> Layout? {
        guard let pin = state.savedPin(using: upload)?.record,
            let layout = ([pin.layout] + pin.retained).first(where: { $0.upload == upload }),
            let live = layout.liveByteCount, live < layout.payloadByteCount
        else { return nil }
        return Layout(root: pin.root, upload: upload, liveByteCount: live, options: pin.options)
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
            examined.formUnion(shards)
            return .relocate(round.layouts[0])
        case .relocated(let used):
            let layout = round.layouts[round.switches.count]
            var options = options(policy: layout.options.policy)
            options.base = layout.upload
            var unlisted = used
            let shards = (state.shardCIDs(ofUpload: layout.upload) + round.written).filter {
                unlisted.remove($0) != nil
            }
            guard unlisted.isEmpty else { return advance(&round, after: .failed, in: state) }
            return .stage(layout, options, shards: shards)
        case .staged(let replacement):
            round.switches.append(replacement)
            if let next = round.layouts.dropFirst(round.switches.count).first {
                return .relocate(next)
            }
            // A block that was removed and added again can make a new shard equal to an old one.
            let written = Set(round.written)
            let retiring = round.cids.filter { !written.contains($0) }
            return .settle(.switchLayouts(round.switches, retiring: retiring))
        case .done where !round.isSwitched:
            round.isSwitched = true
            count(round)
            seeds += round.switches.map(\.upload)
            for (old, new) in zip(round.layouts, round.switches)
            where unfinished.contains(old.upload) {
                unfinished.insert(new.upload)
            }
            return .recordRoots(Set(round.layouts.map(\.root)).sorted())
        case .done: return .endRound(isSwitched: true)
        case .failed:
            unfinished.insert(round.seed)
            return .endRound(isSwitched: round.isSwitched)
        }
    }

    /// Narrows a round to sparse shards of equal redundancy. Other sparse shards follow later.
    private mutating func select(
        _ round: inout Round, by usages: [Usage], in state: PinsetState
    ) -> Action {
        // Old and new shards coexist until the switch, and uploads need free space meanwhile.
        let free = state.members.reduce(0) { $0 + min($1.freeByteCount, 1 << 50) }
        let limit = min(roundByteLimit, free / 8)
        var selected: [ShardRecord] = []
        for (shard, usage) in zip(round.shards, usages) {
            let (cid, size) = (shard.description.cid, shard.description.payloadByteCount)
            guard usage.liveByteCount * (request.purgesAll ? 1 : 2) < size else {
                dense[cid] = shard.uses.map(\.upload)
                continue
            }
            let fits =
                shard.redundancy == selected.first?.redundancy
                && round.copiedByteCount + usage.liveByteCount <= limit
            if selected.isEmpty || fits || request.isDryRun {
                selected.append(shard)
                round.copiedByteCount += usage.liveByteCount
            } else {
                examined.remove(cid)
            }
        }
        let users = Set(Self.users(of: selected))
        round.shards = selected
        round.layouts.removeAll { !users.contains($0.upload) }
        guard let redundancy = selected.first?.redundancy, !request.isDryRun else {
            count(round)
            return .endRound(isSwitched: false)
        }
        let largest = usages.map(\.largestBlockByteCount).max() ?? 0
        return .rewrite(round.cids, options(for: round, redundancy, largestBlockByteCount: largest))
    }

    private func options(
        for round: Round, _ redundancy: Redundancy, largestBlockByteCount: Int
    ) -> UploadOptions {
        let strictest = round.layouts.first { $0.options.policy.redundancy == redundancy }
        let pin = (strictest ?? round.layouts[0]).options
        var options = options(policy: pin.policy)
        // A reused block may come from a version with larger shards.
        options.shardLimitByteCount = pin.shardLimitByteCount.map {
            max($0, largestBlockByteCount + 1)
        }
        let framing = round.shards.reduce(0) {
            $0 + $1.description.fileByteCount - $1.description.payloadByteCount
        }
        options.expectedByteCount = round.copiedByteCount + framing
        return options
    }

    private func options(policy: AllocationPolicy) -> UploadOptions {
        var options = UploadOptions(
            name: "", policy: policy, shardLimitByteCount: nil, coordinator: coordinator)
        options.purpose = .compaction
        return options
    }

    private mutating func count(_ round: Round) {
        let byteCount = round.shards.reduce(0) { $0 + $1.description.payloadByteCount }
        totals.shardCount += round.shards.count
        totals.copiedByteCount += round.copiedByteCount
        totals.reclaimedByteCount += byteCount - round.copiedByteCount
    }
}
