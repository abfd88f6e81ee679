import ClusterCore
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner

/// What limits uploads besides the bytes on the disks: data directories and inodes.
extension HealthModel {
    var dataDirectoryIssues: [HealthIssue] {
        spools.filter(\.disk.lacksSpool).map { peer, _ in
            HealthIssue(
                code: .noCapacity,
                message: "the data directory of server \(label(peer)) is full, so uploads through "
                    + "that server are rejected",
                remedy: "free space or inodes on its file system, or upload through another server",
                peers: [peer], isIndependent: true)
        }
    }

    var fileSystemNotes: [String] { smallDirectoryNotes + inodeNotes }

    /// A data directory that stores shards has the issues of a holder instead.
    private var spools: [(peer: PeerID, disk: DiskStatus)] {
        disks.filter { peer, _ in record(peer).map { !$0.storesShards || isRetired($0) } ?? false }
    }

    private var smallDirectoryNotes: [String] {
        let wanted = Spool.shardCount * min(observed.shardByteCount, 1 << 50)
        return spools.compactMap { peer, status in
            guard let free = status.spoolByteCount, free < wanted, !status.lacksSpool else {
                return nil
            }
            return "the data directory of server \(label(peer)) has only "
                + "\(ByteCountText.text(free)) for uploads, which therefore write smaller shards; "
                + "each concurrent upload should have \(ByteCountText.text(wanted)) there"
        }
    }

    private var inodeNotes: [String] {
        disks.compactMap { peer, status in
            let full = observed.holders.filter { status.freeInodeCounts?["\($0.peer)"] == 0 }
            guard !full.isEmpty else { return nil }
            return "\(subject(full, of: peer)) \(full.count == 1 ? "has" : "have") no free inodes "
                + "for new files; delete other files there, or use a file system with more inodes"
        }
    }
}
