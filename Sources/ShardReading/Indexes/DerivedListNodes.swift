import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner

/// Computes the list nodes that no block catalogue has: those of cluster DAGs and of coded shards.
final class DerivedListNodes: Sendable {
    /// The shard of each list leaf seen recently. Clients learn of a leaf from the shard's top node.
    private let shardOfLeaf = SharedCache<CID, CID>(capacity: 16_384)

    func clusterNode(_ cid: CID, in driver: any ReplicatedState) async throws -> ByteBuffer? {
        guard cid.codec == .dagCBOR,
            let links = try await driver.read({ $0.links(ofClusterNode: cid) })
        else { return nil }
        return try ListNode.blocks(for: links).last.map { ByteBuffer(bytes: $0.bytes) }
    }

    func codedShardNode(_ cid: CID, from shards: ShardReader) async throws -> ByteBuffer? {
        guard cid.codec == .dagCBOR else { return nil }
        let shard = shardOfLeaf[cid] ?? cid
        let isCoded = try await shards.environment.driver.read {
            $0.shard(shard)?.codings.isEmpty == false && $0.isNeededByRoot(shard)
        }
        guard isCoded else { return nil }
        let list = ListNodeBuilder()
        var found: ByteBuffer?
        func take(_ node: ListNodeBlock) {
            if node.cid == cid { found = ByteBuffer(bytes: node.bytes) }
            if node.cid != shard { shardOfLeaf.insert(shard, for: node.cid) }
        }
        try await shards.scan(shard) { blocks in
            for block in blocks {
                if let leaf = try list.append(block.location.cid) { take(leaf) }
            }
        }
        list.finish().blocks.forEach(take)
        return found
    }
}
