import Multiformats
import Pinset
import ShardPlanner

/// Why `CommitMachine` cannot continue an upload.
package enum CommitError: Error, Equatable, Sendable, CustomStringConvertible {
    case aborted(UploadID)
    case notReserved(shard: Int)
    case contentChanged(shard: Int)
    /// `byteCount` is set if the size of the content was known beforehand.
    case quotaExceeded(QuotaAllowance, byteCount: Int? = nil)
    case removedDataExceeded(byteCount: Int, allowedByteCount: Int)
    case unreadable(UnreadableShard)
    case belowRedundancy(shardCount: Int)
    case expiryPassed
    /// `until` is `nil` for a permanent pin.
    case pinnedLonger(CID, until: LogTime?)
    case tooManyShards(count: Int)

    package var description: String {
        switch self {
        case .aborted(let upload): "upload \(upload) was aborted during the transfer"
        case .notReserved(let shard):
            "shard \(shard) is in the upload journal but not in the cluster state"
        case .contentChanged(let shard):
            "the resent data differs from the data sent earlier: shard \(shard) has a different CID"
        case .quotaExceeded(let allowance, let byteCount):
            "token quota of \(ByteCountText.text(allowance.quotaByteCount)) exceeded: its pins, drafts "
                + "and open uploads leave \(ByteCountText.text(allowance.byteCount)) for this request"
                + (byteCount.map { ", which has \(ByteCountText.text($0))" } ?? "")
                + "; remove data that is no longer needed (see ingest-cli uploads, draft ls and "
                + "dataset ls), or ask an admin for a larger quota"
        case .removedDataExceeded(let byteCount, let allowed):
            "the owner's removed versions and pins still hold \(ByteCountText.text(byteCount)), and its "
                + "quota allows \(ByteCountText.text(allowed)) of removed data; wait until their undo "
                + "windows end, or find the dataset with `ingest-cli du` and free them with "
                + "`ingest-cli prune NAME --now`; `ingest-cli dataset set NAME --keep-for 1h` "
                + "shortens later windows, and `ingest-cli pin rm --now --removed CID` frees a pin"
        case .unreadable(let shard) where shard.isOnlyOffline:
            "shard \(shard.number) of this upload cannot be read, because the servers that hold it are "
                + "down; start them, or repeat the upload"
        case .unreadable(let shard) where shard.temporaryDraft != nil:
            "the temporary draft '\(shard.temporaryDraft ?? "")' cannot be read, because its disks "
                + "have failed or its files are corrupt; nothing was committed, so discard it and "
                + "repeat its writes"
        case .unreadable(let shard):
            "shard \(shard.number) of this upload cannot be read, because its disks have failed or "
                + "its files are corrupt; nothing was replaced, so send the content again"
        case .belowRedundancy(let count):
            "\(count) reused shards do not have the requested redundancy yet, and repair is not "
                + "making progress; check `ingest-cli health` and retry. An add can also omit its base, "
                + "and an edit can write to a draft"
        case .expiryPassed:
            "expire-at has passed during the upload; repeat it with a later time, or with "
                + "expire-in, which counts from the end of the upload"
        case .pinnedLonger(let root, _): "\(root) is already pinned for longer"
        case .tooManyShards(let count):
            "\(count) shards do not fit in a cluster DAG; use a larger shard size"
        }
    }
}
