import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// What the state reports to users when shards are on disks.
struct DiskReportTests {
    private let a = Names.peer("a")
    private let b = Names.peer("b")
    private let c = Names.peer("c")
    private let root = Names.cid("r")

    @Test func pinsAndCountsNamePeers() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 4)
        try cluster.add("r", ["s", "t"], as: "4+2")
        let record = try #require(cluster.state.root(root))
        #expect(
            cluster.state.condition(of: record, offline: []).shardCountsByPeer == [
                a: 2, b: 2, c: 2,
            ])
        let pin = cluster.state.pins(for: Names.cid("s")).first
        #expect(pin?.allocations == [a, b, c].sorted())
    }

    @Test func onlyDataThatWasWrittenDuringAnOutageHasAWarning() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 6)
        try cluster.add("earlier", ["e"], as: "8+4")
        try cluster.stop([c])
        try cluster.add("r", ["s"], as: "8+4")
        #expect(cluster.state.spreadWarning(ofRoot: Names.cid("earlier")) == nil)
        #expect(cluster.state.spreadWarning(ofRoot: root)?.contains("fewer hosts") == true)
        try cluster.start([c])
        try cluster.converge()
        #expect(cluster.state.spreadWarning(ofRoot: root) == nil)
    }

    @Test func lossesAreJudgedForExactlyTheGivenDisks() throws {
        var cluster = try DatasetCluster(servers: "a", disks: 6)
        try cluster.add("r", ["s"], as: "4+2")
        let holders = try cluster.holders("s")
        #expect(cluster.state.roots(lostWithout: Set(holders.prefix(2))).isEmpty)
        #expect(cluster.state.roots(lostWithout: Set(holders.prefix(3))) == [root])
    }

    /// Each bit of `corrupt` selects a fragment.
    @Test(arguments: 0..<8, 0..<3)
    func aDrainEndsWithoutALossOrIsReportedAsStalled(corrupt: Int, drained: Int) throws {
        var cluster = try DatasetCluster(servers: "a", disks: 5)
        try cluster.add("r", ["s"], as: "2+1")
        let disk = try cluster.holders("s")[drained]
        let fragments = cluster.state.files(of: try cluster.record("s")).dropFirst()
        for (number, file) in fragments.enumerated() where corrupt >> number & 1 == 1 {
            try cluster.corrupt(file)
        }
        try cluster.run(.disk(.setDraining(disk, true)))
        try cluster.converge()
        let isDrained = cluster.state.areSpare([disk])
        #expect(cluster.state.drainStalls.map(\.cause) == (isDrained ? [] : [.lostShard]))
        #expect(cluster.state.roots(lostWithout: [disk]).isEmpty == isDrained)
    }

    @Test(arguments: ["4+2", "8+4"], 0..<6)
    func aShardThatAwaitsRepairDoesNotCallForAnotherHost(code: String, removed: Int) throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 5)
        try cluster.add("r", ["s"], as: code)
        let disk = try cluster.holders("s")[removed]
        try cluster.run(.disk(.remove(disk, acceptingLoss: true)))
        #expect(cluster.health("r") == .degraded)
        #expect(cluster.state.survey(offline: []).shardsSharingAHost == 0)
    }

    @Test func aReceiptListsTheWorkingDisksOfItsSigners() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 4)
        try cluster.add("r", ["s"], as: "4+2")
        func strength(signedBy peers: [PeerID]) throws -> Int {
            let state = cluster.state
            let receipt = try #require(state.receipt(of: root, by: peers, at: state.appliedIndex))
            #expect(receipt.format == 4 && receipt.peers == peers)
            #expect(receipt.disks.allSatisfy { state.owner(of: $0.id) == peers[$0.signer] })
            return receipt.shards[0].strength(on: receipt.holders(signedBy: Set(peers.indices)))
        }
        #expect(try [[a, b, c], [a, b], [a]].map(strength) == [3, 1, 0])
        try cluster.setFault(.missing, of: try cluster.holders("s")[0])
        #expect(try strength(signedBy: [a, b, c]) == 2)
    }

    @Test func aReceiptWithoutDisksKeepsItsFormat() throws {
        var cluster = DatasetCluster(peers: "abc")
        try cluster.add("r", ["s"], as: "2+1")
        #expect(
            cluster.state.receipt(of: root, by: [a, b, c], at: cluster.state.appliedIndex)?.format
                == 2)
    }

    @Test(arguments: [(3, 5, false), (4, 5, true), (4, 100_000, false)])
    func onlyASmallUploadOpensWithAHostDown(version: Int, byteCount: Int, opens: Bool) throws {
        var cluster = DatasetCluster(peers: "abc", version: version)
        try cluster.stop([c])
        var options = TestCluster.options("dataset")
        options.policy = try AllocationPolicy(DatasetCluster.redundancy("2+1"))
        options.expectedByteCount = byteCount
        let refusal = cluster.log.run(.openUpload(Names.upload("small"), options)).refusal
        #expect((refusal == nil) == opens)
    }
}
