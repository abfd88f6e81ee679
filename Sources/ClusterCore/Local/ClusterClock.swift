import Logging
import Multiformats
import PeerRuntime
import Pinset
import Synchronization

/// Keeps a single wrong clock from expiring pins or freezing the cluster time.
package final class ClusterClock: Sendable {
    private let id: PeerID
    private let driver: any ReplicatedState
    private let client: (any PeerNetwork)?
    private let log: Logger
    private let clockFilter = Mutex(ClockJumpFilter())

    package init(id: PeerID, driver: any ReplicatedState, client: (any PeerNetwork)?, log: Logger) {
        self.id = id
        self.driver = driver
        self.client = client
        self.log = log
    }

    /// 2026-01-01. A clock that shows an earlier time has not been set since boot.
    private static let earliestPlausibleTime = LogTime(millisecondsSinceEpoch: 1_767_225_600_000)

    /// The time from which a new lifetime counts. First resets the cluster time if it is ahead of
    /// a majority of the clocks.
    @discardableResult
    package func synchronizeClusterTime() async throws -> LogTime {
        let (time, version) = try await driver.read { ($0.logTime, $0.clusterVersion) }
        guard version >= 2, time.isFarAhead(of: localTime().earliest),
            let agreed = try await majorityTime()?.latest, time.isFarAhead(of: agreed),
            agreed > Self.earliestPlausibleTime
        else { return max(time, .wallClock()) }
        try await driver.perform(.resetTime(to: agreed))
        let seconds = (time.millisecondsSinceEpoch - agreed.millisecondsSinceEpoch) / 1000
        log.warning(
            "cluster time was ahead and has been reset; check the clocks of all peers",
            metadata: ["seconds": "\(seconds)"])
        return agreed
    }

    func localTime() -> ClockEstimate {
        clockFilter.withLock { $0.estimate(wall: .wallClock(), at: .now) }
    }

    /// The time according to a majority of the peers that are up; `nil` if too few respond.
    func majorityTime() async throws -> ClockEstimate? {
        guard let client else { return localTime() }
        let others = try await driver.read { [id] state in
            state.members.filter { $0.peer != id && $0.status == .up }
        }
        typealias Sample = (time: LogTime, received: ContinuousClock.Instant)
        let samples = await withTaskGroup(of: Sample?.self, returning: [Sample].self) { group in
            for address in others.compactMap(\.addresses.first) {
                group.addTask {
                    // An unreachable peer counts against the majority.
                    guard let info = try? await client.clusterInfo(at: address) else { return nil }
                    return (LogTime(millisecondsSinceEpoch: info.time), ContinuousClock.now)
                }
            }
            var samples: [Sample] = []
            for await case let sample? in group { samples.append(sample) }
            return samples
        }
        let readings = samples.map { sample in
            let time = sample.time.advanced(by: sample.received.duration(to: .now))
            return ClockEstimate(earliest: time, latest: time)
        }
        return ClockEstimate.majority(of: readings + [localTime()], peerCount: others.count + 1)
    }
}
