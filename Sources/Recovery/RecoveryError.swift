import Multiformats
import Pinset
import ShardPlanner

/// Why a recovery does not begin.
package enum RecoveryError: Error, CustomStringConvertible {
    case emptyState(path: String)
    case emptyBackup(path: String)
    case notAMember(PeerID, backup: String)
    case newerState(path: String, index: LogIndex, backupIndex: LogIndex)
    case otherCluster(String)
    case repeatedSurvey(String)
    case nothingFound
    case stillRunning(PeerID)
    case collectedShards(String)
    case noSpace(String, free: Int, needed: Int)

    package var description: String {
        switch self {
        case .emptyState(let path):
            """
            the state in \(path) is missing or empty, so the recovered cluster would have no pins; \
            recover on a server that has a state, or use --from-disks, with --from-backup BACKUP if \
            you have one
            """
        case .emptyBackup(let path):
            "\(path) contains no state; use a directory created by `ingestd backup` on a member"
        case .notAMember(let peer, let backup):
            """
            the state in \(backup) does not list this server (\(peer)); recover on a server that was a \
            member of that cluster when the backup was taken
            """
        case .newerState(let path, let index, let backupIndex):
            """
            the state in \(path) is newer than the backup (log index \(index), not \(backupIndex)); \
            use --from-state, or discard it with `ingestd state cleanup`
            """
        case .otherCluster(let path):
            "\(path) is from another cluster; check the path and the cluster secret"
        case .repeatedSurvey(let path):
            "\(path) describes this server, or one that another survey describes; pass one survey for each other server"
        case .nothingFound:
            "the disks have no records, so the recovered cluster would be empty; check that they are "
                + "mounted and listed in storage.disks"
        case .stillRunning(let peer): "server \(peer) is still running; stop all servers first"
        case .collectedShards(let path):
            "\(path) has shard files, which only a daemon without disks can take over; collect them "
                + "in a new data directory"
        case .noSpace(let directory, let free, let needed):
            "\(directory) has \(ByteCountText.text(free)) of free space, and a recovery needs at "
                + "least \(ByteCountText.text(needed)); free "
                + "some space, for example in former-state-N, and retry. Nothing was changed"
        }
    }
}
