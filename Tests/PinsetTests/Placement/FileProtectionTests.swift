import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// No file moves to a shard that survives less than its previous one.
struct FileProtectionTests {
    private let absent = [Names.peer("c")]

    /// Three servers of three disks with 4+2, and a draft with two writes.
    private func makeCluster(version: Int = 10) throws -> DatasetCluster {
        var cluster = try DatasetCluster(zones: "zzz", disks: 3, version: version)
        try cluster.addVersion("base", requesting: "4+2")
        for shard in ["old 1", "old 2"] { try cluster.write(shard, to: "draft") }
        return cluster
    }

    private func merge(
        _ writes: [DraftWrite], of cluster: inout DatasetCluster, into shard: ShardDescription,
        borrowing borrowed: [String] = []
    ) throws -> Refusal? {
        let id = Names.upload("merge \(cluster.log.nextIndex)")
        var options = TestCluster.options("")
        options.policy = writes[0].policy
        options.purpose = .compaction
        options.sources = writes.map(\.id)
        options.shardLimitByteCount = shard.fileByteCount
        try cluster.run(.openUpload(id, options))
        try cluster.run(.reserveShard(id, number: 0, byteCount: 101_000))
        try cluster.seal(shard, of: id, number: 0)
        try cluster.run(.reuseShards(id, from: 1, shards: borrowed.map(Names.cid)))
        let commit = DraftCommit(
            upload: id, run: Names.cid("run"), shardCount: 1 + borrowed.count, changeCount: 2,
            byteCount: 2)
        return cluster.log.run(.catalog(.mergeDraft(try cluster.draftID, commit))).refusal
    }

    // MARK: Merges

    /// With borrowed files, only the list of changes moves.
    @Test(arguments: [9, 10], [[], ["old 1", "old 2"]])
    func aMergeDuringAnOutageIsRefused(version: Int, borrowed: [String]) throws {
        var cluster = try makeCluster(version: version)
        try cluster.stop(absent)
        let refusal = try merge(
            cluster.writes, of: &cluster, into: DatasetCluster.shard("merged"), borrowing: borrowed)
        #expect(refusal == (version == 10 ? .weakerPlacement : nil))
    }

    @Test func theWritesOfAnOutageAreMergedWithEachOther() throws {
        var cluster = try makeCluster()
        try cluster.stop(absent)
        for shard in ["new 1", "new 2"] { try cluster.write(shard, to: "draft") }
        #expect(
            cluster.writes.map(cluster.state.mergeRestriction)
                == [.smallShards, .smallShards, .unrestricted, .unrestricted])
        let new = Array(cluster.writes.suffix(2))
        #expect(try merge(new, of: &cluster, into: DatasetCluster.shard("merged")) == nil)
    }

    @Test func aReplicatedListOfChangesSurvivesAsMuchAsFragments() throws {
        var cluster = try makeCluster()
        let limit = cluster.writes[1].shardLimitByteCount
        try cluster.stop(absent)
        let list = TestCluster.shard("list", payload: 1000, file: 1200)
        #expect(
            try merge(cluster.writes, of: &cluster, into: list, borrowing: ["old 1", "old 2"])
                == nil)
        #expect(try cluster.listedTolerance("list").hosts == 1)
        #expect(cluster.writes.map(\.shardLimitByteCount) == [limit])
    }

    @Test func replicasOnEveryServerWaitForTheEndOfTheOutage() throws {
        var cluster = try makeCluster()
        let list = TestCluster.shard("list", payload: 1000, file: 1200)
        try #require(try merge(cluster.writes, of: &cluster, into: list) == nil)
        try cluster.stop(absent)
        #expect(cluster.writes.map(cluster.state.mergeRestriction) == [.postponed])
        try cluster.start(absent)
        #expect(cluster.writes.map(cluster.state.mergeRestriction) == [.unrestricted])
    }

    @Test func aFullServerStopsNoMergeButKeepsFilesFromBeingCopied() throws {
        var cluster = try makeCluster()
        let options = try cluster.options()
        #expect(!cluster.state.weakensCopy(from: Names.cid("old 1"), writtenWith: options))
        try cluster.setFreeSpace(0, on: "c")
        #expect(cluster.state.weakensCopy(from: Names.cid("old 1"), writtenWith: options))
        #expect(cluster.writes.map(cluster.state.mergeRestriction) == [.smallShards, .smallShards])
    }

    // MARK: Copies

    @Test func aCopyFromAnOutageRanksLowerUntilRepairHasSpreadIt() throws {
        var cluster = try makeCluster()
        try cluster.stop(absent)
        try cluster.write("new", to: "draft")
        func ranks() throws -> (old: CopyRank, new: CopyRank) {
            let all = cluster.state.copyRanks(
                of: ["old 1", "new"].map(Names.cid), inLayers: cluster.writes.flatMap(\.layers))
            return (try #require(all[Names.cid("old 1")]), try #require(all[Names.cid("new")]))
        }
        #expect(try ranks().old > ranks().new)
        try cluster.start(absent)
        #expect(try ranks().old.isBest && !ranks().new.isBest)
        try cluster.converge()
        #expect(try ranks().new.isBest)
    }

    /// Its weakest shard is as weak as those of the new layout.
    @Test func aLayoutStaysForTheSakeOfItsStrongestShard() throws {
        var cluster = try DatasetCluster(zones: "zzz", disks: 3, version: 10)
        let first = try cluster.open(DatasetCluster.redundancy("4+2"))
        try cluster.fill(first, ["strong"])
        try cluster.stop(absent)
        try cluster.run(.reserveShard(first, number: 1, byteCount: 101_000))
        try cluster.seal(DatasetCluster.shard("weak"), of: first, number: 1)
        try cluster.commit(first, as: "root")
        try cluster.start(absent)
        try cluster.setFreeSpace(0, on: "c")
        try cluster.add("root", ["again"], as: "4+2")
        #expect(cluster.state.shard(Names.cid("strong")) != nil)
    }
}
