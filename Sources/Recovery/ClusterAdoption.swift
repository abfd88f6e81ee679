/// Decides which cluster a new data directory continues with the disks that it adopts (RFC 0034).
///
/// The disks name the cluster. Its secret protects nothing on them, so a new one will do.
package struct ClusterAdoption {
    package struct Disk {
        let path: String
        /// See `DiskLabel.cluster`.
        let cluster: String
        /// The fingerprints of the secrets that its server trusted last.
        let secrets: [String]

        /// - Parameter secrets: `ServerSettings.secrets`, which a cluster omits for its first secret.
        package init(path: String, cluster: String, secrets: [String]?) {
            self.path = path
            self.cluster = cluster
            self.secrets = secrets ?? [cluster]
        }
    }

    package let cluster: String
    /// Whether none of the disks was last used with the secret.
    package let replacesSecret: Bool

    /// - Parameters:
    ///   - disks: At least one.
    ///   - secret: The fingerprint of the secret in use.
    ///   - secretOwner: The cluster that the secret's file belongs to, if that can be told.
    package init(of disks: [Disk], secret: String, secretOwner: String?) throws(AdoptionError) {
        let first = disks[0]
        if let other = disks.first(where: { $0.cluster != first.cluster }) {
            throw .severalClusters(first.path, other.path)
        }
        cluster = first.cluster
        replacesSecret = !disks.contains { $0.secrets.contains(secret) }
        if let secretOwner, secretOwner != cluster {
            throw .foreignSecret(path: first.path, cluster: cluster, secretOwner: secretOwner)
        }
    }
}

package enum AdoptionError: Error, Equatable, CustomStringConvertible {
    case severalClusters(String, String)
    case foreignSecret(path: String, cluster: String, secretOwner: String)

    package var description: String {
        switch self {
        case .severalClusters(let one, let other):
            "\(one) and \(other) are disks of different clusters; pass only the disks of the lost "
                + "server. Nothing was changed"
        case .foreignSecret(let path, let cluster, let secretOwner):
            "\(path) is a disk of cluster \(cluster), but the secret file is that of another cluster "
                + "(\(secretOwner)); check both paths. If the secret of the disks' cluster is lost, "
                + "create a new one with ingestd secret"
        }
    }
}
