import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct StackTests {
    private var cluster = DatasetCluster(peers: "abc")
    private let first: UploadID

    init() throws { first = try cluster.add("v1", ["s", "t"]) }

    @Test mutating func aStackListsEachShardOfItsLayersOnceWithoutNewReferences() throws {
        try cluster.stack("v2", ["u", "s"], on: "v1")
        try cluster.check()
        #expect(try cluster.hasShards(["s", "t", "u"], in: "v2"))
        #expect(
            cluster.state.root(Names.cid("v2"))?.clusterDAG == Names.clusterDAG(["s", "t", "u"]))
        #expect(try cluster.record("t").uses.count == 1)
        #expect(cluster.state.pins(for: Names.cid("u")).map(\.name) == ["dataset-shard-2"])
    }

    @Test mutating func aLayerIsReleasedWithItsLastHolder() throws {
        try cluster.index(first, in: "index")
        try cluster.stack("v2", ["u"], on: "v1")
        try cluster.run(.unpin(Names.cid("v1")))
        try cluster.check()
        #expect(cluster.stores(["s", "t", "u", "index"]))
        #expect(cluster.state.layer(first)?.root == Names.cid("v1"))
        try cluster.run(.unpin(Names.cid("v2")))
        try cluster.check()
        #expect(cluster.stores([]))
    }

    @Test mutating func anUploadCommitsOnLayersWhoseVersionWasDeleted() throws {
        try cluster.stack("v2", ["u"], on: "v1")
        let id = try cluster.open(base: cluster.layout(of: "v2"), sources: [])
        for root in ["v1", "v2"] { try cluster.run(.unpin(Names.cid(root))) }
        try cluster.check()
        try cluster.commitStack(id, as: "v3")
        try cluster.check()
        #expect(try cluster.hasShards(["s", "t", "u"], in: "v3"))
    }

    @Test mutating func aSharedLayerHasTheStrongestPolicyOfItsHolders() throws {
        try cluster.stack("v2", ["u"], on: "v1")
        try cluster.convert("v2", to: "3")
        try cluster.converge()
        #expect(try cluster.holders("s").count == 3)
        try cluster.run(.unpin(Names.cid("v2")))
        try cluster.converge()
        #expect(try cluster.holders("s").count == 1)
    }

    @Test mutating func aCommitCompletesTheUploadsThatItAbsorbs() throws {
        let payload = try cluster.payload(["p"])
        let id = try cluster.open(base: first, sources: [payload.upload])
        try cluster.fill(id, ["u"])
        try cluster.commitStack(id, as: "v2", absorbing: [payload])
        try cluster.check()
        #expect(try cluster.hasShards(["s", "t", "p", "u"], in: "v2"))
        #expect(cluster.state.upload(payload.upload)?.result == cluster.state.upload(id)?.result)
    }

    @Test mutating func returningToAnIntactVersionKeepsItsLayout() throws {
        try cluster.stack("v2", ["u"], on: "v1")
        try cluster.stack("v1", ["again"], on: "v2")
        try cluster.check()
        #expect(try cluster.layout(of: "v1") == first)
        #expect(cluster.stores(["s", "t", "u"]))
    }

    @Test mutating func anUploadThatWasOpenDuringAMergeCommitsWithTheMergedLayer() throws {
        let layers = [
            try cluster.stack("v2", ["u"], on: "v1"), try cluster.stack("v3", ["v"], on: "v2"),
        ]
        let id = try cluster.open(base: cluster.layout(of: "v3"), sources: [])
        try cluster.replace(layers)
        try cluster.check()
        try cluster.fill(id, ["w"])
        try cluster.commitStack(id, as: "v4")
        try cluster.check()
        #expect(cluster.state.layers(of: try cluster.layout(of: "v4")).count == 3)
        #expect(cluster.state.layers(of: try cluster.layout(of: "v2")) == [first, layers[0]])
        #expect(try cluster.hasShards(["s", "t", "u", "v", "w"], in: "v4"))
    }

    @Test mutating func aMergeCannotDropAShard() throws {
        let layer = try cluster.stack("v2", ["u"], on: "v1")
        #expect(throws: Refusal.badArgument("a merge has exactly the shards of its layers")) {
            try cluster.replace([first, layer], retiring: [Names.cid("t")])
        }
    }

    @Test mutating func aShardIsNotRetiredWhileAnUnexaminedVersionHasIt() throws {
        try cluster.stack("v2", ["u"], on: "v1")
        try cluster.run(.unpin(Names.cid("v1")))
        let examined = try cluster.layout(of: "v2")
        try cluster.stack("v3", ["v"], on: "v2")
        #expect(throws: Refusal.compactionOutdated) {
            try cluster.replace([first], in: [examined], retiring: [Names.cid("t")])
        }
    }

    @Test mutating func aCompactedStackCannotBeOpenedAsItWasBefore() throws {
        try cluster.stack("v2", ["u"], on: "v1")
        try cluster.run(.unpin(Names.cid("v1")))
        let stale = try cluster.layout(of: "v2")
        try cluster.replace([first], in: [stale], retiring: [Names.cid("t")])
        try cluster.check()
        #expect(cluster.stores(["s", "u"]))
        #expect(throws: Refusal.baseUnavailable(stale)) { try cluster.open(base: stale) }
    }

    @Test mutating func compactingAFlatLayoutAlsoChangesTheStacksOnIt() throws {
        try cluster.stack("v2", ["u"], on: "v1")
        let item = try cluster.rewrite(first, into: ["dense"], reusing: ["s"])
        try cluster.run(.switchLayouts([item], retiring: [Names.cid("t")]))
        try cluster.check()
        #expect(try cluster.hasShards(["dense", "s", "u"], in: "v2"))
        #expect(cluster.stores(["dense", "s", "u"]))
    }

    @Test mutating func aLostShardMakesEveryStackOnItsLayerUnavailable() throws {
        try cluster.stack("v2", ["u"], on: "v1")
        try cluster.corrupt(cluster.record("t"))
        #expect(cluster.state.survey(offline: []).unhealthy.count == 2)
        #expect(
            cluster.state.unusableShards(ofLayout: try cluster.layout(of: "v2")) == [Names.cid("t")]
        )
        #expect(cluster.state.layersWithUnreadableShards == [first])
    }

    @Test mutating func anOwnerPaysOnceForALayerAndItsIndex() throws {
        try cluster.index(first, in: "index")
        let before = cluster.state.charge(ofOwner: "alice")
        try cluster.stack("v2", [], on: "v1")
        try cluster.run(.unpin(Names.cid("v1")))
        #expect(cluster.state.charge(ofOwner: "alice") == before)
    }

    @Test mutating func aShardThatAnEditTakesFromItsPayloadCountsOnce() throws {
        let payload = try cluster.payload(["p"])
        let before = cluster.state.charge(ofOwner: "alice").blockByteCount
        let id = try cluster.open(sources: [payload.upload])
        try cluster.fill(id, [], reusing: ["p"])
        #expect(cluster.state.charge(ofOwner: "alice").blockByteCount == before)
    }

    @Test mutating func theClusterDAGOfAStackSpansSeveralLeaves() throws {
        let names = (0...ListNode.maximumLinks).map { "shard \($0)" }
        let id = try cluster.open()
        for (number, name) in names.enumerated() {
            let shard = DatasetCluster.shard(name)
            cluster.log.run(.reserveShard(id, number: number, byteCount: shard.fileByteCount))
            let peers = cluster.state.reservation(id, number: number)?.peers ?? []
            cluster.log.run(
                .sealShard(
                    id, number: number, shard, receipts: cluster.log.receipts(peers, of: shard)))
        }
        try cluster.commit(id, as: "large")
        try cluster.stack("v2", ["u"], on: "large")
        try cluster.stack("v3", ["v"], on: "v2")
        let dag = Names.clusterDAG(names + ["u", "v"])
        #expect(cluster.state.root(Names.cid("v3"))?.clusterDAG == dag)
        let last = try #require(cluster.state.links(ofClusterNode: dag)?.last)
        #expect(
            cluster.state.links(ofClusterNode: last)
                == (names.suffix(1) + ["u", "v"]).map(Names.cid))

        let layers = cluster.state.layers(of: try cluster.layout(of: "v3"))
        let first = cluster.state.links(ofClusterNode: dag)?.first
        #expect(cluster.state.knownPrefix(of: layers).fullLeaves == [try #require(first)])
    }
}
