import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct RootAssessorTests {
    @Test func aShardOfManyVersionsCountsOnce() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 2)
        var base = try cluster.add("v0", ["s", "t"], as: "4+2")
        for number in 1...5 {
            base = try cluster.add(
                "v\(number)", ["own\(number)"], as: "4+2", base: base, reusing: ["s", "t"])
        }
        let survey = cluster.state.survey(offline: [cluster.state.holders[0].peer])
        #expect(
            survey.unhealthy.count == 6
                && survey.unhealthy.allSatisfy { $0.shards.underReplicated >= 2 })
        #expect(survey.shards.total == 7 && survey.shards.underReplicated == 7)
    }

    @Test func theCostOfAllVersionsIsLinearInTheirNumber() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 4)
        var base = try cluster.add("v0", ["s0"], as: "8+4")
        for number in 1..<60 {
            base = try cluster.add(
                "v\(number)", ["s\(number)"], as: "8+4", base: base,
                reusing: (0..<number).map { "s\($0)" })
        }
        var assessor = RootAssessor(offline: [])
        let totals = try (0..<60).map {
            assessor.condition(of: try cluster.log.record("v\($0)"), in: cluster.state).census.total
        }
        #expect(totals == Array(1...60))
        #expect(assessor.visitCount <= 2 * 60)
    }

    @Test func resultsOfAnEarlierStateAreDiscarded() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 2)
        let base = try cluster.add("v0", ["s"], as: "4+2")
        var assessor = RootAssessor(offline: [])
        let root = try cluster.log.record("v0")
        #expect(assessor.condition(of: root, in: cluster.state).uniqueByteCount == 100_000)
        try cluster.add("v1", ["t"], as: "4+2", base: base, reusing: ["s"])
        #expect(assessor.condition(of: root, in: cluster.state).uniqueByteCount == 0)
    }
}
