import ClusterCore
import IngestAPI
import PeerRuntime
import PeerTransport
import PosixIO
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

    /// The same for disks whose server has recorded that it trusts the secret.
    func named(byDisks paths: [String]) throws -> ClusterKeyring {
        var named = self
        for path in paths where fingerprint == current.fingerprint {
            guard let label = try DiskLabel.load(from: path),
                try ServerSettings.load(from: [path])?.secrets?.contains(fingerprint) == true
            else { continue }
            named.fingerprint = label.cluster
        }
        return named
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
