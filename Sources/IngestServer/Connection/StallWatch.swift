import Dispatch
import Synchronization

/// Notices that this process has not run for a while, as after SIGSTOP or a suspended machine.
final class StallWatch: Sendable {
    /// Far longer than a busy machine delays a thread that only sleeps.
    private static let stallDuration = Duration.seconds(2)
    private static let tickSeconds = 0.5

    /// A queue of its own, because tasks can wait long for a thread of their pool.
    private let queue = DispatchQueue(label: "stall-watch")
    /// The queue and the requests both update it.
    private let times: Mutex<(seen: ContinuousClock.Instant, stallEnd: ContinuousClock.Instant?)>

    init(at start: ContinuousClock.Instant = .now) { times = Mutex((start, nil)) }

    /// Runs for as long as this object exists.
    func start() {
        _ = lastStallEnd()
        queue.asyncAfter(deadline: .now() + Self.tickSeconds) { [weak self] in self?.start() }
    }

    /// Includes a stall that the queue has not noticed yet.
    func lastStallEnd(at now: ContinuousClock.Instant = .now) -> ContinuousClock.Instant? {
        times.withLock { times in
            if times.seen.duration(to: now) > Self.stallDuration { times.stallEnd = now }
            times.seen = max(times.seen, now)
            return times.stallEnd
        }
    }
}
