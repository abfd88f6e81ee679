import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct ShardReuseTests {
    @Test(arguments: [true, false])
    func aBaseOutlivesItsPinUntilTheUploadEnds(commits: Bool) throws {
        var cluster = DatasetCluster(peers: "a")
        let base = try cluster.add("v1", ["s", "t"])
        try cluster.index(base, in: "index")
        let id = try cluster.open(base: base)
        try cluster.run(.unpin(Names.cid("v1")))
        try cluster.check()
        #expect(cluster.state.index(ofLayout: base) != nil)
        #expect(throws: Refusal.baseUnavailable(base)) { try cluster.open(base: base) }
        try cluster.fill(id, ["u"], reusing: ["s"])
        try cluster.run(.reuseShards(id, from: 1, shards: [Names.cid("s")]))
        if commits {
            try cluster.commit(id, as: "v2")
        } else {
            try cluster.run(.abortUpload(id, reason: "cancelled"))
        }
        try cluster.check()
        #expect(
            Set(cluster.state.shards.keys) == (commits ? [Names.cid("s"), Names.cid("u")] : []))
    }

    @Test func anAbortedBaseKeepsItsShardsButNotItsReservations() throws {
        var cluster = DatasetCluster(peers: "a")
        let base = try cluster.open()
        try cluster.fill(base, ["s"])
        try cluster.run(.reserveShard(base, number: 1, byteCount: 100))
        let id = try cluster.open(base: base)
        try cluster.run(.abortUpload(base, reason: "cancelled"))
        try cluster.check()
        #expect(cluster.state.members[0].reservedByteCount == 0)
        try cluster.fill(id, [], reusing: ["s"])
        try cluster.commit(id, as: "r")
        #expect(cluster.state.manifests.count == 1)
    }

    @Test func lostAndForeignShardsAreNotReused() throws {
        var cluster = DatasetCluster(peers: "a")
        let base = try cluster.add("v1", ["s", "lost"])
        try cluster.add("other", ["foreign"])
        try cluster.corrupt(cluster.record("lost"))
        let state = cluster.state
        let shards = state.shards(ofUpload: base)
        #expect(shards.map { state.isReusable($0, offline: []) } == [true, false])
        let id = try cluster.open(base: base)
        for name in ["lost", "foreign"] {
            #expect(throws: Refusal.shardNotReusable(Names.cid(name))) {
                try cluster.fill(id, [], reusing: ["s", name])
            }
        }
        #expect(cluster.state.progress(of: id)?.shardCount == 0)
    }

    @Test(arguments: ["2", "2+1"])
    func reusedShardsReachTheNewRedundancyBeforeTheCommit(redundancy: String) throws {
        var cluster = DatasetCluster(peers: "abc")
        let base = try cluster.add("v1", ["s"])
        let id = try cluster.open(DatasetCluster.redundancy(redundancy), base: base)
        try cluster.fill(id, [], reusing: ["s"])
        #expect(throws: Refusal.tooFewCopies(number: 0, found: 1, required: 2)) {
            try cluster.commit(id, as: "v2")
        }
        try cluster.converge()
        #expect(cluster.state.shardCountBelowRedundancy(of: id) == 0)
        try cluster.commit(id, as: "v2")
    }

    @Test func sizesAndQuotasCountASharedShardOnce() throws {
        var cluster = DatasetCluster(peers: "a")
        let base = try cluster.add("v1", ["s", "t"])
        let id = try cluster.add("v2", ["u"], base: base, reusing: ["s"], live: 150_000)
        let sizes = cluster.state.condition(of: try cluster.log.record("v2"), offline: [])
        #expect(sizes.referencedByteCount == 200_000 && sizes.uniqueByteCount == 100_000)
        #expect(cluster.state.charge(ofOwner: "alice", besides: id).blockByteCount == 300_000)
        try cluster.run(.removeRoot(Names.cid("v1"), until: .zero))
        #expect(cluster.state.charge(ofOwner: "alice", besides: id).blockByteCount == 200_000)
    }

    @Test func reuseDoesNotForgetThatACARHadExtraBlocks() throws {
        var cluster = DatasetCluster(peers: "a")
        let base = try cluster.open()
        try cluster.fill(base, ["s"])
        try cluster.commit(base, as: "r", hasExtraBlocks: true)
        try cluster.add("r", [], base: base, reusing: ["s"], live: 10)
        #expect(try !cluster.log.record().layout.hasOnlyReachableBlocks)
        #expect(cluster.state.layoutsWithDeadBlocks.isEmpty)
    }

    @Test func referencesBeyondTheBudgetAreReleasedByALaterCommand() throws {
        var cluster = DatasetCluster(peers: "a")
        let id = try cluster.open()
        for number in 0..<4 {
            try cluster.run(.reserveShard(id, number: number, byteCount: 101_000))
        }
        for number in 1..<4 {
            try cluster.seal(DatasetCluster.shard("s\(number)"), of: id, number: number)
        }
        cluster.log.state.releaseBudget = 2
        try cluster.log.state.abortUpload(id, reason: "cancelled")
        cluster.log.state.regroup()
        try cluster.check()
        #expect(cluster.state.shardCount == 1 && cluster.state.hasShardsToRelease)
        #expect(cluster.state.members[0].reservedByteCount == 0)
        try cluster.run(.releaseShards)
        try cluster.check()
        #expect(cluster.state.shardCount == 0 && !cluster.state.hasShardsToRelease)
    }

    @Test func compactionSwitchesPinnedAndRestorableRootsTogether() throws {
        var cluster = DatasetCluster(peers: "a")
        let first = try cluster.add("v1", ["old"])
        let second = try cluster.add("v2", ["t"], base: first, reusing: ["old"], live: 110_000)
        try cluster.run(.removeRoot(Names.cid("v1"), until: cluster.log.later))
        let one = try cluster.rewrite(first, into: ["new"], reusing: [])
        let two = try cluster.rewrite(second, into: [], reusing: ["t", "new"])
        try cluster.index(two.upload, in: "index")
        let retiring = [Names.cid("old")]
        #expect(throws: Refusal.compactionOutdated) {
            try cluster.run(.switchLayouts([two], retiring: retiring))
        }
        try cluster.run(.switchLayouts([one, two], retiring: retiring))
        try cluster.check()
        try cluster.run(.restoreRoot(Names.cid("v1")))
        #expect(try cluster.log.record("v1").clusterDAG == one.clusterDAG)
        #expect(cluster.state.shard(retiring[0]) == nil)
        #expect(
            cluster.state.layoutsWithDeadBlocks.isEmpty && cluster.state.unindexedLayoutCount == 0)
    }

    @Test(arguments: ["unpin", "update", "add"])
    func aConcurrentChangeRejectsTheSwitch(change: String) throws {
        var cluster = DatasetCluster(peers: "ab")
        let layout = try cluster.add("r", ["old"])
        let rewritten = try cluster.rewrite(layout, into: ["new"], reusing: [])
        switch change {
        case "unpin": try cluster.run(.unpin(Names.cid("r")))
        case "update": try cluster.convert("r", to: "2")
        default: _ = try cluster.open(base: layout)
        }
        #expect(throws: Refusal.compactionOutdated) {
            try cluster.run(.switchLayouts([rewritten], retiring: [Names.cid("old")]))
        }
        try cluster.check()
    }
}
