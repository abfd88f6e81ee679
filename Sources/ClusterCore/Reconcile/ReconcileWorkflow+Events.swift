import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

extension ReconcileWorkflow {
    /// What this process is doing. It must not be older than the state that it is passed with.
    package struct Activity: Sendable {
        let liveUploads: Set<UploadID>
        let receivedUploads: Set<UploadID>
        let rootsBeingRead: Set<CID>

        /// - Parameters:
        ///   - liveUploads: Uploads that this process coordinates.
        ///   - receivedUploads: Uploads with `received/` markers and no transfer in progress.
        package init(
            liveUploads: Set<UploadID>, receivedUploads: Set<UploadID> = [],
            rootsBeingRead: Set<CID> = []
        ) {
            self.liveUploads = liveUploads
            self.receivedUploads = receivedUploads
            self.rootsBeingRead = rootsBeingRead
        }
    }

    package enum Event: Sendable {
        /// The files on disk at startup. Send it after a first `check` has aborted the uploads of
        /// the previous process, whose commands could otherwise still reach the log.
        /// A new state has never been compared with this disk, and may be older than its files.
        case started(
            files: [ShardCopyID], claimed: Set<ShardCopyID>, time: LogTime, isStateNew: Bool = false
        )
        /// The state changed; `nil` if it is unknown where. A `check` must follow.
        case changed(ChangeSet?)
        /// Requests the pending work, once the actions of the previous `check` are complete.
        case check(Activity)
        /// A read has ended, or the delay after a failure has elapsed. A `check` must follow.
        case retry
        /// Retries, and examines the next slice of all holdings. A `check` must follow.
        case audit
        /// A file has no claim left. `others` are the shard's other unclaimed files. The claim
        /// numbers must be read before the state. A `check` must follow if `backlog` is positive.
        case released(ShardCopyID, lastClaim: UInt64, others: [ShardCopyID: UInt64])
        /// Repair has given a kept file another generation.
        case renamed(ShardCopyID, to: ShardCopyID)
        /// The files of a drop are deleted and closed.
        case dropped(DroppedShard)
        case confirmed(DroppedShard)
        /// The action failed, or a `drop` has to wait for a claim, a read or a record.
        case postponed(Action)
    }

    /// Actions run in order. After startup, a failed action does not stop the following ones.
    package enum Action: Equatable, Sendable {
        /// Appends a command, retrying until it has an outcome.
        case propose(Command)
        /// Prevents receipts for a file until the scrubber has read it.
        case suspect(ShardCopyID)
        /// Gives a file the generation of a listed replica that is missing.
        case rename(ShardCopyID, generation: Int)
        /// Logs that an unlisted file stays because its blocks may be needed.
        case reportKept(ShardCopyID)
        /// Deletes a surplus file of a previous process, unless it is claimed.
        case removeUnknown(ShardCopyID)
        /// Moves files that the state does not account for out of the store.
        case setAside([ShardCopyID])
        /// Deletes a file, unless it has been claimed since `lastClaim`.
        case remove(ShardCopyID, lastClaim: UInt64)
        /// Answered by `released`, unless the file is claimed.
        case reassess(ShardCopyID)
        /// Removes the staging files and markers of an ended upload, then releases its claims.
        case releaseUpload(UploadID)
        /// Makes the blocks of these files findable.
        case publish([ShardCopyID])
        /// Publishes every file that `isPublishable`.
        case publishAll
        /// Deletes these root records, where present, after saving those that replace them.
        case removeRecords([UploadID])
        /// Removes every root record that `isRecordUnused`.
        case removeUnusedRecords
        /// Answered by `dropped` or `postponed`.
        case drop(DroppedShard, ignoringReadsOf: Set<CID>)
        /// Makes the deletion durable and proposes `confirmDropped`. Answered by `confirmed`, even
        /// after a refusal.
        case confirm(DroppedShard)
    }
}

extension ReconcileWorkflow.Action {
    /// Set if the action deletes shard files, which needs a durable state.
    var permit: DeletionPermit? {
        switch self {
        case .remove(let copy, let lastClaim): DeletionPermit(.unlisted(copy, lastClaim: lastClaim))
        case .removeUnknown(let copy): DeletionPermit(.unknown(copy))
        case .drop(let drop, let roots):
            DeletionPermit(
                .dropped(drop.shard, generation: drop.generation, ignoringReadsOf: roots))
        default: nil
        }
    }
}

extension Sequence<ShardCopyID> {
    /// Ordered by shard, then by generation.
    var inFileOrder: [ShardCopyID] {
        sorted { ($0.shard, $0.generation) < ($1.shard, $1.generation) }
    }
}
