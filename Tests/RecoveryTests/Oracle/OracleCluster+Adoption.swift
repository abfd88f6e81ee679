import Pinset
import ShardStorage

@testable import ClusterCore
@testable import Recovery

/// The loss of a data directory, and of the cluster secret with it.
extension OracleCluster {
    /// `init --adopt --cluster` with the disks that are online. The others return later.
    mutating func replaceDataDirectory() throws {
        directory = try OracleHolder(number: 0)
        let isSecretLost = state.appliedIndex.rawValue.isMultiple(of: 2)
        let secret = isSecretLost ? "secret \(trace.count)" : keyring.secret
        trace.append("adopt with \(secret)")
        let found = online.map {
            ClusterAdoption.Disk(path: "\($0.storageID)", cluster: $0.cluster, secrets: $0.secrets)
        }
        let adoption = try ClusterAdoption(of: found, secret: secret, secretOwner: nil)
        guard adoption.replacesSecret || !isSecretLost else {
            throw OracleFailure("the operator is not told that clients need new keys")
        }
        keyring = (adoption.cluster, secret)
    }

    /// The daemon must accept every disk of the cluster, whichever secret it was last used with.
    mutating func checkLabel(of index: Int) throws {
        let disk = disks[index]
        let label = DiskLabel(
            id: disk.id, storageID: disk.storageID, cluster: disk.cluster, owner: directory.id,
            epoch: 1)
        if let failure = DiskRules.failure(of: label, for: directory.id, in: keyring.cluster) {
            throw OracleFailure("disk \(index) is refused: \(failure)")
        }
        disks[index].secrets = keyring.secret == keyring.cluster ? nil : [keyring.secret]
    }
}
