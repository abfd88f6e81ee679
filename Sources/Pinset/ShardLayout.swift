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

    /// Whether both layouts are known to hold the same blocks.
    func hasSameBlocks(as other: ShardLayout) -> Bool {
        if clusterDAG == other.clusterDAG { return true }
        // Both hold the DAG. If one holds nothing else, equal totals leave no space for extra blocks.
        return (hasOnlyReachableBlocks || other.hasOnlyReachableBlocks)
            && blockCount == other.blockCount && payloadByteCount == other.payloadByteCount
    }
}

extension RootRecord {
    /// The layout that the cluster DAG, shard listings and receipts describe.
    package var layout: ShardLayout {
        get {
            ShardLayout(
                upload: upload, clusterDAG: clusterDAG, shardCount: shardCount,
                blockCount: blockCount, payloadByteCount: payloadByteCount,
                hasOnlyReachableBlocks: hasOnlyReachableBlocks, chargedToken: chargedToken)
        }
        set {
            upload = newValue.upload
            clusterDAG = newValue.clusterDAG
            shardCount = newValue.shardCount
            blockCount = newValue.blockCount
            payloadByteCount = newValue.payloadByteCount
            hasOnlyReachableBlocks = newValue.hasOnlyReachableBlocks
            chargedToken = newValue.chargedToken
        }
    }

    /// The uploads of the current layout and of all retained ones.
    package var uploads: [UploadID] { [upload] + retained.map(\.upload) }

    /// The layouts that stay until the pin is removed, the current one first.
    var permanentLayouts: [ShardLayout] {
        [layout] + retained.filter { !$0.hasOnlyReachableBlocks }
    }
}
