import ClusterCore
import EtcdSupervisor
import IngestAPI
import PeerRuntime
import PeerTransport
import PosixIO
import Recovery
import ShardStorage

extension ClusterKeyring {
    /// Reads a secret file in any encoding that `TextFile` accepts.
    static func load(from path: String) throws(IdentityError) -> ClusterKeyring {
        try load(from: path) { TextFile.trimmed(try TextFile.decode($0)) }
    }

    /// For a request to a member, before this server has an identity.
    func makeVisitorCredentials() throws -> PeerCredentials {
        try PeerCredentials(secret: current, alsoTrusting: other?.secret, identity: PeerIdentity())
    }

    /// A file that has only a rotated secret lacks its cluster's name. A member that has accepted the
    /// secret supplies it.
    func named(by member: ClusterInfo) -> ClusterKeyring {
        var named = self
        if fingerprint == current.fingerprint { named.fingerprint = member.cluster }
        return named
    }

    /// Takes the name of the cluster from the disks that a server adopts.
    ///
    /// - Parameter file: The path from which the keyring was loaded.
    /// - Returns: Whether the disks were last used with another secret.
    mutating func adopt(disks paths: [String], from file: String) throws -> Bool {
        var disks: [ClusterAdoption.Disk] = []
        for path in paths {
            // The plan of the additions refuses a disk that is not a cluster's, and says why.
            guard let label = try DiskLabel.load(from: path), !label.isStandalone else { continue }
            let secrets = try ServerSettings.load(from: [path])?.secrets
            disks.append(.init(path: path, cluster: label.cluster, secrets: secrets))
        }
        guard !disks.isEmpty else { return false }
        // A new secret is a single line, outside any data directory or backup.
        let isInUse =
            try self != ClusterKeyring(current)
            || FileSystem.loadStatus(FileSystem.directory(of: file) + "/" + ClusterFile.name) != nil
                && file.hasSuffix("cluster.secret")
        let adoption = try ClusterAdoption(
            of: disks, secret: current.fingerprint, secretOwner: isInUse ? fingerprint : nil)
        fingerprint = adoption.cluster
        return adoption.replacesSecret
    }
}

extension FileSystem {
    /// Replaces a private file atomically. It keeps its owner, also when root runs the command.
    static func savePrivateFile(_ text: String, as given: String) throws {
        let path = resolved(given)
        let owner = try FileOwner(of: loadStatus(path) == nil ? directory(of: path) : path)
        try saveFile(path, Array(text.utf8), permissions: 0o600)
        try owner.assign(path)
    }
}
