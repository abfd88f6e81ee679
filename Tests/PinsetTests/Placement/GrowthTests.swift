import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// Unequal servers in the replicated state: growth, rebalancing, and the refusal of weaker placements.
struct GrowthTests {
    private static let shardByteCount = 101_000

    /// Sizes are in files per disk, and each server has two disks.
    @Test(arguments: [
        ("4+2", [40, 40, 40], [40]), ("4+2", [40, 40, 40], [160, 160]), ("2", [20, 20], [80]),
        ("2+1", [20, 40, 40], [30]), ("3", [20, 20, 20], [10, 60]),
    ])
    func aRebalanceFreesWhatNewServersMakePossible(redundancy: String, old: [Int], new: [Int])
        throws
    {
        let policy = try AllocationPolicy(DatasetCluster.redundancy(redundancy))
        let fileByteCount =
            policy.erasure?.largestFragmentByteCount(shardByteCount: Self.shardByteCount)
            ?? Self.shardByteCount
        func fitting(_ disks: [PeerCapacity]) -> Int {
            UsableCapacity(
                for: .init(policy, shardByteCount: Self.shardByteCount, in: .disk, by: .crowding),
                on: disks
            ).protectedByteCount
        }
        var cluster = try Self.cluster(diskSizes: old.map { $0 * fileByteCount })
        let shardCount = fitting(cluster.state.capacities) / Self.shardByteCount * 85 / 100
        try cluster.add("root", (0..<shardCount).map { "s\($0)" }, as: redundancy)
        for size in new { try Self.join(&cluster, diskSize: size * fileByteCount) }
        let before = cluster.state.capacities
        let promised = fitting(
            try #require(
                CapacityOutlook(cluster.state, withData: true).rebalanced()))

        let movedByteCount = try Self.rebalance(&cluster)

