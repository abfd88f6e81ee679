import Logging
import PeerRuntime
import Pinset

/// Raises the cluster version once every member supports a higher one (RFC 0015).
package struct VersionGate: Sendable {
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
            do {
                try await driver.perform(
                    .activateVersion(version, members: support.members.map(\.peer)))
            } catch is CommandRefused {
                continue  // The membership changed; check the new members.
            }
            log.notice("cluster version activated", metadata: ["version": "\(version)"])
            return version
        }
    }

    /// - Parameter feature: The subject of the error message, e.g. "updating a pin".
    /// - Throws: `UpgradeRequired` unless the version is active or can be activated now.
    package func require(version: Int, for feature: String) async throws {
        // Whatever the caller then writes to the log follows the activation.
        if try await driver.read(.applied, { $0.clusterVersion >= version }) { return }
        guard try await activateVersion() < version else { return }
        throw UpgradeRequired(
            feature: feature, version: version, blockers: try await peersBlocking(version: version))
    }

    func activateVersionAtStart() async throws {
        do {
            guard try await activateVersion() > maxVersion else { return }
            log.warning("cluster.max-version has no effect: a higher version is already active")
        } catch let error as LogError {
            log.warning(
                "cannot check the cluster version; retrying in the background",
                metadata: ["error": "\(error)"])
        }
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
