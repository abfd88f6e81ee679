import Multiformats

/// Why shards are not compacted.
package enum CompactionError: Error, Equatable, CustomStringConvertible {
    case inconsistentIndex(CID)
    case outdated
    case alreadyRunning
    case readOnly
    case recoveryPending
    case noRoomToDecompress(shardCount: Int)

    package var description: String {
        switch self {
        case .inconsistentIndex(let root):
            "the index of \(root) does not match its shards, so they were left unchanged; add the "
                + "dataset again without a base"
        case .outdated:
            "an upload, a removal or another compaction has changed the versions meanwhile, so "
                + "their shards were left unchanged; retry"
        case .readOnly: "the cluster is read-only; run `ingest-cli read-only off` first"
        case .recoveryPending: "a recovery is pending; run `ingest-cli recovery finish` first"
        case .noRoomToDecompress(let count):
            "shards stay compressed for lack of free space or of their owner's quota: \(count); "
                + "free some space, raise the quota, or run `ingest-cli dataset set --compress`"
        case .alreadyRunning:
            "a compaction with other options is in progress on this server; retry when it completes"
        }
    }
}