        var empty = before
        for index in empty.indices { empty[index].usedByteCount = 0 }
        let delivered = fitting(cluster.state.capacities)
        #expect(
            Double(delivered + shardCount * Self.shardByteCount) >= 0.9 * Double(fitting(empty)))
        #expect(promised <= delivered)
        #expect(promised > fitting(before))
        let netByteCount = zip(before, cluster.state.capacities).reduce(0) {
            $0 + max(0, $1.1.usedByteCount - $1.0.usedByteCount)
        }
        #expect(Double(movedByteCount) <= 1.25 * Double(netByteCount))
        try Self.expectNoRepair(&cluster)
    }

    /// The small servers are the fullest, but must keep their fragments.
    @Test(arguments: [[40, 40, 400], [40, 40, 40, 160, 160, 160]])
    func aPlanChecksEachRefusedKindOfMoveOnce(diskSizes: [Int]) throws {
        let policy = try AllocationPolicy(DatasetCluster.redundancy("4+2"))
        let size = try #require(policy.erasure)
            .largestFragmentByteCount(shardByteCount: Self.shardByteCount)
        var cluster = try Self.cluster(diskSizes: diskSizes.map { $0 * size })
        try cluster.add("root", (0..<35).map { "s\($0)" }, as: "4+2")
        if diskSizes.count == 3 {
            try cluster.attach("c3.", to: "c", capacity: 400 * size)
        }

        var planner = BalancePlanner(cluster.state, moveLimit: .max)
        while !planner.isFinished { planner.advance(in: cluster.state) }
        let moveCount = planner.plan.moves.count

        #expect(planner.ruleCheckCount > moveCount)
        #expect(planner.ruleCheckCount <= moveCount + 4)
    }

    @Test(arguments: [0, 1000]) func aRebalanceEmptiesAnOverfullDisk(capacity: Int) throws {
        var cluster = try Self.cluster(diskSizes: [1 << 22, 1 << 22, 1 << 22])
        try cluster.add("root", (0..<20).map { "s\($0)" }, as: "2+1")
        let disk = DatasetCluster.disk("a1")
        try cluster.run(.setCapacity(disk, byteCount: capacity))
        #expect(try Self.rebalance(&cluster) > 0)
        #expect(cluster.state.peer(disk)?.copyCount == 0)
        try Self.expectNoRepair(&cluster)
    }

    /// The small server has two fragments of each shard with 4+2, and one with 2+1.
    @Test(arguments: [("4+2", true), ("2+1", false)])
    func aPlanTellsWhetherAnotherRoundFollows(code: String, hasFurtherRound: Bool) throws {
        var cluster = try Self.cluster(diskSizes: [1 << 20, 1 << 24, 1 << 24])
        try cluster.add("root", (0..<20).map { "s\($0)" }, as: code)
        try Self.join(&cluster, diskSize: 1 << 24)
        let plan = cluster.state.balancePlan(limit: 100)
        let firstByteCount = plan.moves.reduce(0) { $0 + $1.fileByteCount }
        #expect(plan.hasFurtherRound == hasFurtherRound)
        #expect(try (Self.rebalance(&cluster) > firstByteCount) == hasFurtherRound)
    }

    @Test func activatingSharesMovesNothing() throws {
        var cluster = try Self.cluster(diskSizes: [1, 1, 1, 4, 4].map { $0 << 20 }, version: 7)
        try cluster.add("root", (0..<40).map { "s\($0)" }, as: "4+2")
        try cluster.run(.activateVersion(8, members: cluster.state.members.map(\.peer)))
        try Self.expectNoRepair(&cluster)
    }

    @Test(arguments: [false, true])
    func onlyAFullServerCausesARefusal(isDown: Bool) throws {
        var cluster = try Self.cluster(diskSizes: [1000, 1 << 30, 1 << 30])
        if isDown {
            for disk in ["a1", "a2"] {
                try cluster.setFault(.missing, of: DatasetCluster.disk(disk))
            }
        }
        var options = TestCluster.options("dataset")
        options.policy = try AllocationPolicy(DatasetCluster.redundancy("2+1"))
        options.request = ClaimRequest()
        options.request?.refusesWeakerPlacement = true
        let id = Names.upload("strict")
        try cluster.run(.openUpload(id, options))
        let outcome = cluster.log.run(.reserveShard(id, number: 0, byteCount: Self.shardByteCount))
        #expect(outcome.refusal == (isDown ? nil : .weakerPlacement))
        try cluster.check()
    }

    private static func cluster(diskSizes: [Int], version: Int = ClusterVersion.newest) throws
        -> DatasetCluster
    {
        var cluster = try DatasetCluster(servers: "a", disks: 2, version: version) { _ in
            diskSizes[0]
        }
        for size in diskSizes.dropFirst() { try join(&cluster, diskSize: size) }
        return cluster
    }

    private static func join(_ cluster: inout DatasetCluster, diskSize: Int) throws {
        let name = String(Array("abcdef")[cluster.state.members.count])
        try cluster.run(.joinPeer(Names.join(name, capacity: 0)))
        try cluster.run(
            .disk(.configure(Names.peer(name), storesShards: false, failureDomain: .disk)))
        for number in 1...2 {
            try cluster.attach("\(name)\(number).", to: name, capacity: diskSize)
        }
    }

    /// - Returns: The bytes that it has moved.
    private static func rebalance(_ cluster: inout DatasetCluster) throws -> Int {
        var byteCount = 0
        while case let moves = cluster.state.balancePlan(limit: 100).moves, !moves.isEmpty {
            for move in moves {
                let file = try #require(cluster.state.shard(move.shard))
                try cluster.repair(
                    file.description, .move, on: [move.to],
                    cause: PlacementCause(.rebalance, from: move.from))
                byteCount += move.fileByteCount
            }
            try cluster.converge()
            cluster.log.confirmAllDrops()
            try #require(
                moves.allSatisfy {
                    cluster.state.shard($0.shard)?.hasGoodCopy(on: $0.from) == false
                })
        }
        return byteCount
    }

    private static func expectNoRepair(_ cluster: inout DatasetCluster) throws {
        let index = cluster.log.nextIndex
        try cluster.converge()
        #expect(cluster.log.nextIndex == index)
        #expect(cluster.state.survey(offline: []).shards.misplaced == 0)
    }
}
