import Multiformats
import PeerRuntime
import ShardStorage

/// Why a directory cannot be used as a disk.
enum DiskError: Error, CustomStringConvertible {
    case invalidPath(String)
    case notADirectory(String)
    case doesNotExist(String)
    case needsAdoption(String)
    case notWritable(String)
    case overlaps(String, String)
    case alreadyListed(String)
    case inUse(String, cause: String)
    case sameDisk(String, as: String)
    case foreignFiles(String, folder: String)
    case otherCluster(String, DiskLabel)
    case otherOwner(String, PeerID)
    case missing(String)
    case notInCluster(String)
    case oldVersion(String, Int)
    case storesNoShards(String)
    case notInEnvironment(String)

    var description: String {
        switch self {
        case .invalidPath(let path):
            "'\(path)' cannot be the path of a disk: it is empty, or has a comma, a control "
                + "character or a space at its end"
        case .notADirectory(let path):
            "\(path) is not a directory; create a file system on the disk, mount it, and pass the "
                + "mount point"
        case .doesNotExist(let path):
            "\(path) does not exist; check the path, and mount the disk or create the directory"
        case .needsAdoption(let path):
            "\(path) has data of this cluster; to recover it, add --adopt"
        case .notWritable(let path):
            "\(path) is not writable; mount it read-write and make the daemon's user its owner, "
                + "e.g. chown ingestd: \(path)"
        case .overlaps(let path, let other):
            "\(path) overlaps \(other); disks and data directories must be separate directories"
        case .alreadyListed(let path): "\(path) is already a disk of this server"
        case .inUse(let path, let cause):
            "cannot add \(path), because a running daemon has it open: \(cause)"
        case .sameDisk(let path, let other):
            "\(path) has the same \(DiskLabel.fileName) as \(other); it is a copy or a second mount "
                + "of that disk"
        case .foreignFiles(let path, let folder):
            "\(path) has files in \(folder)/, but no \(DiskLabel.fileName) or "
                + "\(PeerIdentity.fileName) that identifies them; move them away, or choose "
                + "another directory"
        case .otherCluster(let path, let label) where label.isStandalone:
            "\(path) is a disk of the standalone daemon \(label.cluster); if its data directory is "
                + "lost, run ingestd init --adopt with --disk for each of its disks; to discard its "
                + "data, empty the disk"
        case .otherCluster(let path, let label):
            "\(path) is a disk of another cluster (\(label.cluster)); if that cluster is lost, follow "
                + "\"Recover in place\" in the manual; to discard its data, empty the disk"
        case .otherOwner(let path, let owner):
            "\(path) is a disk of server \(owner); to move it here, run: ingestd disks add \(path)"
        case .missing(let path):
            "\(path) has no \(DiskLabel.fileName); mount the disk, prepare a new one with ingestd "
                + "disks add, or delete the path from storage.disks"
        case .notInCluster(let path):
            "\(path) is the data directory of a daemon that is not a member of this cluster; copy "
                + "its datasets with ingest-cli mirror"
        case .oldVersion(let path, let version):
            "the daemon of \(path) stopped at cluster version \(version), and disks need version "
                + "4; upgrade every server, run this one until the version is active, then retry"
        case .storesNoShards(let path):
            "\(path) is a data directory without shards; add the disks of its daemon instead, "
                + "then remove that server with ingest-cli peers rm"
        case .notInEnvironment(let path):
            "\(Setting.disks.variable) overrides the configuration file and does not list "
                + "\(path); add it there, retry, and restart the daemon"
        }
    }
}

extension DiskLabel {
    /// A cluster's fingerprint is no peer ID.
    var isStandalone: Bool { (try? PeerID(cluster)) != nil }
}
