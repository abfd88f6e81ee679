import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner

/// Chooses the repair jobs of a daemon's holders. A holder's pass takes one batch from each stage.
///
/// The holders advance independently, but share their searches: the first one that needs a batch
/// plans it for all. A daemon therefore searches the state as often as its fastest holder would.
struct RepairScheduler: Sendable {
    private struct Pass: Sendable {
        var isDue = false
        var isExpedited = false
        /// The rest of the pass, beginning with the current stage.
        var stages: ArraySlice<RepairStage> = []
        var queue: ArraySlice<RepairJob> = []
        var current: RepairJob?
        /// Jobs that the current stage has queued.
        var takenCount = 0
        /// The files that were being repaired when the queue was filled.
        var knownRepairs: Set<CID> = []
        /// A stage filled its batch or restored a file, so the next pass does not wait for a scan.
        var hasMore = false
        /// A job of a full batch succeeded.
        var isProgressing = false
        /// The pass waits for a search that the next tick makes.
        var isPaused = false
        /// Retry times of failed jobs, per stage, so that a failed move does not delay a repair.
        var retries: [RepairStage: [CID: Duration]] = [:]

        func skipped(in stage: RepairStage) -> Set<CID> {
            // A search that finds nothing to drop is cheap, so drops are retried in every pass.
            let isRetried = stage == .dropDamaged || stage == .dropSurplus
            let postponed = isRetried ? [] : Set((retries[stage] ?? [:]).keys)
            guard stage == stages.first else { return postponed }
            return postponed.union((queue + [current].compactMap(\.self)).compactMap(\.shard))
        }
    }

    /// The longest time between two checks for lost peers.
    private static let tickInterval = Duration.seconds(1)
    /// Retry delay when the other peer may only have restarted.
    private static let transientDelay = Duration.seconds(10)
    /// Retry delay when some blocks have no intact replica.
    private static let salvageDelay = Duration.seconds(3600)
    /// A hopeless repair is retried after this long, in case a read error was temporary.
    private static let suspension = Duration.seconds(7 * 86_400)

    /// After this much of `RepairPlans.spentWork`, the state is released before the next search.
    private static let longSearchWork = 6000
    /// The tick delay while a pass is paused.
    private static let pauseDelay = Duration.milliseconds(100)

    private let timers: Timers
    private let movesData: Bool
    private let batchCount: Int
    private var nextScan: Duration?
    private var isExpedited = false
    private var knownLost: Set<PeerID> = []
    private var turns = RepairTurns()
    /// Files whose repair each holder has taken over.
    private var overdue: [PeerID: Set<CID>] = [:]
    private var passes: [PeerID: Pass] = [:]
    /// Files that cannot be restored, with the sources that have failed.
    private var suspended: [CID: (sources: ShardHoldings, until: Duration)] = [:]
    /// Batches that no holder has taken yet. An empty one stays until the next scan.
    private var planned: [RepairStage: [PeerID: [RepairJob]]] = [:]
    private var moves = MoveSearch()
    private(set) var plans = RepairPlans()
    /// The stages whose last search stopped at its limit of work.
    private var interrupted: Set<RepairStage> = []
    /// The number of times that a stage has been planned.
    private(set) var searchCount = 0
    /// `plans.spentWork` when the caller obtained the state.
    private var workBeforeHold = 0
    /// The ticks that are left to the searches of the stages after a long scan.
    private var ticksBeforeScan = 0

    init(timers: Timers, movesData: Bool, batchCount: Int) {
        self.timers = timers
        self.movesData = movesData
        self.batchCount = batchCount
    }

    var tickDelay: Duration {
        min(
            passes.values.contains(where: \.isPaused) ? Self.pauseDelay : Self.tickInterval,
            timers.repair)
    }

    private var hasSearchedLong: Bool { plans.spentWork - workBeforeHold >= Self.longSearchWork }

    /// Jobs that are queued or running.
    var pendingCount: Int {
        passes.values.reduce(0) { $0 + $1.queue.count + ($1.current == nil ? 0 : 1) }
    }

