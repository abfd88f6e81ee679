import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// Adding a pinned root again never trades intact data for data that has not been read.
struct ReAddTests {
    private let root = Names.cid("r")

    /// A CAR with unreachable blocks, and an open upload that reuses its shard.
    private func reusingACAR(version: Int) throws -> (DatasetCluster, UploadID, UploadID) {
        var cluster = try DatasetCluster(hosts: "xyz", version: version)
        let archive = try cluster.open()
        try cluster.fill(archive, ["s"])
        try cluster.commit(archive, as: "r", hasExtraBlocks: true)
        let again = try cluster.open(base: archive)
        try cluster.fill(again, [], reusing: ["s"])
        return (cluster, archive, again)
    }

    @Test func theLayoutThatListsUnreachableBlocksStays() throws {
        var (cluster, archive, again) = try reusingACAR(version: ClusterVersion.newest)
        try cluster.commit(again, as: "r", live: 8)
        try cluster.check()
        #expect(try cluster.log.record().uploads == [archive])
        #expect(cluster.state.layoutsWithDeadBlocks.isEmpty)
    }

    @Test(arguments: [true, false])
    func twoCARsWithinTheSameShardsBothStayUnlessTheirIndexesAreEqual(isEqual: Bool) throws {
        var cluster = try DatasetCluster(hosts: "xyz")
        let base = try cluster.add("base", ["s"])
        for index in ["i", isEqual ? "i" : "j"] {
            let id = try cluster.open(base: base)
            try cluster.fill(id, [], reusing: ["s"])
            try cluster.index(id, in: index)
            try cluster.commit(id, as: "r", live: 8, hasExtraBlocks: true)
        }
        try cluster.check()
        #expect(try cluster.log.record().uploads.count == (isEqual ? 1 : 2))
    }

    @Test func newReplicasReplaceUnreadOnes() throws {
        var cluster = try DatasetCluster(hosts: "wxyz")
        try cluster.add("ballast", ["b"], as: "2", on: "cd")
        try cluster.add("r", ["s"], as: "2", on: "ab")
        try cluster.add("more", ["t", "u"], as: "2", on: "ab")
        try cluster.add("r", ["s"], as: "2", on: "")
        try cluster.converge()
        #expect(try cluster.holderNames("s") == "cd")
    }

    @Test func newFragmentsReplaceUnreadOnes() throws {
        var cluster = try DatasetCluster(hosts: "uvwxyz")
        try cluster.add("r", ["s"], as: "2+1", on: "abc")
        try cluster.add("r", ["s"], as: "2+1", on: "")
        try cluster.converge()
        #expect(try cluster.holderNames("s") == "def")
    }

    private func rollingBack() throws -> (DatasetCluster, original: UploadID, rollback: UploadID) {
        var cluster = try DatasetCluster(hosts: "xyz")
        let original = try cluster.add("r", ["s"])
        let base = try cluster.add("later", ["t"])
        let rollback = try cluster.add("r", [], base: base, reusing: ["t"], live: 8)
        return (cluster, original, rollback)
    }

    @Test func reusedShardsAreReadBeforeThePreviousOnesAreReleased() throws {
        var (cluster, original, rollback) = try rollingBack()
        try cluster.run(.releaseReplacedLayouts(root))
        try cluster.run(.confirmLayout(root, layout: original))
        #expect(try cluster.log.record().uploads == [rollback, original])
        #expect(
            cluster.state.unverifiedLayouts
                == [UnverifiedLayout(root: root, layout: rollback, shards: [Names.cid("t")])])
        try cluster.run(.confirmLayout(root, layout: rollback))
        try cluster.check()
        #expect(cluster.state.shard(Names.cid("s")) == nil)
    }

    @Test func aRootReturnsToItsPreviousShardsIfTheReusedOnesAreCorrupt() throws {
        var (cluster, original, _) = try rollingBack()
        try cluster.corrupt(cluster.record("t"))
        #expect(cluster.state.rootsWithReplacedLayouts == [root])
        try cluster.run(.releaseReplacedLayouts(root))
        try cluster.check()
        #expect(try cluster.log.record().upload == original)
        #expect(cluster.health("r") == .healthy)
    }

    @Test(arguments: [false, true])
    func losingTheOnlyReplicaOfANewLayoutLosesNoRoot(hasExtraBlocks: Bool) throws {
        var cluster = try DatasetCluster(hosts: "wxyz")
        let original = try cluster.open(DatasetCluster.redundancy("3"))
        try cluster.fill(original, ["s"])
        try cluster.commit(original, as: "r", hasExtraBlocks: hasExtraBlocks)
        let again = try cluster.open()
        try cluster.fill(again, ["t", "u"])
        var commit = try cluster.makeCommit(again, as: "r")
        commit.intent?.setsReplicationMin = false
        commit.intent?.setsReplicationMax = false
        try cluster.run(.commitUpload(again, commit))
        let victim = try cluster.holders("t")[0]
        #expect(cluster.state.roots(lostWithout: [victim]).isEmpty)
        try cluster.stop([victim])
        for root in cluster.state.rootsWithReplacedLayouts {
            try cluster.run(.releaseReplacedLayouts(root))
        }
        try cluster.converge()
        #expect(cluster.health("r") == .healthy)
    }
}
