import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct IndexRecordTests {
    @Test func anIndexIsHiddenReplacedAndReleasedWithItsLayout() throws {
        var cluster = DatasetCluster(peers: "abc")
        try cluster.add("small", ["u"])
        let layout = try cluster.add("r", ["s", "t"])
        #expect(cluster.state.layoutsNeedingIndex(limit: 10).map(\.layout) == [layout])
        let first = try cluster.index(layout, in: "first")
        #expect(cluster.state.unindexedLayoutCount == 0 && cluster.state.shardCount == 3)
        #expect(cluster.state.kind(ofShard: Names.cid("first")) == .index)
        let second = try cluster.index(layout, in: "second")
        try cluster.run(.discardIndex(layout: layout, index: first))
        #expect(cluster.state.index(ofLayout: layout)?.upload == second)
        var lines: [[UInt8]] = []
        StateSnapshot.write(cluster.state) { lines.append($0) }
        #expect(try StateSnapshot.read(lines).indexes == cluster.state.indexes)
        try cluster.run(.unpin(Names.cid("r")))
        try cluster.check()
        #expect(cluster.state.shards.keys == [Names.cid("u")])
    }

    @Test func aCorruptIndexIsListedAndHealedByTheSameFile() throws {
        var cluster = DatasetCluster(peers: "a")
        let layout = try cluster.add("r", ["s", "t"])
        try cluster.index(layout, in: "index")
        try cluster.corrupt(cluster.record("index"))
        #expect(cluster.state.health(ofRoot: Names.cid("r")) == .healthy)
        #expect(cluster.state.layoutsNeedingIndex(limit: 10).map(\.layout) == [layout])
        try cluster.index(layout, in: "index")
        #expect(cluster.state.layoutsNeedingIndex(limit: 10).isEmpty)
    }

    @Test func anIndexFollowsTheClusterSizeAndThePolicy() throws {
        var cluster = DatasetCluster(peers: "a")
        let layout = try cluster.add("r", ["s", "t"])
        try cluster.index(layout, in: "index")
        cluster.log.join(["b", "c", "d", "e"], capacity: 1 << 30)
        try cluster.converge()
        #expect(try cluster.holders("index").count == 3)
        try cluster.convert("r", to: "2+3")
        try cluster.converge()
        #expect(try cluster.record("index").copies.count == 4)
    }
}