    var holders: [PeerID] { passes.keys.sorted() }

    mutating func add(_ holder: PeerID) { passes[holder] = Pass() }

    mutating func remove(_ holder: PeerID) { passes[holder] = nil }

    mutating func expedite() { isExpedited = true }

    /// Call it whenever the state has been released since the last call.
    mutating func beginHold() { workBeforeHold = plans.spentWork }

    /// Lets the searches continue that have stopped at their limit of work.
    mutating func resumeSearch() {
        ticksBeforeScan = max(0, ticksBeforeScan - 1)
        // A paused pass may need the results so far to reach its next stage.
        guard !interrupted.isEmpty, !passes.values.contains(where: \.isPaused) else { return }
        for stage in exchange(&interrupted, with: []) {
            planned[stage] = planned[stage]?.filter { !$0.value.isEmpty }
        }
        for holder in holders { passes[holder]?.hasMore = true }
    }

    /// Whether the holder's next pass should begin without waiting for a tick.
    func isProgressing(_ holder: PeerID) -> Bool {
        passes[holder].map { $0.isProgressing && !$0.isPaused } == true
    }

    /// - Returns: `false` if no pass is due.
    mutating func beginPass(_ view: PeerView, in state: PinsetState, at now: Duration) -> Bool {
        scanIfDue(view, in: state, at: now)
        guard let pass = passes[view.local] else { return false }
        if pass.isPaused {
            passes[view.local]?.isPaused = false
            return true
        }
        guard pass.isDue || pass.hasMore else { return false }
        let stores = movesData && state.peer(view.local)?.storesShards == true
        let stages = RepairStage.allCases.filter { $0 == .abort ? view.isMember : stores }
        passes[view.local] = Pass(stages: stages[...], retries: pass.retries)
        return true
    }

    /// - Returns: `nil` at the end of the pass, or if it is paused until the next tick.
    mutating func nextJob(_ view: PeerView, in state: PinsetState) -> RepairJob? {
        let holder = view.local
        passes[holder]?.current = nil
        while let pass = passes[holder], !pass.isPaused, let stage = pass.stages.first {
            guard let job = passes[holder]?.queue.popFirst() else {
                refill(stage, takenCount: pass.takenCount, view, in: state)
                continue
            }
            // Another holder has begun this repair since it was queued.
            if stage == .restore, let file = job.shard, !pass.knownRepairs.contains(file),
                state.filesBeingRepaired.contains(file)
            {
                continue
            }
            passes[holder]?.current = job
            return job
        }
        return nil
    }

    mutating func complete(_ job: RepairJob, on holder: PeerID) {
        if case .move(let move) = job { moves.arrived.append(move) }
        planned[.move]?[holder] = nil
        guard let pass = passes[holder] else { return }
        // Files that went missing during a move come before the next one.
        if pass.stages.first == .move { planned[.restore]?[holder] = nil }
        if pass.takenCount >= batchCount { passes[holder]?.isProgressing = true }
        // Many holders share one window of fragments, so a short batch need not be the last.
        if case .rebuild = job { passes[holder]?.hasMore = true }
    }

    mutating func postpone(_ job: RepairJob, on holder: PeerID, isTransient: Bool, at now: Duration)
    {
        planned[.move]?[holder] = nil
        guard let stage = passes[holder]?.stages.first, let shard = job.shard else { return }
        let delay = stage == .salvage ? Self.salvageDelay : timers.repairRetry
        passes[holder]?.retries[stage, default: [:]][shard] =
            now + (isTransient ? min(delay, Self.transientDelay) : delay)
    }

    /// Keeps all holders from restoring the job's file until one of its sources changes.
    mutating func suspend(_ job: RepairJob, in state: PinsetState, at now: Duration) {
        guard let file = job.shard, let sources = Self.sources(of: file, in: state) else { return }
        suspended[file] = (sources, now + Self.suspension)
        planned[.restore] = nil
    }

