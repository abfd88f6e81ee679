import Synchronization

/// Makes the checks of etcd's membership rare while the cluster does not change.
///
/// etcd has no watch for its members. Changes of the replicated state, a start of the local member
/// and any error therefore restore the usual intervals for a while.
final class PollingPace: Sendable {
    private let interval: Duration
    private let lastChange: Mutex<ContinuousClock.Instant>

    /// - Parameter interval: The usual time between two decisions about the voters.
    init(interval: Duration, now: ContinuousClock.Instant = .now) {
        self.interval = interval
        lastChange = Mutex(now)
    }

    func noteChange(at now: ContinuousClock.Instant = .now) { lastChange.withLock { $0 = now } }

    func isDue(after previous: ContinuousClock.Instant, at now: ContinuousClock.Instant = .now)
        -> Bool
    {
        now < lastChange.withLock { $0 } + max(interval * 3, .seconds(3))
            || now >= previous + interval * 10
    }

    /// Sleeps for `usual`, or for a multiple of it until the next check is due.
    func sleep(for usual: Duration) async throws {
        let start = ContinuousClock.now
        repeat { try await Task.sleep(for: usual) } while !isDue(after: start)
    }
}
