import Logging
import Pinset
import ShardStorage

extension ReconcileWorkflow.Action {
    /// Logs the actions that indicate an earlier failure.
    func log(to log: Logger) {
        switch self {
        case .rename(let copy, _):
            log.warning(
                "replica file is missing; using another generation of the same shard",
                metadata: ["shard": "\(copy.shard)", "generation": "\(copy.generation)"])
        case .reportKept(let copy):
            log.warning(
                "keeping an unlisted shard file because it may hold data that is missing or under-replicated",
                metadata: ["shard": "\(copy.shard)"])
        case .removeUnknown(let copy):
            log.notice("removing a surplus shard file", metadata: ["shard": "\(copy.shard)"])
        case .propose(.markDamaged(_, let shard, let generation)):
            log.error(
                "a replica assigned to this server is missing from disk",
                metadata: ["shard": "\(shard)", "generation": "\(generation)"])
        case .propose(.disk(.markDamaged(_, let files))):
            log.error(
                "replicas assigned to this server are missing from disk",
                metadata: ["count": "\(files.count)", "first": "\(files[0].shard)"])
        case .propose(.abortUpload(let upload, _)):
            log.notice("aborting an orphaned upload", metadata: ["upload": "\(upload)"])
        case .propose(.lease(.fence(let upload, _))):
            log.notice(
                "an upload has no journal; its sealed shards stay for its lease",
                metadata: ["upload": "\(upload)"])
        default: break
        }
    }
}
