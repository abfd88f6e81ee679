import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading

/// Salvages the readable blocks of lost shards, and performs the steps of a `LostShardMachine`.
package final class LostShardRemover: BackgroundWorker {
    /// A salvage walks whole versions, so one that has failed is not repeated at once. Repair gets
    /// the same time to restore a shard whose blocks are all readable.
    private static let salvageDelayPassCount = 60

    package let monitor = WorkerMonitor(name: "layer-repair")
    private let peer: CommitEnvironment
    private let reader: BlockReader
    private let machine: MachineCell<LostShardMachine>
    private let budget: RepairBudget
    private let interval: Duration

    /// - Parameter interval: The time between passes.
    package init(
        _ environment: CommitEnvironment, reader: BlockReader, budget: RepairBudget,
        interval: Duration
    ) {
        self.reader = reader
        self.budget = budget
        self.interval = interval
        peer = environment
        machine = MachineCell(LostShardMachine(coordinator: environment.id))
    }

    package func run() async throws {
        // Kept between passes, so that a version that is added meanwhile costs only its changes.
        var walk: CompletenessWalk?
        var delays: [ShardSalvage.Target: Int] = [:]
        while true {
            try await Task.sleep(for: interval)
            guard peer.driver.isLogReachable else { continue }
            try await machine.step(on: peer.driver) { machine, _ in machine.beginPass() }
            while let step = try await machine.step(on: peer.driver, { $0.next(in: $1) }) {
                switch step {
                case .examine(let candidates, let unreadable):
                    let current =
                        walk.flatMap { $0.unreadable == unreadable ? $0 : nil }
                        ?? CompletenessWalk(unreadable: unreadable, reader: reader)
                    walk = try await examine(candidates, with: current) ? current : nil
                case .replace(let rewrites, let stacks): try await replace(rewrites, in: stacks)
                }
            }
            monitor.setBacklog(machine.read(\.backlog))
            if !machine.read(\.hasUnreadableShards) { walk = nil }
            delays = try await salvage(delayedBy: delays)
        }
    }

    /// - Returns: For each target, the number of passes until its next salvage.
    private func salvage(delayedBy delays: [ShardSalvage.Target: Int]) async throws
        -> [ShardSalvage.Target: Int]
    {
        var next: [ShardSalvage.Target: Int] = [:]
        let targets = try await peer.driver.read { [id = peer.id] in
            ShardSalvage.targets(of: id, in: $0)
        }
        for target in targets {
            var delay = delays[target, default: 0] - 1
            if delay < 0 {
                delay = Self.salvageDelayPassCount
                try await monitor.attempt("cannot salvage lost shards", log: peer.log) {
                    monitor.setProgress("salvaging \(target.shards.count) shards")
                    let salvage = try await ShardSalvage(
                        target, in: peer, reader: reader, budget: budget)
                    if delays[target] == nil, try await salvage.isRepairLikely() { return }
                    delay = try await salvage.run() ? .max : 1
                }
            }
            next[target] = delay
        }
        return next
    }

    /// - Returns: Whether every walk reached a verdict.
    private func examine(_ candidates: [LostShardMachine.Candidate], with walk: CompletenessWalk)
        async throws -> Bool
    {
        var hasFailed = false
        for candidate in candidates {
            let stack = candidate.stack
            let isExamined = try await monitor.attempt("cannot examine a version", log: peer.log) {
                monitor.setProgress("examining \(stack.root)")
                let isComplete = try await walk.isComplete(
                    stack.root, layers: candidate.readableLayers)
                try await machine.step(on: peer.driver) { machine, _ in
                    machine.record(stack, isComplete: isComplete)
                }
            }
            if !isExamined { try await postpone([stack]) }
            hasFailed = hasFailed || !isExamined
        }
        return !hasFailed
    }

    private func replace(_ rewrites: [LayerRewrite], in stacks: [LayerHolder]) async throws {
        var isSwitched = false
        try await monitor.attempt("cannot remove unreadable shards", log: peer.log) {
            monitor.setProgress("replacing \(rewrites.count) layers")
            isSwitched = try await RewriteDriver.replaceLayers(
                with: rewrites, in: peer, reader: reader
            ) {
                try await machine.step(on: peer.driver) { $0.maySwitch(stacks, in: $1) }
            }
        }
        guard isSwitched else { return try await postpone(stacks) }
        monitor.recordSuccess(count: stacks.count)
        peer.log.notice(
            "removed unreadable shards from versions that do not need them",
            metadata: ["versions": "\(stacks.count)"])
    }

    private func postpone(_ stacks: [LayerHolder]) async throws {
        try await machine.step(on: peer.driver) { machine, _ in machine.postpone(stacks) }
    }
}
