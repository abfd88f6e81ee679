import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct FragmentFormatTests {
    private let root = Names.cid("r")

    @Test func format2WaitsForClusterVersion11() throws {
        var cluster = try Self.clusterWithFormat1(isUpgraded: false)
        let id = try cluster.open(DatasetCluster.redundancy("2+1"))
        let coded = CodedShard(
            shard: DatasetCluster.shard("t"), fragments: [], format: .xxh3Cells, receipts: [])
        let seal = FinalSeal(id, number: 0, .fragments(coded), then: FinalSeal.Sequel())
        for command in [seal.plainCommand, .catalog(.sealLastShard(seal))] {
            #expect(throws: Refusal.badArgument("the command requires cluster version 11")) {
                try cluster.run(command)
            }
        }
    }

    @Test func repairKeepsTheFormatOfEachShardOfAVersion() throws {
        var cluster = try Self.clusterWithFormat1()
        let base = try #require(cluster.state.root(root)).upload
        try cluster.add("next", ["t"], as: "2+1", base: base, reusing: ["s"])
        let before = try ["s", "t"].map { try cluster.record($0).codings }
        #expect(before.joined().map(\.code.format) == [.sha256Cells, .xxh3Cells])
        try cluster.stop(cluster.holders("s").prefix(1))
        try cluster.converge()
        #expect(try ["s", "t"].map { try cluster.record($0).codings } == before)
    }

    @Test func aShardThatIsUploadedAgainEndsWithOneCoding() throws {
        var cluster = try Self.clusterWithFormat1()
        try cluster.add("r", ["s"], as: "2+1")
        try cluster.check()
        #expect(try Self.formats(in: cluster) == [.sha256Cells, .xxh3Cells])
        try cluster.converge { #expect($0.health(ofRoot: root) == .healthy) }
        #expect(try Self.formats(in: cluster) == [.xxh3Cells])
        #expect(try cluster.holders("s").count == 3)
    }

    @Test(arguments: FragmentFormat.allCases)
    func theLessCompleteCodingIsRetired(damaged: FragmentFormat) throws {
        var cluster = try Self.clusterWithFormat1()
        try cluster.add("r", ["s"], as: "2+1")
        let coding = try #require(cluster.record("s").codings.first { $0.code.format == damaged })
        for fragment in cluster.state.fragments(of: coding).prefix(2) {
            try cluster.corrupt(fragment)
        }
        let cid = Names.cid("s")
        #expect(throws: Refusal.self) { try cluster.run(.retireForms(cid, keeping: coding.code)) }
        let tasks = cluster.state.sortedPeers.flatMap {
            cluster.state.conversions(by: $0, lost: [], limit: 1)
        }
        guard case .retire(let kept)? = tasks.first?.step else {
            Issue.record("the next steps are \(tasks.map(\.step))")
            return
        }
        try cluster.run(.retireForms(cid, keeping: kept))
        try cluster.check()
        #expect(try Self.formats(in: cluster) == FragmentFormat.allCases.filter { $0 != damaged })
    }

    private static func clusterWithFormat1(isUpgraded: Bool = true) throws -> DatasetCluster {
        var cluster = DatasetCluster(peers: "abcd", version: 10)
        try cluster.add("r", ["s"], as: "2+1")
        if isUpgraded { try cluster.run(.activateVersion(11, members: cluster.state.sortedPeers)) }
        return cluster
    }

    private static func formats(in cluster: DatasetCluster) throws -> [FragmentFormat] {
        try cluster.record("s").codings.map(\.code.format)
    }
}
