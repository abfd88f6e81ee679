import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// A leader on peer a has a stream on b and one on c. Each stream has sealed one shard.
struct UploadGroupTests {
    private var cluster = DatasetCluster(peers: "abc", version: 7)
    private let leader = Names.upload("1")
    private let streams = [Names.upload("2"), Names.upload("3")]
    private let last = Names.upload("4")

    private var state: PinsetState { cluster.state }
    private var storedShards: Set<CID> { Set(state.shards.keys) }

    init() throws {
        try cluster.run(.lease(.open(leader, options(on: "a"), leaseSeconds: 600)))
        for (number, peer) in ["b", "c"].enumerated() {
            try cluster.run(.lease(.join(streams[number], options(on: peer), leader: leader)))
            try cluster.fill(streams[number], ["s\(number)"])
        }
        try cluster.check()
    }

    private func options(on peer: String, owner: String = "alice", sources: [UploadID] = []) throws
        -> UploadOptions
    {
        var options = TestCluster.options("dataset", coordinator: peer)
        options.policy = try AllocationPolicy(.replicas(min: 2, max: 2))
        options.owner = owner
        options.sources = sources
        return options
    }

    @Test mutating func oneUploadCommitsTheShardsOfAllStreams() throws {
        try cluster.run(
            .lease(.open(last, options(on: "a", sources: [leader]), leaseSeconds: 600)))
        #expect(streams.allSatisfy { state.upload($0)?.successor == last })
        try cluster.fill(last, ["nodes"], reusing: ["s0", "s1"])
        try cluster.commit(last, as: "root")
        try cluster.check()
        #expect(storedShards == Set(["s0", "s1", "nodes"].map(Names.cid)))
        #expect(state.allOpenUploads.isEmpty)
        let endings = ([leader, last] + streams).compactMap { state.upload($0)?.ending }
        #expect(endings == [.committed])
    }

    @Test mutating func aGroupCommitsWithoutTheShardsThatItHasReleased() throws {
        let release = Command.lease(.releaseShards(leader, [Names.cid("s0")]))
        #expect(try Command(decoding: release.encoded) == release && release.requiredVersion == 8)
        try cluster.run(.activateVersion(8, members: state.members.map(\.peer)))
        try cluster.run(release)
        try cluster.check()
        #expect(
            storedShards == [Names.cid("s1")] && state.progress(of: streams[0])?.sealedCount == 0)
        #expect(state.allOpenUploads.allSatisfy { $0.isFenced })
        try cluster.run(
            .lease(.open(last, options(on: "a", sources: [leader]), leaseSeconds: 600)))
        try cluster.fill(last, ["nodes"], reusing: ["s1"])
        try cluster.commit(last, as: "root")
        try cluster.check()
        #expect(storedShards == Set(["s1", "nodes"].map(Names.cid)))
    }

    @Test mutating func onlyAStreamWithoutNodesHasLeafShards() throws {
        let note = Command.lease(.noteNodes(streams[0]))
        #expect(try Command(decoding: note.encoded) == note && note.requiredVersion == 9)
        try cluster.run(.activateVersion(9, members: state.members.map(\.peer)))
        try cluster.fill(leader, ["own"])
        #expect(state.leafShards(of: leader) == Set(["s0", "s1"].map(Names.cid)))
        try cluster.run(note)
        try cluster.run(
            .lease(.open(last, options(on: "a", sources: [leader]), leaseSeconds: 600)))
        try cluster.check()
        #expect([leader, last].allSatisfy { state.leafShards(of: $0) == [Names.cid("s1")] })
    }

    @Test mutating func anAbortedStreamLeavesItsShardsToTheGroup() throws {
        try cluster.run(.abortUpload(streams[0], reason: "idle"))
        try cluster.check()
        #expect(state.upload(streams[0])?.isFenced == true)
        #expect(Set(state.writtenShards(of: leader)) == Set(["s0", "s1"].map(Names.cid)))
    }

    @Test mutating func abortingTheLeaderReleasesEverything() throws {
        try cluster.run(.abortUpload(leader, reason: "cancelled"))
        try cluster.check()
        #expect(state.allOpenUploads.isEmpty && storedShards.isEmpty)
    }

    @Test mutating func aGroupExpiresOnlyWhenNoneOfItsUploadsHasACoordinator() throws {
        var tracker = LeaseTracker(gracePeriod: .zero)
        try cluster.run(.lease(.fence(streams[0], reason: "complete")))
        try cluster.stop([Names.peer("a")])
        for seconds in [0, 600] {
            #expect(tracker.expiries(in: state, at: .seconds(seconds)).isEmpty)
        }
        try cluster.run(.lease(.fence(streams[1], reason: "idle")))
        #expect(tracker.expiries(in: state, at: .seconds(600)).isEmpty)
        let expiries = tracker.expiries(in: state, at: .seconds(1200))
        try #require(expiries.count == 1)
        try cluster.run(expiries[0])
        try cluster.check()
        #expect(state.allOpenUploads.isEmpty && storedShards.isEmpty)
    }

    @Test mutating func aStreamCannotLeadCommitOrJoinAnotherOwner() throws {
        let refused: [Command] = [
            .lease(.join(last, try options(on: "a", owner: "bob"), leader: leader)),
            .lease(.join(last, try options(on: "a"), leader: streams[0])),
            .lease(.open(last, try options(on: "a", sources: [streams[0]]), leaseSeconds: 600)),
            .commitUpload(streams[0], try cluster.makeCommit(streams[0], as: "root")),
        ]
        for command in refused { #expect(throws: Refusal.self) { try cluster.run(command) } }
        #expect(refused[0].requiredVersion == 7)
    }
}
