import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Chooses repair jobs. A pass takes one batch from each stage, most urgent first.
///
/// The state answers these queries from its index of placements, so a pass over a healthy cluster
/// examines no shard.
struct RepairScheduler: Sendable {
    private enum Stage: CaseIterable, Sendable {
        case abort, restore, adopt, salvage, dropDamaged, dropSurplus, convert, move
    }

    /// The longest time between two checks for lost peers.
    private static let tickInterval = Duration.seconds(1)
    /// Retry delay when the other peer may only have restarted.
    private static let transientDelay = Duration.seconds(10)
    /// Retry delay when some blocks have no intact replica.
    private static let salvageDelay = Duration.seconds(3600)

    private let timers: Timers
    private let movesData: Bool
    private let batchCount: Int
    private var nextScan: Duration?
    private var isExpedited = false
    private var knownLost: Set<PeerID> = []
    private var turns = RepairTurns()
    /// Shards whose repair this peer has taken over.
    private var overdue: Set<CID> = []
    /// The rest of the current pass, beginning with the current stage.
    private var stages: ArraySlice<Stage> = []
    private var queue: ArraySlice<RepairJob> = []
    /// Jobs that the current stage has queued.
    private var takenCount = 0
    /// A stage filled its batch, so the next pass starts without waiting for `nextScan`.
    private var hasMore = false
    /// A job of such a batch succeeded.
    private var isProgressing = false
    /// Retry times of failed jobs, per stage, so that a failed move does not delay a repair.
    private var retries: [Stage: [CID: Duration]] = [:]
    /// Moves whose source file is still to be dropped.
    private var arrivedMoves: [CopyMove] = []

    init(timers: Timers, movesData: Bool, batchCount: Int) {
        self.timers = timers
        self.movesData = movesData
        self.batchCount = batchCount
    }

    var tickDelay: Duration { isProgressing ? .zero : min(Self.tickInterval, timers.repair) }

    var queuedCount: Int { queue.count }

    mutating func expedite() { isExpedited = true }

    /// - Returns: `false` if no pass is due.
    mutating func beginPass(_ view: PeerView, in state: PinsetState, at now: Duration) -> Bool {
        let due = nextScan ?? now + timers.repair
        nextScan = due
        if isExpedited || now >= due || !view.lost.isSubset(of: knownLost) {
            (nextScan, knownLost) = (now + timers.repair, view.lost)
            retries = retries.mapValues { times in times.filter { $0.value > now } }
            let left = movesData ? state.shardsLeftToOthers(by: view.local, lost: view.lost) : [:]
            overdue = turns.overdue(left, at: now, turn: timers.repairTakeover)
            if isExpedited { (retries, overdue, isExpedited) = ([:], Set(left.keys), false) }
        } else if !hasMore {
            return false
        }
        stages = movesData ? Stage.allCases[...] : [.abort]
        (hasMore, isProgressing) = (false, false)
        return true
    }

    /// - Returns: `nil` at the end of the pass.
    mutating func nextJob(_ view: PeerView, in state: PinsetState) -> RepairJob? {
        while queue.isEmpty, let stage = stages.first {
            // Each move changes the plan, so moves are chosen one at a time.
            if takenCount == 0 || (stage == .move && takenCount < batchCount) {
                arrivedMoves.removeAll { !state.isLeaving($0) }
                queue = jobs(of: stage, view, in: state)[...]
                takenCount += queue.count
                hasMore = hasMore || takenCount >= batchCount
            }
            if queue.isEmpty {
                stages.removeFirst()
                takenCount = 0
            }
        }
        return queue.popFirst()
    }

    mutating func complete(_ job: RepairJob) {
        if takenCount >= batchCount { isProgressing = true }
        if case .move(let move) = job { arrivedMoves.append(move) }
    }

    mutating func postpone(_ job: RepairJob, isTransient: Bool, at now: Duration) {
        guard let stage = stages.first, let shard = job.shard else { return }
        let delay = stage == .salvage ? Self.salvageDelay : timers.repairRetry
        retries[stage, default: [:]][shard] =
            now + (isTransient ? min(delay, Self.transientDelay) : delay)
    }

    // MARK: Stages

    private func postponed(in stage: Stage) -> Set<CID> { Set((retries[stage] ?? [:]).keys) }

    private func jobs(of stage: Stage, _ view: PeerView, in state: PinsetState) -> [RepairJob] {
        let (peer, lost, skipped) = (view.local, view.lost, postponed(in: stage))
        switch stage {
        case .abort: return view.abandonedUploads(in: state).map { .abort($0.id) }
        case .restore: return restorations(view, limit: batchCount, in: state)
        case .adopt:
            let kept = Set(view.kept.map(\.shard)).subtracting(skipped)
            return state.shardsToTakeBack(kept, on: peer, lost: lost, limit: batchCount)
                .map { .adopt($0.description.cid) }
        case .salvage:
            return state.shardsToMend(
                by: peer, lost: lost, overdue: overdue, skipping: skipped, limit: batchCount
            ).map { .salvage($0.description.cid) }
        case .dropDamaged:
            return state.damagedCopies(toDropBy: peer, lost: lost, limit: batchCount)
                .map { .dropDamaged($0) }
        case .dropSurplus:
            return state.surplusCopies(toDropBy: peer, limit: batchCount).map { .dropSurplus($0) }
        case .convert:
            guard restorations(view, limit: 1, in: state).isEmpty else { return [] }
            return state.conversions(
                by: peer, lost: lost, overdue: overdue, skipping: skipped, limit: batchCount
            ).flatMap { Self.jobs(for: $0) }
        case .move:
            guard restorations(view, limit: 1, in: state).isEmpty else { return [] }
            if let relocation = state.relocation(
                by: peer, lost: lost, avoiding: view.avoided, skipping: skipped)
            {
                return [.relocate(relocation)]
            }
            guard state.modes.contains(.balancing),
                let move = state.moveToMake(by: peer, after: arrivedMoves, skipping: skipped)
            else { return [] }
            return [.move(move)]
        }
    }

    /// Missing replicas and fragments, beginning with the shards that tolerate the fewest failures.
    private func restorations(_ view: PeerView, limit: Int, in state: PinsetState) -> [RepairJob] {
        let skipped = postponed(in: .restore)
        var found: [(job: RepairJob, strength: Int)] = []
        func add(_ job: RepairJob, protecting cid: CID) {
            guard let shard = state.shard(cid) else { return }
            found.append((job, state.strength(of: shard, offline: view.lost)))
        }
        for file in state.shardsToCopy(
            from: view.local, lost: view.lost, overdue: overdue, skipping: skipped, limit: limit)
        {
            let cid = file.description.cid
            add(.replicate(cid), protecting: file.fragmentOf?.shard ?? cid)
        }
        for repair in state.fragmentsToRebuild(
            by: view.local, lost: view.lost, overdue: overdue, skipping: skipped, limit: limit)
        {
            add(.rebuild(repair.fragment.cid), protecting: repair.shard.cid)
        }
        return found.sorted { $0.strength < $1.strength }.prefix(limit).map { $0.job }
    }

    private static func jobs(for conversion: Conversion) -> [RepairJob] {
        let cid = conversion.shard.description.cid
        switch conversion.step {
        case .encode(let scheme, let targets):
            // A change of scheme passes through a replica. A holder of one skips the first job.
            return [.decode(cid), .encode(cid, scheme, targets: targets)]
        case .decode: return [.decode(cid)]
        case .retire(let scheme): return [.retire(cid, keeping: scheme)]
        }
    }
}
