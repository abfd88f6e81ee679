import CapacityOracle
import ShardPlanner
import Testing

/// The allocator and the reported capacity against the oracle. `CapacityBenchmark` runs larger clusters.
struct CapacityTests {
    private func threeSmallAndTwoLarge() throws -> ModelCluster {
        try ModelCluster(servers: [50, 50, 50, 200, 200].map { [$0, $0] }, "4+2")
    }

    @Test func sharesUseTheSpaceThatAnEvenSpreadStrands() throws {
        let cluster = try threeSmallAndTwoLarge()
        #expect(cluster.possibleShardCount == 150)
        #expect(cluster.fill(withShares: false).shardCount <= 100)
        #expect(cluster.fill(withShares: true).shardCount >= 148)
    }

    @Test(arguments: 1...UInt64(24))
    func randomClustersReachTheOracle(seed: UInt64) throws {
        let cluster = try ModelCluster(seed: seed, serverLimit: 6, diskLimit: 3)
        let (stored, weakerCount) = cluster.fill(withShares: true)
        #expect(Double(stored) >= 0.95 * Double(cluster.possibleShardCount), "\(cluster)")
        #expect(abs(cluster.reportedShardCount / Double(stored) - 1) <= 0.03, "\(cluster)")
        #expect(weakerCount == 0, "\(cluster)")
    }

    @Test func equalServersKeepTheirSpread() throws {
        var cluster = try ModelCluster(servers: Array(repeating: [500, 500, 500], count: 4), "4+2")
        for number in 0..<100 {
            let chosen = try #require(cluster.choice(number, withShares: true))
            #expect(chosen == cluster.choice(number, withShares: false))
            cluster.store(on: chosen)
        }
    }

    @Test(arguments: [1, 2])
    func oneUploadWritesToMostDisks(sizeFactor: Int) throws {
        let disks = (0..<12).map { 100_000 * ($0 % 2 == 0 ? sizeFactor : 1) }
        var cluster = try ModelCluster(servers: [disks, disks, disks], "8+4")
        for number in 0..<8 {
            cluster.store(on: try #require(cluster.choice(number, withShares: true)))
        }
        #expect(cluster.disks.count { $0.usedByteCount > 0 } >= 30)
    }

    @Test func tiersNameTheServersThatEndTheBestProtection() throws {
        let cluster = try ModelCluster(
            servers: [[50, 50], [400, 400, 400], [400, 400, 400]], "4+2")
        let demand = UsableCapacity.Demand(
            cluster.policy, shardByteCount: 4 * ModelCluster.fileByteCount, in: .disk,
            by: .tolerance)
        let usable = UsableCapacity(for: demand, on: cluster.disks)
        #expect(usable.tiers.map(\.tolerance.hosts) == [1, 0])
        #expect(
            Set(usable.limitingDisks) == Set(cluster.disks.filter { $0.host == "s0" }.map(\.peer)))
        #expect(
            demand.rule(on: cluster.disks)
                == "at most 2 of the 6 fragments on a server, so that 1 server may fail")
    }
}
