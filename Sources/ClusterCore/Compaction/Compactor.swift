import AsyncSupport
import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardReading
import Synchronization

/// Reclaims the space of blocks that no version uses, in the background and on request, and joins
/// small shards.
package final class Compactor: BackgroundWorker {
    /// The latest pass that an operator requested on this peer.
    package struct Job: Sendable {
        package let request: CompactionMachine.Request
        package var totals = CompactionMachine.Totals()
        package var isRunning = true
        package var failure: String?
    }

    /// A requested pass is repeated if it loses a race with an upload, a removal or another peer.
    private static let attemptLimit = 5
    /// How long a repetition waits for the compactions and merges that are in progress.
    private static let rivalWaitLimit = Duration.seconds(60)
    private static let intervalsAfterFailure = 20

    package let monitor = WorkerMonitor(name: "compaction")
    private let peer: CommitEnvironment
    private let reader: BlockReader
    private let budget: RepairBudget
    private let interval: Duration
    /// Background and requested passes would otherwise invalidate each other's rounds.
    private let passLock = AsyncLock()
    /// Requests read it while the worker writes it.
    private let latestJob = Mutex<Job?>(nil)
    private let requests = AsyncStream<CompactionMachine.Request>.makeStream()

    /// - Parameter interval: The minimum time between background passes.
    package init(
        _ environment: CommitEnvironment, reader: BlockReader, budget: RepairBudget,
        interval: Duration
    ) {
        self.reader = reader
        self.budget = budget
        self.interval = interval
        peer = environment
    }

    package var job: Job? { latestJob.withLock { $0 } }

    /// The state may lack versions that use the same shards, and replaced files would stay on disk.
    private var isRecovering: Bool { peer.transfers.reconciler.recovery.isPending }

    /// Starts a pass, unless an equal one is in progress.
    package func start(_ request: CompactionMachine.Request) async throws {
        let isReadOnly = try await peer.driver.read { $0.modes.contains(.readOnly) }
        guard request.isDryRun || !isRecovering else { throw CompactionError.recoveryPending }
        guard request.isDryRun || !isReadOnly else { throw CompactionError.readOnly }
        try latestJob.withLock { job in
            if let running = job, running.isRunning {
                guard running.request == request else { throw CompactionError.alreadyRunning }
                return
            }
            job = Job(request: request)
            requests.continuation.yield(request)
        }
    }

    package func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            if budget.bytesPerSecond != nil {
                let schedule = MachineCell(JoinSchedule(coordinator: peer.id))
                group.addTask { try await self.followChanges() }
                group.addTask { try await self.noteChanges(in: schedule) }
                group.addTask { try await self.joinShards(by: schedule) }
            }
            for await request in requests.stream { try await runJob(request) }
        }
    }

    private func followChanges() async throws {
        let machine = MachineCell(CompactionMachine(coordinator: peer.id))
        var hasMissedChanges = false
        for await hints in await peer.driver.effects() {
            if hints.isIncomplete { hasMissedChanges = true }
            while true {
                while isRecovering { try await Task.sleep(for: interval) }
                let isResponsible = try await peer.driver.read { [id = peer.id] in
                    CompactionMachine.isResponsible(id, in: $0)
                }
                let changed = hasMissedChanges ? nil : hints.changes
                hasMissedChanges = !isResponsible
                // What this peer has postponed is now the work of another.
                if !isResponsible, job?.isRunning != true { monitor.setBacklog(0) }
                guard isResponsible, try await pass(.init(following: changed), machine) != nil
                else { break }
                try await Task.sleep(for: interval * Self.intervalsAfterFailure)
            }
            try await Task.sleep(for: interval)
        }
    }

    private func noteChanges(in schedule: MachineCell<JoinSchedule>) async throws {
        for await hints in await peer.driver.effects() {
            let changes = hints.isIncomplete ? nil : hints.changes
            try await schedule.step(on: peer.driver) { $0.note(changes, in: $1) }
            try await Task.sleep(for: interval / JoinSchedule.ticksPerInterval)
        }
    }

    private func joinShards(by schedule: MachineCell<JoinSchedule>) async throws {
        while true {
            try await Task.sleep(for: interval / JoinSchedule.ticksPerInterval)
            if isRecovering { continue }
            let layers = try await schedule.step(on: peer.driver) { $0.tick(in: $1) }
            guard !layers.isEmpty else { continue }
            let machine = MachineCell(CompactionMachine(coordinator: peer.id))
            let failure = try await pass(.init(joining: layers), machine)
            try await schedule.step(on: peer.driver) { schedule, _ in
                schedule.postpone(machine.read(\.unfinished))
            }
            if failure != nil { try await Task.sleep(for: interval * Self.intervalsAfterFailure) }
        }
    }

    func runJob(_ request: CompactionMachine.Request) async throws {
        let machine = MachineCell(CompactionMachine(coordinator: peer.id))
        var failure: (any Error)?
        for _ in 0..<Self.attemptLimit {
            if failure != nil { try await awaitRivals() }
            // A dry run finds the same shards again.
            let earlier = (request.isDryRun ? nil : job?.totals) ?? CompactionMachine.Totals()
            let unmerged = request.purgesAll && !request.isDryRun ? try await consolidate() : nil
            failure =
                try await pass(request, machine) { totals in
                    self.latestJob.withLock { $0?.totals = totals.following(earlier) }
                } ?? unmerged
            if failure == nil { break }
        }
        // A requested pass does not return to what it has skipped.
        monitor.setBacklog(0)
        let message = (failure ?? job?.totals.shortage).map { "\($0)" }
        latestJob.withLock { job in
            job?.isRunning = false
            job?.failure = message
        }
    }

    private func awaitRivals() async throws {
        let rivals = try await peer.driver.read {
            $0.allOpenUploads.filter { $0.options.purpose == .compaction }.map(\.id)
        }
        try await peer.driver.wait(atMost: Self.rivalWaitLimit) { state in
            !rivals.contains { state.upload($0)?.isOpen == true }
        }
    }

    /// Merges the layers that no version uses separately, which unlists their duplicate blocks.
    ///
    /// - Returns: The error of the last failed merge. Other merges are not affected by it.
    private func consolidate() async throws -> (any Error)? {
        try await passLock.lock()
        defer { passLock.unlock() }
        let merges = try await peer.driver.read { [id = peer.id] in
            MergeMachine.consolidation(by: id, in: $0)
        }
        var failure: (any Error)?
        for merge in merges {
            monitor.setProgress("merging \(merge.options.sources.count) layers")
            do {
                let isSwitched = try await RewriteDriver.replaceLayers(
                    with: [merge], in: peer, reader: reader)
                if !isSwitched { failure = CompactionError.outdated }
            } catch {
                try Task.checkCancellation()
                failure = error
            }
        }
        return failure
    }

    /// - Returns: The error of the last failed round. Other rounds are not affected by it.
    private func pass(
        _ request: CompactionMachine.Request, _ machine: MachineCell<CompactionMachine>,
        progress: (CompactionMachine.Totals) -> Void = { _ in }
    ) async throws -> (any Error)? {
        try await passLock.lock()
        defer { passLock.unlock() }
        let isJoin = request.joinedLayers != nil
        var event = CompactionMachine.Event.start(request)
        var round: CompactionRound?
        var failure: (any Error)?
        // The machine may recover from the error of an action.
        var lastError: (any Error)?
        while true {
            let actions = try await machine.step(on: peer.driver) { [event] in
                $0.step(event, in: $1)
            }
            if !isJoin { monitor.setBacklog(machine.read(\.backlog)) }
            progress(machine.read(\.totals))
            guard let action = actions.first else { break }
            if case .measure(let shards, _, let continuesWalk) = action {
                try Task.checkCancellation()
                monitor.setProgress("examining \(shards.count) shards")
                let walked = continuesWalk ? round?.reachable : nil
                round = CompactionRound(
                    shards: shards, reachable: walked, in: peer, reader: reader, budget: budget)
            }
            guard let round else { preconditionFailure("a round starts with `measure`") }
            if case .endRound(let isSwitched) = action {
                if !isSwitched || event == .failed { failure = lastError ?? failure }
                lastError = nil
            }
            do {
                event = try await round.perform(action)
            } catch {
                (event, lastError) = (.failed, error)
            }
            // The joins of a large import take hours, and must not delay the reclaiming of space.
            if isJoin, case .endRound = action {
                passLock.unlock()
                await passLock.lockIgnoringCancellation()
            }
        }
        if failure == nil, machine.read(\.totals.outdatedRoundCount) > 0 {
            failure = CompactionError.outdated
        }
        try Task.checkCancellation()
        monitor.setProgress(nil)
        let totals = request.isDryRun ? CompactionMachine.Totals() : machine.read(\.totals)
        // A join that has lost a race to a client has not failed.
        let reported = isJoin && failure as? CompactionError == .outdated ? nil : failure
        if !isJoin || totals.shardCount > 0 || reported != nil { report(totals, reported) }
        return failure
    }

    private func report(_ totals: CompactionMachine.Totals, _ failure: (any Error)?) {
        monitor.recordSuccess(count: totals.shardCount)
        if totals.shardCount > 0 {
            peer.log.notice(
                "compacted shards",
                metadata: [
                    "shards": "\(totals.shardCount)", "reclaimed": "\(totals.reclaimedByteCount)",
                ])
        }
        guard let failure = failure ?? totals.shortage else { return }
        monitor.recordFailure(failure)
        peer.log.warning("cannot compact shards", metadata: ["error": "\(failure)"])
    }
}

extension CompactionMachine.Totals {
    /// Includes the work of an earlier attempt.
    /// Reported like a failure, but not retried, because only a user can make room.
    fileprivate var shortage: CompactionError? {
        oversizeShardCount > 0 ? .noRoomToDecompress(shardCount: oversizeShardCount) : nil
    }

    fileprivate func following(_ earlier: Self) -> Self {
        var sum = self
        sum.shardCount += earlier.shardCount
        sum.copiedByteCount += earlier.copiedByteCount
        sum.reclaimedByteCount += earlier.reclaimedByteCount
        return sum
    }
}
