import Multiformats
import Testing

@testable import Pinset

@Suite struct RepairPlansTests {
    private static let lost = DatasetCluster.disk("a1")
    /// Ten shards, among eight disks.
    private static let workLimit = 280

    private func makeCluster() throws -> (DatasetCluster, RepairSearch) {
        var cluster = try DatasetCluster(servers: "a", disks: 8)
        try cluster.add("r", (0..<60).map(String.init), as: "4+2")
        try cluster.setFault(.missing, of: Self.lost)
        let holders = Set(cluster.state.holders.map(\.peer))
        return (cluster, RepairSearch(by: holders, lost: [Self.lost], limit: .max))
    }

    @Test func boundedSearchesReachTheWholeWindow() throws {
        let (cluster, search) = try makeCluster()
        let whole = cluster.state.fragmentsToRebuild(search)
        try #require(whole.values.joined().count > 30)

        var plans = RepairPlans(workLimit: Self.workLimit)
        var found = cluster.state.fragmentsToRebuild(search, plans: &plans)
        #expect(found.values.joined().count == 10)
        #expect(plans.isInterrupted)
        for _ in 0..<10 {
            let before = plans.plannedCount
            found = cluster.state.fragmentsToRebuild(search, plans: &plans)
            #expect(plans.plannedCount - before <= 10)
        }
        #expect(!plans.isInterrupted)
        #expect(found == whole)
    }

    @Test func plansFollowTheFreeSpace() throws {
        var (cluster, search) = try makeCluster()
        var plans = RepairPlans(workLimit: Self.workLimit)
        var found: [PeerID: [FragmentRepair]] = [:]
        for _ in 0..<10 { found = cluster.state.fragmentsToRebuild(search, plans: &plans) }
        let filled = try #require(found.keys.min())

        _ = try cluster.run(.setCapacity(filled, byteCount: 0))
        for _ in 0..<20 { found = cluster.state.fragmentsToRebuild(search, plans: &plans) }
        #expect(found[filled] == nil)
        #expect(found == cluster.state.fragmentsToRebuild(search))
    }
}
