import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import ShardStorage
import Synchronization

/// Drives `RepairWorkflow`.
package final class Repairer: BackgroundWorker {
    private typealias Action = RepairWorkflow.Action
    private typealias Event = RepairWorkflow.Event

    package let monitor = WorkerMonitor(name: "repair")
    private let environment: TransferEnvironment
    private let transfers: RepairTransfers
    private let scrubber: Scrubber
    private let budget: RepairBudget
    private let origin = ContinuousClock.now
    /// Only `run` uses it; the lock lets it be stepped inside a read of the state.
    private let workflow: Mutex<RepairWorkflow>

    package init(
        _ environment: TransferEnvironment, network: any PeerNetwork, reader: BlockReader,
        scrubber: Scrubber, budget: RepairBudget, gracePeriod: Duration, timers: Timers
    ) {
        self.environment = environment
        self.scrubber = scrubber
        self.budget = budget
        transfers = RepairTransfers(environment: environment, network: network, reader: reader)
        workflow = Mutex(
            RepairWorkflow(
                peer: environment.identity.peer, gracePeriod: gracePeriod, timers: timers,
                movesData: budget.bytesPerSecond != nil))
    }

    /// Retries failed repairs within a second, or after the current pass. The grace period applies.
    package func expedite() { workflow.withLock { $0.expedite() } }

    package func run() async throws {
        if budget.bytesPerSecond == nil { monitor.disable() }
        while true {
            try await Task.sleep(for: workflow.withLock { $0.tickDelay })
            let members = try await environment.driver.read { $0.members.map(\.peer) }
            var pending: Event? = .tick(
                kept: environment.reconciler.keptCopies,
                unreachable: Set(members.filter { transfers.network.isSilent($0) }))
            while let event = pending {
                pending = nil
                for action in try await step(event) { pending = try await attempt(action) }
            }
            monitor.setProgress(nil)
            // Another peer may have made the repair that failed here.
            if monitor.status.backlog == 0 { monitor.recordSuccess(count: 0) }
        }
    }

    private func step(_ event: Event) async throws -> [Action] {
        try await environment.driver.read { state in
            self.workflow.withLock { workflow in
                let wasBusy = workflow.isBusy
                let actions = workflow.step(event, in: state, at: self.origin.duration(to: .now))
                if !wasBusy || !workflow.isBusy {
                    self.monitor.setBacklog(workflow.backlog(in: state))
                }
                return actions
            }
        }
    }

    private func attempt(_ action: Action) async throws -> Event? {
        do {
            return try await perform(action)
        } catch {
            try Task.checkCancellation()
            return .failed(RepairWorkflow.Failure(cause: error))
        }
    }

    private func perform(_ action: Action) async throws -> Event? {
        let driver = environment.driver
        switch action {
        case .catchUp: return try await driver.read(.linearizable) { _ in Event.done }
        case .begin:
            let upload = UploadID.random()
            environment.claims.uploadBegins(upload)
            return .began(upload)
        case .perform(let command): return .applied(try await driver.perform(command))
        case .settle(let command): return .applied(try await driver.settle(command))
        case .send(let copy, let target, let slot):
            return .stored(try await transfers.send(copy, to: target, slot))
        case .assemble(let slot): return .stored(try await transfers.assemble(slot))
        case .rebuild(let number, let sources, let slot):
            return .stored(try await transfers.rebuild(number, from: sources, slot))
        case .decode(let sources, let slot):
            return .stored(try await transfers.decode(sources, slot))
        case .encode(let copy, let scheme, let targets, let slot):
            return .encoded(try await transfers.encode(copy, as: scheme, on: targets, slot))
        case .adopt(let copy, let generation, let slot):
            return .stored(try await transfers.adopt(copy, generation: generation, slot))
        case .inspect(let copy):
            return .verified(isIntact: try await scrubber.inspect(copy) == .whole)
        case .inspectKept(let copy, let description):
            return .verified(isIntact: try await scrubber.isIntact(unlisted: copy, description))
        case .verify(let sources):
            try await transfers.verify(sources)
            return .done
        case .pace(let byteCount):
            try await budget.spend(byteCount)
            return .done
        case .end(let upload): environment.claims.uploadEnded(upload)
        case .suspect(let copy): environment.storage.store.noteSuspicion(of: copy)
        case .report(let report): report.record(in: monitor, log: environment.log)
        }
        return nil
    }
}
