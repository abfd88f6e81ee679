import Logging
import Multiformats
import PeerRuntime
import Pinset
import Synchronization

/// Corrects the cluster time, and decides up to which time background jobs may delete.
package final class ClusterClock: Sendable {
    private struct Poll {
        /// The time according to a majority of the peers that are up; `nil` if too few respond.
        var time: ClockEstimate?
        var isRecovering: Bool
    }

    /// 2026-01-01. A clock that shows an earlier time has not been set since boot.
    private static let earliestPlausibleTime = LogTime(millisecondsSinceEpoch: 1_767_225_600_000)

    package let local: LocalClock
    private let id: PeerID
    private let driver: any ReplicatedState
    private let client: (any PeerNetwork)?
    private let recovery: PendingRecovery
    private let log: Logger
    /// The local lag for which `restoreDates` has examined the claims.
    private let examinedLag = Atomic<Int64>(0)

    init(
        id: PeerID, driver: any ReplicatedState, client: (any PeerNetwork)?, local: LocalClock,
        recovery: PendingRecovery, log: Logger
    ) {
        self.id = id
        self.driver = driver
        self.client = client
        self.local = local
        self.recovery = recovery
        self.log = log
    }

    /// The time from which a new lifetime counts. First resets the cluster time if it is ahead of
    /// a majority of the clocks.
    @discardableResult
    package func synchronizeClusterTime() async throws -> LogTime {
        let time = try await driver.read { $0.logTime }
        guard time.isFarAhead(of: .wallClock()), let agreed = try await poll().time?.latest,
            time.isFarAhead(of: agreed), agreed > Self.earliestPlausibleTime
        else { return max(time, local.estimate.latest) }
        try await driver.perform(.resetTime(to: agreed))
        let seconds = (time.millisecondsSinceEpoch - agreed.millisecondsSinceEpoch) / 1000
        log.warning(
            "cluster time was ahead and has been reset; check the clocks of all servers",
            metadata: ["seconds": "\(seconds)"])
        return agreed
    }

    /// Gives a new data directory the doubt of the other peers, once a majority responds.
    func inheritDoubt() async throws {
        if local.isNew { _ = try await poll() }
    }

    /// The time up to which deadlines have certainly passed. `nil` forbids all automatic
    /// deletions: a recovery is pending on some peer, or too few clocks can be read.
    package func deletionTime() async throws -> LogTime? {
        let poll = try await poll()
        if poll.isRecovering { return nil }
        guard let agreed = poll.time?.earliest, !local.isNew else {
            log.error("postponing deletions: cannot read the clocks of a majority of servers")
            return nil
        }
        return min(agreed, local.estimate.earliest)
    }

    /// Restores the corrected dates that the clock has jumped over. The clock that caused their
    /// correction was then slow, whereas dates from a fast clock are reached only by waiting.
    func restoreDates() async throws {
        let (lag, earliest) = (local.lagMilliseconds, local.estimate.earliest)
        guard lag != examinedLag.load(ordering: .relaxed) else { return }
        let now = LogTime.wallClock()
        if try await driver.read({ $0.hasDatesToRestore(after: earliest, through: now) }) {
            try await driver.perform(.restoreDates(after: earliest))
            log.notice("the clock has caught up; restored the original dates of versions")
        }
        examinedLag.store(lag, ordering: .relaxed)
    }

    private func poll() async throws -> Poll {
        guard let client else {
            return Poll(time: local.estimate, isRecovering: recovery.isPending)
        }
        let members = try await driver.read { [id] in $0.members.filter { $0.peer != id } }
        let others = members.filter { $0.status == .up }
        typealias Sample = (info: ClusterInfo, received: ContinuousClock.Instant)
        let samples = await withTaskGroup(of: Sample?.self, returning: [Sample].self) { group in
            for address in others.compactMap(\.addresses.first) {
                group.addTask {
                    // An unreachable peer counts against the majority.
                    guard let info = try? await client.clusterInfo(at: address) else { return nil }
                    return (info, ContinuousClock.now)
                }
            }
            var samples: [Sample] = []
            for await case let sample? in group { samples.append(sample) }
            return samples
        }
        let readings = samples.map { info, received in
            let time = LogTime(millisecondsSinceEpoch: info.time)
                .advanced(by: received.duration(to: .now))
            return ClockEstimate(earliest: time, latest: time)
        }
        let peerCount = others.count + 1
        // Peers that are down may be the only ones that know of a jump.
        if local.isNew, samples.count + 1 > peerCount / 2, !samples.isEmpty || members.isEmpty {
            // The upper median, so that one peer's downtime delays no large cluster.
            let lags = samples.compactMap(\.info.clockLag).sorted()
            local.inherit(lag: lags.isEmpty ? 0 : lags[lags.count / 2])
        }
        return Poll(
            time: .majority(of: readings + [local.estimate], peerCount: peerCount),
            isRecovering: recovery.isPending || samples.contains { $0.info.disk?.recovery != nil })
    }
}
