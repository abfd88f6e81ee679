import Multiformats
import ShardPlanner

/// Identifies a draft across renames and transfers of its dataset.
package struct DraftID: Hashable, Comparable, Sendable {
    package let dataset: DatasetID
    package let name: String

    package init(dataset: DatasetID, name: String) {
        self.dataset = dataset
        self.name = name
    }

    /// The draft that a dataset's own bucket writes to.
    package static let objects = "s3"

    /// An internal draft is never committed or listed, and is deleted with its dataset.
    package var isInternal: Bool { name.hasPrefix(".") }
    /// A table is an internal draft that describes the versions of its dataset.
    package var isTable: Bool { name.hasPrefix(".table") }

    package static func < (left: Self, right: Self) -> Bool {
        (left.dataset, left.name) < (right.dataset, right.name)
    }
}

/// Durable changes over the newest version of a dataset (RFC 0025).
package struct Draft: Equatable, Sendable {
    /// A commit that has left later writes in the draft.
    package struct PartialCommit: Equatable, Sendable {
        package var root: CID
        package var time: LogTime
    }

    /// The most writes that wait for a merge.
    package static let writeLimit = 1024

    package var id: DraftID
    package var createdAt: LogTime
    /// The time of the last write.
    package var updatedAt: LogTime
    /// See `ClaimRequest`.
    package var cidOptions: String?
    /// Oldest first, and never empty. For one path, the later write wins.
    package var writes: [DraftWrite]
    /// Set by its first write. A token that may write to such a draft may discard it, and it expires when
    /// it is idle (RFC 0051).
    package var isTemporary = false
    /// The remaining writes do not conflict with what it has committed. Needs cluster version 10.
    package var lastCommit: PartialCommit?

    package var isInternal: Bool { id.isInternal }

    /// Distinguishes the drafts that have had one name. It changes with each commit or discard.
    package var identity: Int { writes.first?.firstSequence ?? 0 }

    /// Draft names have the syntax of tags.
    package static func isValidName(_ name: String) -> Bool { VersionTag.isValid(name) }
}

/// A sorted run of changes, and the layers that have all blocks below it.
package struct DraftWrite: Equatable, Sendable {
    /// A stack ID.
    package var id: UploadID
    package var run: CID
    package var layers: [UploadID]
    /// The log indexes of the first and the last write that were merged into this one, or its own.
    package var firstSequence: Int
    package var sequence: Int
    package var changeCount: Int
    /// The size of the files, for display.
    package var byteCount: Int
    package var policy: AllocationPolicy
    package var shardLimitByteCount: Int?
    /// See `ClaimRequest`.
    package var deferred: DatasetPolicy?
}

/// What a writer has checked its changes against.
package struct DraftPosition: Hashable, Sendable {
    /// The number of the newest version, or 0.
    package var version: Int
    /// The sequence of the draft's last write, or 0.
    package var sequence: Int

    package init(version: Int, sequence: Int) {
        self.version = version
        self.sequence = sequence
    }
}

/// A request with an idempotency key whose blocks are in the upload of its batch or edit. The
/// state remembers it as a committed upload without shards (RFC 0031).
package struct KeyedRequest: Equatable, Sendable {
    /// The first cluster version with such requests, and with edits that use a spare upload.
    package static let requiredVersion = 10

    /// Derived from the key.
    package var upload: UploadID
    /// Of the request's content.
    package var root: CID

    package init(upload: UploadID, root: CID) {
        self.upload = upload
        self.root = root
    }
}

/// Turns a sealed upload into a write.
package struct DraftCommit: Equatable, Sendable {
    package var upload: UploadID
    /// Also the root in the header of the upload's index.
    package var run: CID
    package var shardCount: Int
    package var changeCount: Int
    package var byteCount: Int
    package var absorbed: [SealedUpload]
    /// Before cluster version 4, options that the request specified become the dataset's.
    package var intent: AddIntent?
    /// The write is refused if it would create the draft.
    package var extendsDraft = false
    /// The write is refused if one of their IDs is taken.
    package var keyed: [KeyedRequest] = []

    package init(
        upload: UploadID, run: CID, shardCount: Int, changeCount: Int, byteCount: Int,
        absorbed: [SealedUpload] = [], intent: AddIntent? = nil
    ) {
        self.upload = upload
        self.run = run
        self.shardCount = shardCount
        self.changeCount = changeCount
        self.byteCount = byteCount
        self.absorbed = absorbed
        self.intent = intent
    }

    var sealedUploads: [SealedUpload] {
        absorbed + [SealedUpload(upload: upload, root: run, shardCount: shardCount)]
    }
}
