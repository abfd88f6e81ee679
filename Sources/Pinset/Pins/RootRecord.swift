import Multiformats
import ShardPlanner

/// A visible root. Its shards are the entries of the upload that committed it.
///
/// From cluster version 3 on, its options are derived from its claims: the name, owner and metadata
/// of `Claim.displayed`, the latest expiry and the strongest redundancy.
package struct RootRecord: Equatable, Sendable {
    package var root: CID
    package var options: UploadOptions
    package var clusterDAG: CID
    package var upload: UploadID
    package var shardCount: Int
    package var blockCount: Int
    /// Sum of its shards' block sizes.
    package var payloadByteCount: Int
    /// Bytes of file content below the root, as the coordinator counted them.
    package var contentByteCount: Int
    package var pinnedAt: LogTime

    // The remaining fields keep their defaults until cluster version 2.

    /// The latest add by the owner or an admin.
    package var addedIndex: LogIndex?
    /// Another owner relies on the root, or a version of it is tagged.
    package var isShared = false
    /// The root has been added under more than one name.
    package var hasOtherNames = false
    /// See `ShardLayout`.
    var hasOnlyReachableBlocks = false
    var chargedToken: String?
    /// Layouts of other uploads of this root that hold additional blocks or replicas.
    package var retained: [ShardLayout] = []
    /// See `ShardLayout`.
    package var liveByteCount: Int?
    /// The number of files, if the coordinator counted them.
    package var fileCount: Int?

    /// Both are set from cluster version 3 on.
    var summary: ClaimSummary?
    var layoutClaims: LayoutClaims?
    /// See `ShardLayout`.
    package var layers: [UploadID] = []
    package var lineage: DatasetID?

    var claimPolicies: [AllocationPolicy] { summary?.policies ?? [] }

    /// The owners of all live claims.
    package var owners: [String] { summary?.owners ?? owner.map { [$0] } ?? [] }

    package var owner: String? { options.owner }
}

/// A root that was removed and can be brought back.
package struct RemovedRoot: Equatable, Sendable {
    package var record: RootRecord
    /// When its shards go.
    package var end: LogTime
}

/// What makes an upload's root visible.
package struct UploadCommit: Equatable, Sendable {
    package var root: CID
    /// The list node over the shards' CIDs; `apply` computes it again.
    package var clusterDAG: CID
    /// Shards 0 to one below this are the content; later reservations are given back.
    package var shardCount: Int
    /// Bytes of file content, for display.
    package var contentByteCount: Int
    /// `nil` before cluster version 2.
    package var intent: AddIntent?
    /// The bytes of the root's distinct blocks, for an upload that reuses shards.
    package var liveByteCount: Int?
    /// The number of files, for display; `nil` before cluster version 2.
    package var fileCount: Int?
    /// The cluster DAG and the shard count above describe only the upload's own shards.
    package var composition: Composition?
    /// `nil` before cluster version 4.
    package var attributes: AttributeChange?
    /// The ID of a `KeyedRequest` that gets the result of this commit.
    package var keyedUpload: UploadID?

    package init(root: CID, clusterDAG: CID, shardCount: Int, contentByteCount: Int) {
        self.root = root
        self.clusterDAG = clusterDAG
        self.shardCount = shardCount
        self.contentByteCount = contentByteCount
    }
}
