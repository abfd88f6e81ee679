import Multiformats
import ShardPlanner

/// The shards that one upload of a root produced. Every layout holds the root's complete DAG.
package struct ShardLayout: Equatable, Sendable {
    package var upload: UploadID
    package var clusterDAG: CID
    package var shardCount: Int
    package var blockCount: Int
    /// Sum of the block sizes.
    package var payloadByteCount: Int
    /// Whether the layout is known to hold nothing but the root's DAG, so that another can replace it.
    package var hasOnlyReachableBlocks: Bool
    /// The token whose quota the layout counts against; `nil` for the pin's owner.
    package var chargedToken: String?
    /// The bytes of the blocks that the root needs, if the layout reuses shards. Those may also hold
    /// dead blocks of other versions, which do not affect `hasOnlyReachableBlocks`.
    package var liveByteCount: Int?
    /// Replaces `chargedToken` from cluster version 3 on.
    var claims: LayoutClaims?
    /// The layers of a stack, oldest first; empty for a flat layout. A stack's `liveByteCount` is an
    /// estimate.
    package var layers: [UploadID] = []
    /// The dataset whose earlier versions the layers of a stack may hold.
    package var lineage: DatasetID?

    /// Whether the current layout can take the place of this one for every claim.
    var isDispensable: Bool {
        guard let claims else { return hasOnlyReachableBlocks }
        return claims.users.isEmpty && (hasOnlyReachableBlocks || claims.keepers.isEmpty)
    }

    /// Whether the layout is known to hold neither extra CAR blocks nor dead blocks.
    var isExact: Bool { hasOnlyReachableBlocks && liveByteCount == nil }

    /// Whether both layouts are known to hold the same blocks.
    func hasSameBlocks(as other: ShardLayout) -> Bool {
        if clusterDAG == other.clusterDAG { return true }
        // Both hold the DAG. If one holds nothing else, equal totals leave no space for extra blocks.
        return (isExact || other.isExact)
            && blockCount == other.blockCount && payloadByteCount == other.payloadByteCount
    }
}

/// The claims that depend on one layout.
struct LayoutClaims: Equatable, Sendable {
    /// The claims whose CARs brought the layout's unreachable blocks, ascending.
    var keepers: [ClaimID]
    /// The claims that use this retained layout instead of the current one, ascending. A layout that
    /// shares shards with other versions is economical only for the owner of those.
    var users: [ClaimID] = []
    /// The owners whose quotas the layout counts against, ascending.
    var owners: [String] = []
}

/// Identifies one layout of a root.
package struct RootLayout: Hashable, Sendable {
    package var root: CID
    package var layout: UploadID

    package init(root: CID, layout: UploadID) {
        self.root = root
        self.layout = layout
    }
}

extension RootRecord {
    /// The layout that the cluster DAG, shard listings and receipts describe.
    package var layout: ShardLayout {
        get {
            ShardLayout(
                upload: upload, clusterDAG: clusterDAG, shardCount: shardCount,
                blockCount: blockCount, payloadByteCount: payloadByteCount,
                hasOnlyReachableBlocks: hasOnlyReachableBlocks, chargedToken: chargedToken,
                liveByteCount: liveByteCount, claims: layoutClaims, layers: layers, lineage: lineage
            )
        }
        set {
            upload = newValue.upload
            clusterDAG = newValue.clusterDAG
            shardCount = newValue.shardCount
            blockCount = newValue.blockCount
            payloadByteCount = newValue.payloadByteCount
            hasOnlyReachableBlocks = newValue.hasOnlyReachableBlocks
            chargedToken = newValue.chargedToken
            liveByteCount = newValue.liveByteCount
            layoutClaims = newValue.claims
            layers = newValue.layers
            lineage = newValue.lineage
        }
    }

    /// The current layout, then the retained ones.
    package var layouts: [ShardLayout] { [layout] + retained }

    /// The uploads of the current layout and of all retained ones.
    package var uploads: [UploadID] { [upload] + retained.map(\.upload) }

    /// The layouts that stay until the pin is removed, the current one first.
    var permanentLayouts: [ShardLayout] {
        [layout] + retained.filter { !$0.isDispensable }
    }
}
