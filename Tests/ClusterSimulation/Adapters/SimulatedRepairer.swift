import ClusterCore
import Multiformats
import PeerRuntime
import Pinset

/// Drives the `RepairWorkflow` of a process, with one lane for each open holder.
final class SimulatedRepairer: Adapter {
    unowned let daemon: SimulatedDaemon
    private var workflow: RepairWorkflow
    private var lanes: [PeerID: SimulatedRepairLane] = [:]

    init(_ daemon: SimulatedDaemon) {
        var timers = Timers()
        timers.repair = .seconds(3)
        timers.repairRetry = .seconds(8)
        timers.repairTakeover = .seconds(20)
        self.daemon = daemon
        workflow = RepairWorkflow(
            peer: daemon.peer.id, gracePeriod: SimulatedDaemon.gracePeriod, timers: timers,
            movesData: true, batchCount: 3)
    }

    func start() {
        open(daemon.own)
        tasks.spawn { [self] () async throws -> Void in
            while true { try await tick() }
        }
    }

    func open(_ local: OpenHolder) {
        lanes[local.holder.id] = SimulatedRepairLane(local: local)
        workflow.open(local.holder.id)
    }

    func close(_ local: OpenHolder) {
        lanes[local.holder.id] = nil
        workflow.close(local.holder.id)
    }

    private func tick() async throws {
        try await tasks.sleep(workflow.tickDelay.inMilliseconds + world.random(1...2000), "repair")
        for (holder, actions) in workflow.tick(
            kept: lanes.mapValues { $0.local.reconciler.workflow.keptCopies },
            unreachable: daemon.unreachable, in: peer.state, at: .milliseconds(world.now))
        {
            guard let lane = lanes[holder] else { continue }
            trace("repair", lane.holder.name, actions)
            lane.local.tasks.spawn { try await self.run(actions, on: lane) }
        }
    }

    private func run(_ first: [RepairWorkflow.Action], on lane: SimulatedRepairLane) async throws {
        var actions = first
        while true {
            var answer: RepairWorkflow.Event?
            for action in actions { answer = try await lane.respond(to: action) }
            guard let answer else { return }
            try lane.local.checkIsOpen()
            actions = workflow.step(
                answer, on: lane.holder.id, in: peer.state, at: .milliseconds(world.now))
            trace("repair", (lane.holder.name, answer), actions)
        }
    }
}
