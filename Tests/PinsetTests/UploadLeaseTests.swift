import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// Alice's upload through peer a has two sealed shards and has reserved a third.
struct UploadLeaseTests {
    private static let leaseSeconds = 600

    private var cluster = DatasetCluster(peers: "abc")
    private let a = Names.peer("a")
    private let first = Names.upload("1")
    private let second = Names.upload("2")

    private var state: PinsetState { cluster.state }

    init() throws {
        try open(first, on: "a")
        try cluster.fill(first, ["s0", "s1"])
        try cluster.run(.reserveShard(first, number: 2, byteCount: 101_000))
    }

    private mutating func open(
        _ id: UploadID, on peer: String, continuing previous: UploadID? = nil,
        owner: String = "alice"
    ) throws {
        var options = TestCluster.options("dataset", coordinator: peer)
        options.policy = try AllocationPolicy(.replicas(min: 2, max: 2))
        options.owner = owner
        options.sources = previous.map { [$0] } ?? []
        try cluster.run(.lease(.open(id, options, leaseSeconds: Self.leaseSeconds)))
        try cluster.check()
    }

    private var storedShards: Set<CID> { Set(state.shards.keys) }

    @Test mutating func aWaitingUploadKeepsItsShardsAndReleasesItsReservations() throws {
        try cluster.stop([a])
        try cluster.run(.lease(.releaseReservations(first)))
        try cluster.check()
        #expect(state.waitingUploads.map(\.id) == [first])
        #expect(state.members.allSatisfy { $0.reservedByteCount == 0 })
        #expect(storedShards == [Names.cid("s0"), Names.cid("s1")])
    }

    @Test mutating func itsShardsAreSpreadOverTheHostsBeforeTheCommit() throws {
        let holders = try cluster.holders("s0")
        for peer in holders {
            let name = try #require(state.peer(peer)?.name)
            try cluster.run(.joinPeer(Names.join(name, host: "shared", capacity: 1 << 40)))
        }
        #expect(state.survey(offline: []).misplacedUploadShards > 0)
        try cluster.converge()
        let spread = try cluster.holders("s0")
        #expect(spread.count == 2 && Set(spread) != Set(holders))
        #expect(state.survey(offline: []).misplacedUploadShards == 0)
    }

    @Test mutating func itExpiresOnlyAfterItsCoordinatorWasDownForTheWholeLease() throws {
        var tracker = LeaseTracker(gracePeriod: .seconds(5))
        try cluster.stop([a])
        #expect(tracker.expiries(in: state, at: .seconds(0)).isEmpty)
        #expect(tracker.expiries(in: state, at: .seconds(599)).isEmpty)
        try cluster.run(.setPeerStatus(a, .up))
        try cluster.stop([a])
        #expect(tracker.expiries(in: state, at: .seconds(600)).isEmpty)
        try cluster.run(#require(tracker.expiries(in: state, at: .seconds(1200)).first))
        try cluster.check()
        #expect(state.upload(first)?.isOpen == false && storedShards.isEmpty)
    }

    @Test mutating func aLateExpirySparesAnUploadWhoseCoordinatorHasReturned() throws {
        var tracker = LeaseTracker(gracePeriod: .zero)
        try cluster.stop([a])
        _ = tracker.expiries(in: state, at: .zero)
        let expiry = try #require(tracker.expiries(in: state, at: .seconds(600)).first)
        try cluster.run(.setPeerStatus(a, .up))
        try cluster.run(expiry)
        #expect(state.upload(first)?.isWritable == true)
    }

    @Test mutating func theOldCoordinatorCannotChangeAContinuedUpload() throws {
        let commit = try cluster.makeCommit(first, as: "root")
        try open(second, on: "b", continuing: first)
        let late: [Command] = [
            .reserveShard(first, number: 3, byteCount: 1), .commitUpload(first, commit),
            .lease(.discard(first, reason: "late", waitingSince: nil)),
        ]
        for command in late { #expect(throws: Refusal.self) { try cluster.run(command) } }
        cluster.log.run(.abortUpload(first, reason: "late"))
        #expect(state.upload(first)?.successor == second && storedShards.count == 2)
    }

    @Test mutating func aCommitKeepsOnlyTheInheritedShardsThatItUses() throws {
        let third = Names.upload("3")
        try open(second, on: "b", continuing: first)
        try cluster.fill(second, ["s2"])
        try open(third, on: "c", continuing: second)
        #expect(state.writtenShards(of: third).compactMap(\.self).count == 3)
        try cluster.fill(third, ["s3"], reusing: ["s0", "s2"])
        try cluster.commit(third, as: "root")
        try cluster.check()
        #expect(storedShards == Set(["s0", "s2", "s3"].map(Names.cid)))
        #expect([first, second, third].allSatisfy { state.upload($0)?.isOpen == false })
    }

    @Test mutating func theQuotaCountsInheritedShardsOnce() throws {
        try open(second, on: "b", continuing: first)
        try cluster.fill(second, [], reusing: ["s0", "s1"])
        #expect(state.charge(ofOwner: "alice").blockByteCount == 200_000)
    }

    @Test mutating func anUploadIsContinuedOnlyOnceAndOnlyByItsOwner() throws {
        #expect(throws: Refusal.unknownUpload(first)) {
            try open(second, on: "b", continuing: first, owner: "mallory")
        }
        try open(second, on: "b", continuing: first)
        #expect(throws: Refusal.self) { try open(Names.upload("3"), on: "c", continuing: first) }
    }

    @Test mutating func aFencedUploadCanBeContinuedOrDiscarded() throws {
        try cluster.run(.lease(.fence(first, reason: "its journal is lost")))
        #expect(state.waitingUploads.map(\.id) == [first])
        try open(second, on: "a", continuing: first)
        #expect(state.waitingUploads.isEmpty)
        try cluster.run(.lease(.discard(second, reason: "unwanted", waitingSince: nil)))
        try cluster.check()
        #expect(storedShards.isEmpty && state.upload(first)?.isOpen == false)
    }
}
