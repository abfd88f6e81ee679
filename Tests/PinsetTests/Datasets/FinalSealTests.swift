import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct FinalSealTests {
    private static let spare = SpareUpload(id: Names.upload("spare"), byteCount: 200_000)
    private static let keyed = KeyedRequest(upload: Names.upload("key"), root: Names.cid("file"))

    @Test func oneCommandSealsWritesAndOpensTheNextUpload() throws {
        var cluster = DatasetCluster(peers: "ab")
        let first = try cluster.openBatch()
        let options = try #require(cluster.state.upload(first)).options
        try cluster.run(
            cluster.finalSeal(
                "a", of: first, .init(completion: Self.write(first), successor: Self.spare)))
        try cluster.check()
        #expect(cluster.state.allOpenUploads.map { $0.options.role == .spare } == [true])
        #expect(cluster.state.openUploadCount == 0)
        #expect(cluster.state.clientUploads { $0.owner == "alice" }.isEmpty)
        let next = Self.spare.id
        try cluster.run(
            cluster.finalSeal("b", of: next, .init(options: options, completion: Self.write(next))))
        try cluster.check()
        #expect(cluster.writes.map(\.layers) == [[first], [next]])
        #expect(cluster.state.upload(next)?.options.owner == "alice")
        #expect(cluster.state.holders.allSatisfy { $0.reservedByteCount == 0 })
    }

    @Test func thePlacementOfASpareCanBeReplayed() throws {
        var cluster = DatasetCluster(peers: "ab")
        let id = try cluster.openBatch()
        let before = cluster.state
        try cluster.run(cluster.finalSeal("a", of: id, .init(successor: Self.spare)))
        let decision = try #require(cluster.state.reservation(Self.spare.id, number: 0)).decision
        #expect(try before.replay(decision).inputDigest == decision.inputDigest)
    }

    @Test func aConflictLeavesTheUploadSealed() throws {
        var cluster = DatasetCluster(peers: "ab")
        let id = try cluster.openBatch()
        try cluster.write("rival")
        let outdated = Self.write(id, after: DraftPosition(version: 0, sequence: 0))
        try cluster.run(cluster.finalSeal("a", of: id, .init(completion: outdated)))
        try cluster.check()
        #expect(throws: Refusal.catalog(.draftChanged)) { try cluster.run(outdated.command) }
        try cluster.run(Self.write(id).command)
        #expect(cluster.writes.count == 2)
    }

    @Test func onlyASpareWithTheSamePolicyIsAdopted() throws {
        var cluster = DatasetCluster(peers: "ab")
        let id = try cluster.openBatch()
        var options = try #require(cluster.state.upload(id)).options
        #expect(throws: Refusal.wrongPurpose(of: id)) {
            try cluster.run(cluster.finalSeal("a", of: id, .init(options: options)))
        }
        try cluster.run(cluster.finalSeal("a", of: id, .init(successor: Self.spare)))
        options.policy = try AllocationPolicy(replicationMin: 2, replicationMax: 2)
        #expect(throws: Refusal.wrongPurpose(of: Self.spare.id)) {
            try cluster.run(cluster.finalSeal("b", of: Self.spare.id, .init(options: options)))
        }
        #expect(cluster.stores(["a"]))
        try cluster.check()
    }

    @Test func noSpareTakesMuchOfTheFreeSpace() throws {
        var cluster = DatasetCluster(peers: "ab")
        let id = try cluster.openBatch()
        let large = SpareUpload(id: Self.spare.id, byteCount: 1 << 36)
        try cluster.run(
            cluster.finalSeal("a", of: id, .init(completion: Self.write(id), successor: large)))
        #expect(cluster.writes.count == 1 && cluster.state.allOpenUploads.isEmpty)
    }

    @Test func version3RefusesTheCommand() throws {
        var cluster = DatasetCluster(peers: "ab", version: 3)
        let id = try cluster.openBatch()
        #expect(throws: Refusal.badArgument("the command requires cluster version 4")) {
            try cluster.run(cluster.finalSeal("a", of: id, .init(completion: Self.write(id))))
        }
    }

    @Test func aKeyedRequestIsRecordedOnceAsAnUploadOfItsClient() throws {
        var cluster = DatasetCluster(peers: "ab")
        let first = try cluster.openBatch()
        let seal = try cluster.finalSeal("a", of: first, .init(completion: Self.keyedWrite(first)))
        #expect(try Command(decoding: seal.encoded) == seal)
        try cluster.run(seal)
        try cluster.check()
        let record = try #require(cluster.state.upload(Self.keyed.upload))
        #expect(record.ending == .committed && record.options.owner == "alice")
        let second = try cluster.openBatch()
        try cluster.run(
            cluster.finalSeal("b", of: second, .init(completion: Self.keyedWrite(second))))
        #expect(throws: Refusal.catalog(.draftChanged)) {
            try cluster.run(Self.keyedWrite(second).command)
        }
        #expect(cluster.writes.count == 1)
        try cluster.check()
    }

    @Test func version9RefusesKeyedRequests() throws {
        var cluster = DatasetCluster(peers: "ab", version: 9)
        let id = try cluster.openBatch()
        let write = Self.keyedWrite(id)
        let seal = try cluster.finalSeal("a", of: id, .init(completion: write))
        for command in [seal, write.command] {
            #expect(throws: Refusal.badArgument("the command requires cluster version 10")) {
                try cluster.run(command)
            }
        }
    }

    @Test func theCommitOfAVersionNeedsVersion10() throws {
        var cluster = DatasetCluster(peers: "ab", version: 9)
        let id = try cluster.openBatch()
        var commit = UploadCommit(
            root: Names.cid("root"), clusterDAG: Names.cid("dag"), shardCount: 1,
            contentByteCount: 1)
        commit.keyedUpload = Self.keyed.upload
        let completion = FinalSeal.Completion.commit(RootCommit(upload: id, commit: commit))
        let seal = try cluster.finalSeal("a", of: id, .init(completion: completion))
        #expect(try Command(decoding: seal.encoded) == seal)
        #expect(throws: Refusal.badArgument("the command requires cluster version 10")) {
            try cluster.run(seal)
        }
    }

    @Test func aSmallCodedWriteNeedsNoIndex() throws {
        var cluster = DatasetCluster(peers: "abc")
        let id = try cluster.openBatch("2+1")
        try cluster.seal(DatasetCluster.shard("a"), of: id, number: 0)
        try cluster.run(Self.write(id).command)
        #expect(try cluster.record("a").codings.count == 1)
        #expect(cluster.state.unindexedLayoutCount == 0)
    }

    private static func keyedWrite(_ id: UploadID) -> FinalSeal.Completion {
        var commit = DraftCommit(
            upload: id, run: Names.cid("run"), shardCount: 1, changeCount: 1, byteCount: 1)
        commit.keyed = [keyed]
        return .write(commit, after: nil)
    }

    private static func write(_ id: UploadID, after position: DraftPosition? = nil)
        -> FinalSeal.Completion
    {
        let commit = DraftCommit(
            upload: id, run: Names.cid("run"), shardCount: 1, changeCount: 1, byteCount: 1)
        return .write(commit, after: position)
    }
}

extension DatasetCluster {
    fileprivate mutating func openBatch(_ redundancy: String = "1") throws -> UploadID {
        let id = Names.upload("upload \(log.nextIndex)")
        var options = TestCluster.options("dataset")
        options.policy = try AllocationPolicy(Self.redundancy(redundancy))
        (options.owner, options.shardLimitByteCount) = ("alice", 1 << 20)
        options.request = ClaimRequest()
        options.request?.draft = "draft"
        options.request?.isUnlisted = true
        try run(.catalog(.openAndReserve(id, options, byteCount: 101_000)))
        return id
    }

    fileprivate func finalSeal(_ name: String, of id: UploadID, _ sequel: FinalSeal.Sequel) throws
        -> Command
    {
        let (shard, peers) = (
            Self.shard(name), try #require(state.reservation(id, number: 0)).peers
        )
        let files = FinalSeal.Files.replicas(shard, receipts: log.receipts(peers, of: shard))
        return FinalSeal(id, number: 0, files, then: sequel).command
    }
}
