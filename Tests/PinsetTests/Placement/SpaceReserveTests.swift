import ShardPlanner
import Testing

@testable import Pinset

struct SpaceReserveTests {
    private static let capacity = 101_000
    private var cluster: DatasetCluster

    /// Three peers that one shard has filled.
    private static func fullCluster(version: Int) throws -> DatasetCluster {
        var cluster = DatasetCluster(peers: "abc", version: version)
        for peer in cluster.state.sortedPeers {
            try cluster.run(.setCapacity(peer, byteCount: capacity))
        }
        try cluster.add("full", ["s"], as: "3")
        return cluster
    }

    init() throws { cluster = try Self.fullCluster(version: ClusterVersion.newest) }

    private mutating func open(
        _ redundancy: String = "3", _ change: (inout UploadOptions) -> Void = { _ in }
    ) throws -> UploadID {
        let id = Names.upload("upload \(cluster.log.nextIndex)")
        var options = TestCluster.options("dataset")
        options.policy = try AllocationPolicy(DatasetCluster.redundancy(redundancy))
        options.request = ClaimRequest()
        options.expectedByteCount = 1
        change(&options)
        try cluster.run(.openUpload(id, options))
        return id
    }

    @Test mutating func uploadsAndPartsCannotUseTheReserve() throws {
        #expect(throws: Refusal.self) { try open() }
        #expect(throws: Refusal.self) { try open { $0.request?.draft = ".upload-1" } }
        #expect(cluster.state.members.allSatisfy { $0.freeByteCount == 0 })
    }

    @Test(arguments: ["3", "2+1"])
    mutating func removalsAndCommitsLeaveHalfOfTheReserveToCompaction(redundancy: String) throws {
        let removal = try open(redundancy) { $0.request?.isRemoval = true }
        let table = try open(redundancy) { $0.request?.draft = ".table-s3" }
        let commit = try open(redundancy) { $0.request?.commitsDraft = true }
        for id in [removal, table, commit] {
            try cluster.run(.reserveShard(id, number: 0, byteCount: 1000))
        }
        try cluster.run(.extendReservation(commit, number: 0, byteCount: Self.capacity - 2000))
        #expect(throws: Refusal.self) {
            try cluster.run(.extendReservation(removal, number: 0, byteCount: 1001))
        }
        let compaction = try open(redundancy) { $0.purpose = .compaction }
        try cluster.run(.reserveShard(compaction, number: 0, byteCount: Self.capacity))
        #expect(throws: Refusal.self) {
            try cluster.run(.reserveShard(compaction, number: 1, byteCount: 1))
        }
        try cluster.check()
    }

    @Test mutating func anOptionalReplicaDoesNotUseTheReserve() throws {
        let roomy = cluster.state.sortedPeers[0]
        try cluster.run(.setCapacity(roomy, byteCount: 1 << 30))
        let index = try cluster.open(.replicas(min: 1, max: 3), for: .index)
        try cluster.run(.reserveShard(index, number: 0, byteCount: 1000))
        #expect(cluster.state.reservation(index, number: 0)?.peers == [roomy])
    }

    @Test mutating func aPlacementInTheReserveIsReplayed() throws {
        let before = cluster.state
        let removal = try open { $0.request?.isRemoval = true }
        try cluster.run(.reserveShard(removal, number: 0, byteCount: 1000))
        let decision = try #require(cluster.state.reservation(removal, number: 0)).decision
        #expect(try before.replay(decision).chosen == decision.chosen)
    }

    @Test mutating func version3HasNoReserve() throws {
        cluster = try Self.fullCluster(version: 3)
        #expect(throws: Refusal.self) { try open { $0.purpose = .compaction } }
    }

    @Test(arguments: [0, 100, 40 << 20, 1 << 30, 20 << 40])
    func aCapacityAndItsReserveFillTheSpace(byteCount: Int) {
        let capacity = SpaceReserve.capacity(within: byteCount)
        #expect(capacity + SpaceReserve.byteCount(forCapacity: capacity) <= byteCount)
        #expect(capacity + 1 + SpaceReserve.byteCount(forCapacity: capacity + 1) > byteCount)
    }
}
