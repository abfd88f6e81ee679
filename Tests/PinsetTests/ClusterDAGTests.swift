import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct ClusterDAGTests {
    @Test(arguments: [2, ListNode.maximumLinks + 1])
    func everyNodeIsFoundWhileTheRootIsPinned(shardCount: Int) throws {
        var cluster = TestCluster(version: ClusterVersion.newest)
        let shards = (0..<shardCount).map { "shard \($0)" }
        cluster.add(TestAdd(shards: shards))
        let nodes = try ListNode.blocks(for: shards.map { Names.cid($0) })
        for node in nodes {
            let links = try #require(cluster.state.links(ofClusterNode: node.cid))
            #expect(try ListNode.root(of: links) == node.cid)
        }
        cluster.run(.unpin(Names.cid("r")))
        for node in nodes { #expect(cluster.state.links(ofClusterNode: node.cid) == nil) }
    }
}
