import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct HealthTests {
    private let root = Names.cid("photos")

    @Test func aRootDegradesAndBecomesUnavailableAsItsHoldersFail() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("photos", ["s0", "s1"], on: ["a", "b"])
        cluster.goDown("c")
        #expect(cluster.state.health(ofRoot: root) == .healthy)
        cluster.goDown("a")
        #expect(cluster.state.health(ofRoot: root) == .degraded)
        cluster.goDown("b")
        #expect(cluster.state.health(ofRoot: root) == .unavailable)
        #expect(cluster.state.health(ofRoot: root, offline: []) == .healthy)
        #expect(cluster.state.health(ofRoot: Names.cid("other")) == nil)
    }

    @Test func everywhereMeansEveryAllowedPeer() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        let policy = TestCluster.options("photos", copies: -1, allowed: ["a", "b"]).policy
        cluster.pin("photos", ["s0"], on: ["a", "b"], under: policy)
        #expect(cluster.state.health(ofRoot: root) == .healthy)
        #expect(cluster.state.health(ofRoot: root, offline: [Names.peer("b")]) == .degraded)
    }

    @Test func aSurveySeparatesLostFromOfflineShards() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.pin("corrupt", ["s0", "s1"], on: ["a"])
        cluster.pin("offline", ["s2", "s3"], on: ["b"])
        cluster.pin("intact", ["s4"], on: ["a"])
        cluster.run(.markDamaged(Names.peer("a"), shard: Names.cid("s0"), generation: 0))
        let survey = cluster.state.survey(offline: [Names.peer("b")])
        #expect(survey.rootCount == 3)
        #expect([survey.shards.total, survey.shards.lost, survey.shards.offline] == [5, 1, 2])
        #expect(survey.unhealthy.map(\.name).sorted() == ["corrupt", "offline"])
        #expect(survey.corrupt == [Names.peer("a"): [Names.cid("s0")]])
    }

    @Test func aStalledDrainNamesOnlyTheRootsThatBlockIt() {
        var cluster = TestCluster(joining: ["a", "b"])
        let confined = TestCluster.options("photos", allowed: ["b"]).policy
        cluster.pin("photos", ["s0"], on: ["b"], under: confined)
        cluster.pin("movable", ["s1"], on: ["b"])
        cluster.pin("pair", ["s2"], on: ["a", "b"])
        #expect(cluster.state.drainStalls.isEmpty)
        cluster.run(.drainPeer(Names.peer("b")))
        let stalls = cluster.state.drainStalls
        #expect(stalls.map(\.cause) == [.allocations, .noTarget])
        #expect(stalls.map(\.roots) == [[root: "photos"], [Names.cid("pair"): "pair"]])
    }
}
