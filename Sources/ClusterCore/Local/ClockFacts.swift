import PeerRuntime
import Pinset
import Synchronization

/// Keeps the time that this peer trusts on its disks, for a data directory that replaces it.
///
/// The dates in root records and in the state cannot serve, because they follow a wrong clock.
final class ClockFacts: FactSource {
    /// Saves writes. An older time only postpones deletions after a recovery by that much.
    private static let refreshInterval = Duration.seconds(600)

    private let clock: LocalClock
    private let driver: any ReplicatedState
    /// All disks ask concurrently.
    private let recorded = Mutex(LogTime.zero)

    init(clock: LocalClock, driver: any ReplicatedState) {
        self.clock = clock
        self.driver = driver
    }

    func facts(after index: LogIndex?, _ save: ([Fact]) async throws -> Void) async throws {
        if clock.isNew { return }
        let trusted = clock.estimate.earliest
        let time = recorded.withLock { time in
            if trusted < time || trusted > time.advanced(by: Self.refreshInterval) {
                time = trusted
            }
            return time
        }
        try await save([Fact(trustedTime: time, at: driver.position.applied)])
    }
}