    private static func sources(of file: CID, in state: PinsetState) -> ShardHoldings? {
        state.shard(state.shard(file)?.fragmentOf?.shard ?? file).map {
            ShardHoldings(of: $0, in: state)
        }
    }

    // MARK: Planning

    private mutating func scanIfDue(_ view: PeerView, in state: PinsetState, at now: Duration) {
        let due = nextScan ?? now + timers.repair
        nextScan = due
        let isRegular = now >= due && ticksBeforeScan == 0 && !hasSearchedLong
        guard isExpedited || isRegular || !view.lost.isSubset(of: knownLost) else { return }
        (nextScan, knownLost, planned) = (now + timers.repair, view.lost, [:])
        passes = passes.mapValues { pass in
            var pass = pass
            pass.isDue = true
            pass.isExpedited = pass.isExpedited || isExpedited
            pass.retries = pass.retries.mapValues { $0.filter { !isExpedited && $0.value > now } }
            return pass
        }
        suspended = suspended.filter { [isExpedited] file, known in
            !isExpedited && known.until > now && known.sources == Self.sources(of: file, in: state)
        }
        isExpedited = false
        guard movesData else { return }
        let holders = Set(passes.keys)
        let lines = state.repairLines(joinedBy: holders, lost: view.lost, plans: &plans)
        overdue = turns.overdue(
            lines, for: holders, started: lines.isEmpty ? [] : state.filesBeingRepaired, at: now,
            turn: timers.repairTakeover)
        if hasSearchedLong {
            ticksBeforeScan = RepairStage.allCases.count(where: \.maySearchLong) + 1
        }
        guard passes.values.contains(where: \.isExpedited) else { return }
        for (holder, files) in RepairTurns.all(lines, for: holders)
        where passes[holder]?.isExpedited == true {
            overdue[holder, default: []].formUnion(files)
        }
    }

    /// Queues the next batch of the current stage, or advances to the next stage.
    private mutating func refill(
        _ stage: RepairStage, takenCount: Int, _ view: PeerView, in state: PinsetState
    ) {
        let isOpen = takenCount == 0 || (stage == .move && takenCount < batchCount)
        guard let jobs = isOpen ? dueJobs(of: stage, view, in: state) : [] else {
            passes[view.local]?.isPaused = true
            return
        }
        guard var pass = passes[view.local] else { return }
        if jobs.isEmpty {
            pass.stages.removeFirst()
            pass.takenCount = 0
        } else {
            planned[stage]?[view.local] = nil
            pass.queue = jobs[...]
            pass.takenCount += jobs.count
            pass.hasMore = pass.hasMore || pass.takenCount >= batchCount
            if stage == .restore { pass.knownRepairs = state.filesBeingRepaired }
        }
        passes[view.local] = pass
    }

    /// `nil` if that needs a search, and the state has been held long enough.
    private mutating func dueJobs(of stage: RepairStage, _ view: PeerView, in state: PinsetState)
        -> [RepairJob]?
    {
        if stage.yieldsToRestoring {
            guard let restorations = batch(.restore, view, in: state) else { return nil }
            guard restorations.isEmpty else { return [] }
        }
        return batch(stage, view, in: state)
    }

    private mutating func batch(_ stage: RepairStage, _ view: PeerView, in state: PinsetState)
        -> [RepairJob]?
    {
        if let jobs = planned[stage]?[view.local] { return jobs }
        if stage.maySearchLong, hasSearchedLong { return nil }
        searchCount += 1
        let hopeless = stage == .restore || stage == .salvage ? Set(suspended.keys) : []
        let search = RepairSearch(
            by: Set(passes.keys), lost: view.lost, overdue: overdue,
            skipping: passes.mapValues { $0.skipped(in: stage).union(hopeless) }, limit: batchCount)
        let jobs = stage.jobs(search, view, moves: &moves, plans: &plans, in: state)
        if stage.isInterrupted(moves: moves, plans: plans) { interrupted.insert(stage) }
        planned[stage] = search.holders.reduce(into: [:]) { $0[$1] = jobs[$1] ?? [] }
        return jobs[view.local] ?? []
    }
}
