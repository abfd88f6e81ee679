import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Restores, moves and converts replicas and fragments, one job at a time.
///
/// Peers do not coordinate: each derives its jobs from the state, and takes over those that others
/// leave undone. If two peers make the same repair, the state drops the second file. A job keeps
/// no durable progress of its own, so the next pass continues after a crash.
package struct RepairWorkflow: Sendable {
    private var view: PeerView
    private var scheduler: RepairScheduler
    private var operation: RepairOperation?

    /// - Parameters:
    ///   - gracePeriod: How long a peer is down before its files stop counting.
    ///   - movesData: If `false`, the workflow only aborts the uploads of lost peers.
    ///   - batchCount: The most jobs of one kind in a pass.
    package init(
        peer: PeerID, gracePeriod: Duration, timers: Timers, movesData: Bool, batchCount: Int = 16
    ) {
        view = PeerView(local: peer, gracePeriod: gracePeriod)
        scheduler = RepairScheduler(timers: timers, movesData: movesData, batchCount: batchCount)
    }

    /// The time until the next `tick` is due.
    package var tickDelay: Duration { scheduler.tickDelay }

    /// Whether an action awaits its answer.
    package var isBusy: Bool { operation != nil }

    /// Makes the next tick retry failed jobs and take over those of other peers.
    package mutating func expedite() { scheduler.expedite() }

    /// The shards that this peer has to repair or convert.
    func backlog(in state: PinsetState) -> Int {
        max(
            state.repairBacklog(of: view.local, lost: view.lost),
            scheduler.queuedCount + (isBusy ? 1 : 0))
    }

    /// - Parameter now: The time on a monotonic clock of this process.
    package mutating func step(_ event: Event, in state: PinsetState, at now: Duration) -> [Action]
    {
        view.observe(state, at: now)
        if case .tick(let kept, let unreachable) = event {
            (view.kept, view.unreachable) = (kept, unreachable)
            guard operation == nil, scheduler.beginPass(view, in: state, at: now) else { return [] }
            return startNextJob(in: state)
        }
        guard var current = operation else { return [] }
        let progress = current.step(event, view, in: state)
        var actions = current.takeNotifications()
        switch progress {
        case .awaiting(let action):
            operation = current
            return actions + [action]
        case .obsolete: break
        case .completed: scheduler.complete(current.job)
        case .failed(let failure):
            if let target = failure.target { view.avoid(target, at: now) }
            scheduler.postpone(current.job, isTransient: failure.isTransient, at: now)
            actions.append(.report(.failed(current.job, failure)))
        }
        operation = nil
        return actions + startNextJob(in: state)
    }

    private mutating func startNextJob(in state: PinsetState) -> [Action] {
        while let job = scheduler.nextJob(view, in: state) {
            var next = RepairOperation(job)
            guard case .awaiting(let action) = next.start(view, in: state) else { continue }
            operation = next
            return [.report(.started(job)), action]
        }
        return []
    }
}
