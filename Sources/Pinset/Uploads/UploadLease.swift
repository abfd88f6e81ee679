import Multiformats
import ShardPlanner

/// What lets a resumable upload outlive its coordinator (RFC 0040). Needs cluster version 6.
package struct UploadLease: Equatable, Sendable {
    /// Marks an upload that keeps its sealed shards, but accepts no more commands.
    package struct Fence: Equatable, Sendable {
        package var reason: String
        package var at: LogTime
        /// The open upload that continues it. Both end together.
        package var successor: UploadID?
    }

    /// How long the upload waits without a coordinator.
    package var seconds: Int
    /// The number of its first reused shard. The shards before it hold only the client's data.
    var firstReusedNumber: Int?
    package var fence: Fence?
    /// The leader of its group of streams, which may be the upload itself. Needs cluster version 7.
    var group: UploadID?
    /// Set for a stream whose shards may hold more than leaves. Needs cluster version 9.
    var hasNodes = false
}

/// Commands on resumable uploads. They need cluster version 6.
package enum LeaseCommand: Equatable, Sendable {
    /// Opens a resumable upload. If the options have a source, it fences and continues that upload.
    case open(UploadID, UploadOptions, leaseSeconds: Int)
    /// Opens a stream, which stores blocks for the successor of its leader. Needs cluster version 7.
    case join(UploadID, UploadOptions, leader: UploadID)
    /// Gives a lease to an upload that was opened before cluster version 6.
    case grant(UploadID, leaseSeconds: Int)
    /// Frees the space of the unsealed shards. The coordinator reallocates them when it returns.
    case releaseReservations(UploadID)
    /// Records that the coordinator can never finish the upload.
    case fence(UploadID, reason: String)
    /// Aborts an upload, fenced or not. With `waitingSince`, only if it has waited since that time.
    case discard(UploadID, reason: String, waitingSince: LogTime?)
    /// Fences an upload and its streams, and takes shards from what a successor would inherit. Needs
    /// cluster version 8.
    case releaseShards(UploadID, [CID])
    /// Precedes the first block of a stream that is not a leaf. Needs cluster version 9.
    case noteNodes(UploadID)
}

extension UploadRecord {
    package var isFenced: Bool { isOpen && lease?.fence != nil }

    /// Whether its coordinator can still change it.
    package var isWritable: Bool { isOpen && lease?.fence == nil }

    /// The phase as its coordinator sees it: a fenced upload has been aborted.
    package var coordinatorPhase: Phase {
        guard isOpen, let fence = lease?.fence else { return phase }
        return .aborted(reason: fence.reason, at: fence.at)
    }

    /// The open upload that has taken over its sealed shards.
    package var successor: UploadID? { isOpen ? lease?.fence?.successor : nil }

    /// For a stream, the upload that it has joined. The stream shares its lease, and ends with it.
    package var leader: UploadID? { lease?.group.flatMap { $0 == id ? nil : $0 } }

    /// Whether it is a stream whose dag-pb blocks are all leaves.
    package var storesOnlyLeaves: Bool { leader != nil && lease?.hasNodes == false }

    /// The fenced uploads that it continues, oldest first.
    package var predecessors: [UploadID] { lease == nil ? [] : options.sources }

    /// The command that ends the coordinator's part in this upload, and keeps what another peer can use.
    package func abandonment(reason: String) -> Command {
        lease == nil ? .abortUpload(id, reason: reason) : .lease(.fence(id, reason: reason))
    }
}
