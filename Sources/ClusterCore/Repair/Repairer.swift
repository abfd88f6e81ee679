import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardReading
import ShardStorage
import Synchronization

/// Drives `RepairWorkflow`, with one lane for the data directory and one for each online disk.
package final class Repairer: BackgroundWorker {
    private typealias Action = RepairWorkflow.Action

    private struct Entry {
        let reconciler: Reconciler
        let monitor: WorkerMonitor
        /// Receives the first actions of each pass.
        let passes: AsyncStream<[Action]>.Continuation
    }

    private struct Shared {
        var workflow: RepairWorkflow
        var lanes: [PeerID: Entry] = [:]
        var progress = RepairProgress()
        var missing = MissingFiles()
        var backlog = 0
        var isServingClients = false
        /// What `missing` and `backlog` were computed from.
        var surveyed: (index: LogIndex, lost: Set<PeerID>, holders: [PeerID])?
    }

    /// During uploads to any peer and reads through this one, the disks repair this many times more slowly.
    private static let deference = 2
    /// The pause between two ticks is at least this many times as long as the last one took.
    private static let restFactor = 10

    package let monitor = WorkerMonitor(name: "repair")
    private let environment: TransferEnvironment
    private let reader: BlockReader
    private let scrubber: Scrubber
    private let budget: RepairBudget
    private let registry: WorkerRegistry
    /// A standalone daemon repairs only once it has a disk.
    private let isStandalone: Bool
    private let origin = ContinuousClock.now
    /// The lanes step the workflow concurrently, each inside a read of the state.
    private let shared: Mutex<Shared>

    /// - Parameters:
    ///   - budget: That of the data directory. Each disk gets its own, with the same rate.
    package init(
        _ peer: LocalPeer, reader: BlockReader, scrubber: Scrubber, budget: RepairBudget
    ) {
        environment = peer.transfers
        registry = peer.workers
        self.reader = reader
        self.scrubber = scrubber
        self.budget = budget
        isStandalone = peer.client == nil
        let workflow = RepairWorkflow(
            peer: environment.id, gracePeriod: peer.settings.gracePeriod,
            timers: peer.settings.timers,
            movesData: budget.bytesPerSecond != nil)
        shared = Mutex(Shared(workflow: workflow))
    }

    package var progress: RepairProgress { shared.withLock { $0.progress } }

    /// Retries failed repairs within a second, or after the current pass. The grace period applies.
    package func expedite() { shared.withLock { $0.workflow.expedite() } }

    package func run() async throws {
        let lane = makeLane(environment, scrubber: scrubber.own, monitor: monitor) { [budget] in
            try await budget.spend($0)
        }
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await self.serve(lane) }
            group.addTask { try await self.tickPeriodically() }
        }
    }

    /// Scrubs and repairs an online disk until the task is cancelled.
    package func maintain(_ disk: TransferEnvironment) async throws {
        let budget = RepairBudget(bytesPerSecond: budget.bytesPerSecond)
        try await scrubber.withScrubber(for: disk) { scrubber in
            let repair = ClosureWorker(name: "repair") { [self] monitor in
                let lane = makeLane(disk, scrubber: scrubber, monitor: monitor) {
                    [self] byteCount in
                    let isYielding = shared.withLock { $0.isServingClients }
                    try await budget.spend(isYielding ? byteCount * Self.deference : byteCount)
                }
                try await serve(lane)
            }
            try await registry.run([scrubber, repair])
        }
    }

    private func makeLane(
        _ holder: TransferEnvironment, scrubber: DiskScrubber, monitor: WorkerMonitor,
        pace: @escaping @Sendable (Int) async throws -> Void
    ) -> RepairLane {
        let transfers = RepairTransfers(environment: holder, reader: reader) { [self] in
            // One of the lanes is the data directory.
            let laneCount = shared.withLock { $0.lanes.count }
            return MemoryBudget.current.scaled(96 << 20) / max(6, laneCount - 1)
        }
        return RepairLane(
            environment: holder, transfers: transfers, scrubber: scrubber, monitor: monitor,
            pace: pace)
    }

    private func serve(_ lane: RepairLane) async throws {
        let holder = lane.environment.id
        if budget.bytesPerSecond == nil { lane.monitor.disable() }
        // The workflow starts a pass only after the previous one, so one entry waits at most.
        let (passes, source) = AsyncStream.makeStream(of: [Action].self)
        shared.withLock {
            $0.lanes[holder] = Entry(
                reconciler: lane.environment.reconciler, monitor: lane.monitor, passes: source)
            $0.workflow.open(holder)
        }
        defer {
            shared.withLock {
                $0.lanes[holder] = nil
                $0.workflow.close(holder)
            }
        }
        for await var actions in passes {
            while let event = try await lane.perform(actions) {
                actions = try await environment.driver.read { state in
                    self.shared.withLock {
                        $0.workflow.step(event, on: holder, in: state, at: self.now)
                    }
                }
            }
            lane.monitor.setProgress(nil)
        }
        throw CancellationError()
    }

    private var now: Duration { origin.duration(to: .now) }

    private func tickPeriodically() async throws {
        var restEnd = now
        while true {
            try await Task.sleep(for: shared.withLock { $0.workflow.tickDelay })
            if now < restEnd {
                // The grace period runs during the rest, and its end cuts the rest short.
                let isUrgent = try await environment.driver.read { state in
                    self.shared.withLock { $0.workflow.observe(state, at: self.now) }
                }
                guard isUrgent else { continue }
            }
            let kept = shared.withLock { $0.lanes }.mapValues(\.reconciler.keptCopies)
            let duration = try await environment.driver.read { state in
                ContinuousClock().measure { self.tick(kept: kept, in: state) }
            }
            let counting = try await environment.driver.read { state in
                ContinuousClock().measure { self.countBacklog(in: state) }
            }
            restEnd = now + (duration + counting) * Self.restFactor
        }
    }

    private func tick(kept: [PeerID: Set<ShardCopyID>], in state: PinsetState) {
        guard !isStandalone || state.hasDisks else { return }
        let unreachable = environment.router.unreachableHolders(in: state)
        let isServingClients =
            !environment.storage.store.rootsBeingRead.isEmpty
            || state.allOpenUploads.contains {
                if case .repair = $0.options.purpose { false } else { state.isProgressing($0) }
            }
        shared.withLock { shared in
            shared.isServingClients = isServingClients
            for (holder, actions) in shared.workflow.tick(
                kept: kept, unreachable: unreachable, in: state, at: now)
            {
                shared.lanes[holder]?.passes.yield(actions)
            }
        }
    }

    private func countBacklog(in state: PinsetState) {
        guard !isStandalone || state.hasDisks else { return }
        let (backlog, lanes) = shared.withLock { shared in
            let (lost, holders) = (shared.workflow.lost, shared.workflow.scheduler.holders)
            if shared.surveyed.map({ $0 == (state.appliedIndex, lost, holders) }) != true {
                shared.surveyed = (state.appliedIndex, lost, holders)
                shared.missing = state.missingFiles(lost: lost)
                shared.backlog = state.repairBacklog(of: Set(holders), lost: lost)
            }
            shared.progress.record(shared.missing, at: now)
            return (max(shared.backlog, shared.workflow.scheduler.pendingCount), shared.lanes)
        }
        monitor.setBacklog(backlog)
        // Another peer may have made the repair that failed here.
        for lane in lanes.values where backlog == 0 { lane.monitor.recordSuccess(count: 0) }
    }
}
