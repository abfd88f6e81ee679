import Logging
import PeerRuntime
import Pinset

/// Raises the cluster version once every member supports a higher one (RFC 0015).
package struct VersionGate: Sendable {
    private static let upgradeInterval = Duration.seconds(1)

    private let driver: any ReplicatedState
    private let maxVersion: Int
    private let log: Logger

    package init(driver: any ReplicatedState, maxVersion: Int, log: Logger) {
        self.driver = driver
        self.maxVersion = maxVersion
        self.log = log
    }

    /// The members that prevent `version` from being activated, each with the reason.
    package func peersBlocking(version: Int) async throws -> [String] {
        try await versionSupport().blockers(of: version)
    }

    /// Activates the highest version that all members advertise.
    ///
    /// - Returns: The active version.
    @discardableResult
    package func activateVersion() async throws -> Int {
        while true {
            let active = try await driver.read { $0.clusterVersion }
            guard active < maxVersion else { return active }
            let support = try await versionSupport()
            let version = min(support.commonVersion, maxVersion)
            guard version > active else { return active }
            if try await activate(version, support) { return version }
        }
    }

    /// - Parameter feature: The subject of the error message, e.g. "removing a quota".
    /// - Throws: `UpgradeRequired` unless the version is active or can be activated now.
    package func require(version: Int, for feature: String) async throws {
        // Whatever the caller then writes to the log follows the activation.
        if try await driver.read(.applied, { $0.clusterVersion >= version }) { return }
        guard try await activateVersion() < version else { return }
        throw UpgradeRequired(
            feature: feature, version: version, blockers: try await peersBlocking(version: version))
    }

    /// Returns once the state has a version that this release serves. The caller has applied the log.
    func upgrade() async throws {
        var reported: [String] = []
        while try await !driver.read({ $0.isServed }) {
            do {
                let blockers = try await activateServedVersion()
                if blockers.isEmpty { continue }
                if exchange(&reported, with: blockers) != blockers {
                    log.warning(
                        "this release cannot serve the active cluster version, and waits for other servers",
                        metadata: ["servers": "\(blockers.joined(separator: "; "))"])
                }
            } catch let error as LogError where error.isPassing {
                log.warning("cannot upgrade the cluster; retrying", metadata: ["error": "\(error)"])
            }
            try await Task.sleep(for: Self.upgradeInterval)
        }
        do {
            guard try await activateVersion() > maxVersion else { return }
            log.warning("cluster.max-version has no effect: a higher version is already active")
        } catch let error as LogError {
            log.warning(
                "cannot check the cluster version; retrying in the background",
                metadata: ["error": "\(error)"])
        }
    }

    /// Members that are down do not block this, because an older program stops at the activation.
    ///
    /// - Returns: The running peers that prevent it, each with the action that unblocks it.
    private func activateServedVersion() async throws -> [String] {
        let (support, oldest) = (try await versionSupport(), ClusterVersion.served.lowerBound)
        let blockers = support.withoutStoppedMembers.blockers(of: oldest)
        if blockers.isEmpty {
            _ = try await activate(max(oldest, min(support.commonVersion, maxVersion)), support)
        }
        return blockers
    }

    /// - Returns: `false` if the membership has changed since `support` was read.
    private func activate(_ version: Int, _ support: VersionSupport) async throws -> Bool {
        do {
            try await driver.perform(
                .activateVersion(version, members: support.members.map(\.peer)))
        } catch is CommandRefused {
            return false
        }
        log.notice("cluster version activated", metadata: ["version": "\(version)"])
        return true
    }

    private func versionSupport() async throws -> VersionSupport {
        let members = try await driver.read(.linearizable) { $0.members }
        // A standalone log has no life signs, and no other process reads it.
        let advertised =
            try await driver.livePeers()?.mapValues(\.version)
            ?? Dictionary(uniqueKeysWithValues: members.map { ($0.peer, Optional(maxVersion)) })
        return VersionSupport(members: members, advertised: advertised)
    }
}
