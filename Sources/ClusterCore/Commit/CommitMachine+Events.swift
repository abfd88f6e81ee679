import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

extension CommitMachine {
    /// The inputs that are fixed for the life of an upload.
    package struct Plan: Sendable {
        package internal(set) var upload: UploadID
        package let options: UploadOptions
        /// How the upload merges with an existing pin of its root.
        package var intent: AddIntent?
        /// The limit on the `Charge` of the upload's owner.
        package var quotaByteCount: Int?
        /// Whether another process may have to continue the upload.
        package var isResumable = false
        /// Whether the sender has declared that it can send the content again. A request of a known
        /// length that is not resumable needs no declaration.
        package var isRepeatable = false
        /// How long the upload waits for its coordinator.
        package var leaseSeconds: Int?
        /// For a stream, the upload that it joins.
        package var leader: UploadID?
        /// Saves a command for an upload that is certain to write a shard.
        package var reservesOnOpening = false
        /// The owner writes the root record of an edit, once the next edit can begin.
        package var defersRecord = false
        /// The upload is already open and registered, and gets `options` with its last shard.
        package internal(set) var isSpare = false
        /// The spare upload that the seal of its last shard opens.
        package internal(set) var successor: SpareUpload?

        package init(upload: UploadID, options: UploadOptions) {
            self.upload = upload
            self.options = options
        }
    }

    /// The result of an import.
    package struct Content: Equatable, Sendable {
        package var root: CID
        /// Bytes of file content.
        package var contentByteCount: Int
        /// Bytes of the blocks in new shards.
        package var storedByteCount: Int
        /// Bytes of the root's blocks in shards of the base.
        package var reusedByteCount = 0
        package var hasUnreachableBlocks = false
        package var fileCount: Int?
        /// Set for an edit, and for a version that shares the layers of its base.
        package var composition: Composition?
        package var attributes: AttributeChange?
        /// See `UploadCommit.keyedUpload`.
        package var keyedUpload: UploadID?

        package init(root: CID, contentByteCount: Int, storedByteCount: Int) {
            self.root = root
            self.contentByteCount = contentByteCount
            self.storedByteCount = storedByteCount
        }
    }

    /// A commit that has passed the coordinator's checks.
    package struct PreparedCommit: Equatable, Sendable {
        let root: RootCommit
        /// The steps that follow once the state has accepted it.
        let cleanUp: [CleanUp]
    }

    /// Every event except `done` is a request, which is valid only while `isBusy` is false.
    package enum Event: Equatable, Sendable {
        /// Opens a new upload. A resumed upload starts with replayed shards instead.
        case open
        /// - Parameters:
        ///   - isReplay: The journal says that the shard's first block is already written.
        ///   - blockByteCount: The size of that block.
        case beginShard(storedByteCount: Int, isReplay: Bool, blockByteCount: Int = 1 << 20)
        /// Follows a `beginShard` that was refused for lack of space. Other uploads may have taken
        /// what its reservation was sized for, so this reserves only the first block. It does nothing
        /// for a shard that cannot end early.
        case beginSmallestShard(blockByteCount: Int)
        /// The journal is replayed, and new blocks follow.
        case resume
        /// The open shard's file is about to exceed `OpenShard.writableByteCount`.
        case grow(fileByteCount: Int)
        /// Like `grow`, for a shard that can end instead. It does nothing if the shard should.
        case growIfAmple(fileByteCount: Int)
        case closeShard(CID)
        /// - Parameter completion: Is attempted in the command that seals the shard, if possible.
        ///   `isCompleted` has the result after `seal`.
        case closeLastShard(CID, completion: FinalSeal.Completion?)
        /// Like `closeLastShard`, with the commit of an edit. `seal` and `commit` must follow.
        case closeLastShardOfEdit(CID, Content)
        /// Waits until all closed shards are sealed. Precedes `reuse`, `commit` and `finish`.
        case seal
        /// Appends existing shards, and waits until they have the upload's redundancy.
        case reuse([CID])
        /// Checks the sealed and reused shards against the quota. `commit` does so too.
        case checkQuota
        case commit(Content)
        /// Like `commit`, but sets `prepared` instead of proposing the command.
        case prepareCommit(Content)
        /// Completes an upload that creates no pin, with the command that ends it, unless it
        /// `isCompleted`.
        case finish(Command)
        /// All actions of the previous step succeeded.
        case done
    }

    package enum WriterMode: Equatable, Sendable {
        case create
        /// Discards the unacknowledged file of an earlier session first.
        case replace
        /// Only counts blocks, which are already in the file or in the sealed shard.
        case replay
    }

    package enum Action: Equatable, Sendable {
        /// Keeps the reconciler from aborting the upload.
        case register
        case perform(Command)
        /// Like `perform`, but retries until the outcome is known.
        case settle(Command)
        /// Applies the log if it is reachable. A timeout is not a failure.
        case catchUp
        case synchronizeClock
        case wait(Duration)

        case startWriter(number: Int, WriterMode)
        /// Raises the local disk space held for a file that no reservation on this peer covers.
        case reserveSpool(number: Int, Spool.Request)
        /// Starts to complete and sync the open shard's file, unless it is already installed here.
        case closeFile(number: Int, shard: CID)
        /// Starts the delivery of a closed file in the background.
        case deliver(number: Int, then: FinalSeal.Sequel = FinalSeal.Sequel())
        /// Waits until a delivery has sealed its shard, and takes over its claim.
        case awaitDelivery(number: Int)
        case writeRootRecord(RootRecordFile)
        /// Records a pinned root. A failure fails the request, although the pin stays.
        case requireRecord(CID)
        case cleanUp(CleanUp)
    }

    /// Steps after the outcome is decided. A failure is logged, and background workers retry.
    package enum CleanUp: Equatable, Sendable {
        case makeReadable([ShardCopyID])
        /// Abandons the open file, cancels the deliveries and collects their claims.
        case stopWriting
        case recordAbort(reason: String)
        case releaseClaims
        /// Hands the claims to the reconciler, which releases them once the upload has ended.
        case leaveClaims
        case removeStaging
        case unregister
    }
}
