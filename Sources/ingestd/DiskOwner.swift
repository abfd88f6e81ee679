import ClusterCore
import Glibc
import Multiformats
import PeerRuntime
import PosixIO
import ShardStorage

/// A daemon, as the commands that prepare and check its disks see it.
struct DiskOwner {
    let dataDirectory: String
    let peer: PeerID
    /// See `DiskLabel.cluster`.
    let cluster: String
    /// The value of `storage.disks`.
    let paths: [String]

    /// - Throws: Why the daemon would not use the disk at `path`.
    @discardableResult
    func checkDisk(at path: String) throws -> DiskLabel {
        guard let label = try DiskLabel.load(from: path) else { throw DiskError.missing(path) }
        guard label.cluster == cluster else { throw DiskError.otherCluster(path, label) }
        guard label.owner == peer else { throw DiskError.otherOwner(path, label.owner) }
        guard access(path, R_OK | W_OK | X_OK) == 0 else { throw DiskError.notWritable(path) }
        return label
    }

    /// Warnings about disks that would fail together with another or with the data directory.
    func sharedFileSystems(among disks: [String]) -> [String] {
        var first: [StoragePool: String] = [:]
        var seen: Set<String> = []
        return ([dataDirectory] + paths + disks).compactMap { path in
            // Health reports a disk that cannot be examined.
            guard seen.insert(path).inserted, let pool = try? StoragePool(holding: path) else {
                return nil
            }
            guard let other = first[pool] else {
                first[pool] = path
                return nil
            }
            return disks.contains(path)
                ? "warning: \(path) is on the same file system as \(other); is the disk mounted?"
                : nil
        }
    }
}

extension DiskOwner {
    init(_ configuration: DaemonConfiguration, peer: PeerID) {
        self.init(
            dataDirectory: configuration.dataDirectory, peer: peer,
            cluster: configuration.clusterName(of: peer), paths: configuration.disks.paths)
    }
}
