import ArgumentParser
import AsyncSupport
import EtcdSupervisor
import IngestAPI
import PeerRuntime
import PeerTransport
import Pinset
import PosixIO
import Recovery

/// Refuses a step of a rotation that would cut a running daemon off from another peer (RFC 0041).
struct RotationGuard {
    /// Long enough for a peer that has just stopped to be marked down.
    private static let waitLimit = Duration.seconds(20)
    private static let requestTimeout = Duration.seconds(3)

    let cluster: ClusterConfiguration
    let directory: String

    /// Does nothing if the daemon is stopped.
    ///
    /// - Returns: The names of the peers that are down, and so could not be checked.
    func check(stepTo changed: ClusterKeyring) async throws -> [String] {
        let workers = try WorkerPool(name: "rotation", threadCount: 1)
        defer { workers.shutDown() }
        // A peer that is ahead or behind accepts only one of the secrets.
        let clients = try cluster.secret.trusted.map { secret in
            var keyring = cluster.secret
            try keyring.use(secret)
            return PeerClient(credentials: try keyring.makeVisitorCredentials(), workers: workers)
        }
        var ownAddress = configuredAddress
        if await Self.info(at: ownAddress, clients) == nil {
            guard let recorded = try loadRecordedAddress() else { return [] }
            ownAddress = recorded
        }
        let deadline = ContinuousClock.now + Self.waitLimit
        while true {
            guard let others = await Self.info(at: ownAddress, clients)?.otherMembers else {
                return []
            }
            var unknown: [String] = []
            for member in others where member.isUp {
                guard let secret = await Self.info(at: member.address, clients)?.disk?.keys?.secret
                else {
                    unknown.append(member.name)
                    continue
                }
                try Self.check(changed, against: secret, of: member.name)
            }
            if unknown.isEmpty { return others.filter { !$0.isUp }.map(\.name) }
            guard .now < deadline else {
                throw ValidationError(
                    "cannot tell whether this step would exclude \(unknown.joined(separator: ", ")), "
                        + "which does not respond; check `ingest-cli health`, or pass --force")
            }
            try await Task.sleep(for: .seconds(1))
        }
    }

    static func check(_ changed: ClusterKeyring, against other: KeyStatus.Secret, of name: String)
        throws
    {
        let missing: String
        if ![other.inUse, other.next, other.previous].contains(changed.current.fingerprint) {
            missing = "add"
        } else if !changed.trusted.map(\.fingerprint).contains(other.inUse) {
            missing = "use"
        } else {
            return
        }
        throw ValidationError(
            "this step would exclude the server \(name), which has not applied `ingestd secret \(missing)` "
                + "with this secret; run that there and restart its daemon first, or pass --force")
    }

    /// The daemon may have its address from a flag or a variable that this command lacks.
    ///
    /// - Returns: `nil` unless the process that has locked the data directory exists.
    private func loadRecordedAddress() throws -> String? {
        guard try FileSystem.loadStatus("\(directory)/lock") != nil,
            let process = Int(
                TextFile.trimmed(try TextFile.decode(FileSystem.loadFile("\(directory)/lock")))),
            try FileSystem.loadStatus("/proc/\(process)") != nil
        else { return nil }
        let files = StateFiles(in: directory)
        let peer = try PeerIdentity.load(from: directory).peer
        return try files.load(through: files)?.peer(peer)?.addresses.first
    }

    private var configuredAddress: String {
        let host = ["0.0.0.0": "127.0.0.1", "::": "::1"][cluster.host] ?? cluster.host
        return "\(host.asURLHost):\(cluster.port)"
    }

    /// `nil` if the peer is stopped, or accepts none of the secrets.
    private static func info(at address: String, _ clients: [PeerClient]) async -> ClusterInfo? {
        for client in clients {
            // The caller reports a peer that does not respond.
            let info = try? await withTimeout(requestTimeout) {
                try await client.clusterInfo(at: address)
            }
            if let info { return info }
        }
        return nil
    }
}
