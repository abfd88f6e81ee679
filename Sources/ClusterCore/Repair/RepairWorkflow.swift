import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Restores, moves and converts replicas and fragments. Each holder of the daemon works on one job
/// at a time.
///
/// Peers do not coordinate: each derives its jobs from the state, and takes over those that others
/// leave undone. If two peers make the same repair, the state drops the second file. A job keeps
/// no durable progress of its own, so the next pass continues after a crash.
package struct RepairWorkflow: Sendable {
    private var view: PeerView
    private(set) var scheduler: RepairScheduler
    private var operations: [PeerID: RepairOperation] = [:]
    private var lostAtTick: Set<PeerID> = []

    /// - Parameters:
    ///   - gracePeriod: How long a holder is down before its files stop counting.
    ///   - movesData: If `false`, the workflow only aborts the uploads of lost peers.
    ///   - batchCount: The most jobs of one kind in a holder's pass.
    package init(
        peer: PeerID, gracePeriod: Duration, timers: Timers, movesData: Bool, batchCount: Int = 16
    ) {
        view = PeerView(member: peer, gracePeriod: gracePeriod)
        scheduler = RepairScheduler(timers: timers, movesData: movesData, batchCount: batchCount)
    }

    /// The time between two calls of `tick`.
    package var tickDelay: Duration { scheduler.tickDelay }

    /// The holders whose files no longer count.
    var lost: Set<PeerID> { view.lost }

    /// Lets the data directory or a disk take jobs.
    package mutating func open(_ holder: PeerID) { scheduler.add(holder) }

    /// Abandons the job of a holder that has gone offline. The caller ends its upload.
    package mutating func close(_ holder: PeerID) {
        scheduler.remove(holder)
        operations[holder] = nil
    }

    /// Makes the next tick retry failed jobs and take over those of other peers.
    package mutating func expedite() { scheduler.expedite() }

    /// Times the absences without a search, for a caller that postpones the next `tick`.
    ///
    /// - Returns: Whether a holder's files have stopped counting since the last tick, so that the next
    ///   one is urgent.
    package mutating func observe(_ state: PinsetState, at now: Duration) -> Bool {
        view.observe(state, at: now)
        return !view.lost.isSubset(of: lostAtTick)
    }

    /// Starts a pass on each idle holder for which one is due.
    ///
    /// - Parameters:
    ///   - kept: Each holder's files that the state does not list and that their shards may need.
    ///   - now: The time on a monotonic clock of this process.
    package mutating func tick(
        kept: [PeerID: Set<ShardCopyID>], unreachable: Set<PeerID>, in state: PinsetState,
        at now: Duration
    ) -> [(holder: PeerID, actions: [Action])] {
        view.observe(state, at: now)
        (view.keptByHolder, view.unreachable) = (kept, unreachable)
        lostAtTick = view.lost
        scheduler.beginHold()
        scheduler.resumeSearch()
        var started: [(holder: PeerID, actions: [Action])] = []
        for holder in scheduler.holders where operations[holder] == nil {
            view.local = holder
            guard scheduler.beginPass(view, in: state, at: now) else { continue }
            let actions = startNextJob(in: state, at: now)
            if !actions.isEmpty { started.append((holder, actions)) }
        }
        return started
    }

    /// Continues the job of a holder with the answer to its last action.
    package mutating func step(
        _ event: Event, on holder: PeerID, in state: PinsetState, at now: Duration
    ) -> [Action] {
        guard var current = operations.removeValue(forKey: holder) else { return [] }
        view.observe(state, at: now)
        view.local = holder
        scheduler.beginHold()
        let progress = current.step(event, view, in: state)
        var actions = current.takeNotifications()
        switch progress {
        case .awaiting(let action):
            operations[holder] = current
            return actions + [action]
        case .obsolete: break
        case .completed: scheduler.complete(current.job, on: holder)
        case .failed(let failure):
            if let target = failure.target { view.avoid(target, at: now) }
            scheduler.postpone(current.job, on: holder, isTransient: failure.isTransient, at: now)
            if failure.isHopeless { scheduler.suspend(current.job, in: state, at: now) }
            actions.append(.report(.failed(current.job, failure)))
        }
        return actions + startNextJob(in: state, at: now)
    }

    private mutating func startNextJob(in state: PinsetState, at now: Duration) -> [Action] {
        repeat {
            while let job = scheduler.nextJob(view, in: state) {
                var next = RepairOperation(job)
                guard case .awaiting(let action) = next.start(view, in: state) else { continue }
                operations[view.local] = next
                return [.report(.started(job)), action]
            }
        } while scheduler.isProgressing(view.local) && scheduler.beginPass(view, in: state, at: now)
        return []
    }
}
