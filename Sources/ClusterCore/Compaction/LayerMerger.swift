import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading

/// Performs the merges of a `MergeMachine`. Reads and edits depend on them, so the repair rate
/// does not apply.
package final class LayerMerger: BackgroundWorker {
    package let monitor = WorkerMonitor(name: "layer-merge")
    private let peer: CommitEnvironment
    private let reader: BlockReader
    private let machine: MachineCell<MergeMachine>
    private let interval: Duration

    /// - Parameter interval: The time between passes over large and failed merges.
    package init(_ environment: CommitEnvironment, reader: BlockReader, interval: Duration) {
        self.reader = reader
        self.interval = interval
        peer = environment
        machine = MachineCell(MergeMachine(coordinator: environment.id))
    }

    package func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await self.runPeriodicPasses() }
            for await hints in await peer.driver.effects() {
                let changes = hints.isIncomplete ? nil : hints.changes
                try await machine.step(on: peer.driver) { $0.note(changes, in: $1) }
                try await merge(isPeriodic: false)
            }
        }
    }

    private func runPeriodicPasses() async throws {
        while true {
            try await Task.sleep(for: interval)
            try await machine.step(on: peer.driver) { machine, _ in machine.beginPeriodicPass() }
            try await merge(isPeriodic: true)
        }
    }

    private func merge(isPeriodic: Bool) async throws {
        while true {
            let next = try await machine.step(on: peer.driver) {
                $0.next(isPeriodic: isPeriodic, in: $1)
            }
            monitor.setBacklog(machine.read(\.backlog))
            guard let next else { return }
            let isSwitched = try await perform(next.rewrite)
            try await machine.step(on: peer.driver) { machine, _ in
                machine.finish(next, isSwitched: isSwitched)
            }
        }
    }

    private func perform(_ rewrite: LayerRewrite) async throws -> Bool {
        var isSwitched = false
        try await monitor.attempt("cannot merge layers", log: peer.log) {
            monitor.setProgress("merging \(rewrite.options.sources.count) layers")
            isSwitched = try await RewriteDriver.replaceLayers(
                with: [rewrite], in: peer, reader: reader)
            if isSwitched { monitor.recordSuccess() }
        }
        return isSwitched
    }
}
