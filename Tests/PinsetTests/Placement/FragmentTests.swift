import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct FragmentTests {
    private let root = Names.cid("r")

    @Test func anyTwoOfSixPeersMayFailButNotThree() throws {
        var cluster = DatasetCluster(peers: "abcdef")
        try cluster.add("r", ["s", "t"], as: "4+2")
        try cluster.check()
        let state = cluster.state
        #expect(state.shardCount == 2 && state.fragmentCount == 12)
        #expect(state.health(ofRoot: root) == .healthy)
        for first in state.sortedPeers {
            for second in state.sortedPeers where first < second {
                #expect(state.health(ofRoot: root, offline: [first, second]) == .degraded)
                #expect(state.roots(unreadableWithout: first, offline: [second]).isEmpty)
                let third = try #require(state.sortedPeers.first { $0 != first && $0 != second })
                #expect(state.roots(unreadableWithout: third, offline: [first, second]) == [root])
            }
        }
    }

    @Test func peersOnOneHostCountOnce() throws {
        var cluster = DatasetCluster(peers: "a")
        for name in ["b", "c"] {
            try cluster.run(.joinPeer(Names.join(name, host: "x", capacity: 1 << 30)))
        }
        #expect(throws: Refusal.tooFewHosts(found: 2, required: 3)) {
            try cluster.add("r", ["s"], as: "2+1")
        }
        try cluster.add("r", ["s"])
        #expect(throws: Refusal.tooFewHosts(found: 2, required: 3)) {
            try cluster.convert("r", to: "2+1")
        }
    }

    @Test func threeZonesSurviveOneZoneFailure() throws {
        var cluster = DatasetCluster(peers: "a")
        for (name, zone) in zip("bcdefgh", "aaayyzz") {
            try cluster.run(.joinPeer(Names.join("\(name)", zone: "\(zone)", capacity: 1 << 30)))
        }
        try cluster.add("r", ["s", "t", "u"], as: "4+2")
        let tolerance = cluster.state.condition(of: try cluster.log.record(), offline: [])
            .toleratedFailures
        #expect(tolerance == FailureTolerance(hosts: 2, zones: 1))
    }

    @Test func aReplacementPeerInheritsTheFragmentNumber() throws {
        var cluster = DatasetCluster(peers: "abcd")
        let id = try cluster.open(DatasetCluster.redundancy("2+1"))
        try cluster.run(.reserveShard(id, number: 0, byteCount: 101_000))
        let before = try #require(cluster.state.reservation(id, number: 0))
        try cluster.run(.reallocateShard(id, number: 0, excluding: [before.peers[1]]))
        let after = try #require(cluster.state.reservation(id, number: 0))
        #expect(before.peers.map { after.fragmentNumber(of: $0) } == [0, nil, 2])
        #expect(after.fragmentNumbers == [0, 2, 1])
        try cluster.check()
    }

    @Test func aLowerMinimumCommitsEarlyAndRepairAddsTheRest() throws {
        var cluster = DatasetCluster(peers: "abcd")
        let id = try cluster.open(.erasure(ErasureScheme(parsing: "2+2"), minimumFragments: 3))
        try cluster.run(.reserveShard(id, number: 0, byteCount: 101_000))
        let shard = DatasetCluster.shard("s")
        #expect(throws: Refusal.tooFewReceipts(found: 2, required: 3)) {
            try cluster.seal(shard, of: id, number: 0, count: 2)
        }
        try cluster.seal(shard, of: id, number: 0, count: 3)
        try cluster.commit(id, as: "r")
        try cluster.converge()
        #expect(try cluster.holders("s").count == 4)
    }

    @Test func aSmallShardGetsReplicasOfTheSameStrength() throws {
        var cluster = DatasetCluster(peers: "abcdef")
        let id = try cluster.open(DatasetCluster.redundancy("4+2"))
        try cluster.run(.reserveShard(id, number: 0, byteCount: 100))
        try cluster.seal(TestCluster.shard("s"), of: id, number: 0, count: 3)
        try cluster.commit(id, as: "r")
        try cluster.converge()
        #expect(try cluster.record("s").copies.count == 3)
        #expect(cluster.state.fragmentCount == 0)
    }

    @Test func twoLostPeersAreRebuiltOnSpares() throws {
        var cluster = DatasetCluster(peers: "abcdefgh")
        try cluster.add("r", ["s", "t", "u"], as: "4+2")
        let lost = try cluster.holders("s").prefix(2)
        try cluster.stop(lost)
        try cluster.converge()
        #expect(cluster.state.health(ofRoot: root) == .healthy)
        for peer in lost { try cluster.run(.setPeerStatus(peer, .up)) }
        try cluster.converge()
        #expect(try cluster.holders("s").count == 6)
    }

    @Test(arguments: ["s", "t"])
    func theMostEndangeredShardIsRebuiltFirst(endangered: String) throws {
        var cluster = DatasetCluster(peers: "abcd")
        try cluster.add("r", ["s", "t"], as: "2+2")
        let (a, b) = (Names.peer("a"), Names.peer("b"))
        for (shard, peer) in [("s", a), ("t", a), (endangered, b)] {
            for file in cluster.state.files(of: try cluster.record(shard))
            where file.hasGoodCopy(on: peer) {
                try cluster.corrupt(file)
            }
        }
        let tasks = cluster.state.fragmentsToRebuild(by: a, lost: [], limit: 10)
        #expect(tasks.count == 2 && tasks.first?.shard.cid == Names.cid(endangered))
        try cluster.converge()
        #expect(cluster.state.health(ofRoot: root) == .healthy)
    }

    @Test func aDrainWaitsForAHostWithoutAFragment() throws {
        var cluster = DatasetCluster(peers: "abc")
        try cluster.add("r", ["s", "t"], as: "2+1")
        let peer = Names.peer("c")
        try cluster.run(.drainPeer(peer))
        #expect(
            cluster.state.drainStalls == [
                DrainStall(peer: peer, cause: .noTarget, shardCount: 2, roots: [root: "dataset"])
            ])
        #expect(!cluster.state.isSpare(peer))
        cluster.log.join(["d"], capacity: 1 << 30)
        try cluster.converge()
        try cluster.run(.forgetPeer(peer, acceptingLoss: false))
        #expect(cluster.state.health(ofRoot: root) == .healthy)
    }

    @Test func rebalancingKeepsFragmentsOnDistinctPeers() throws {
        var cluster = DatasetCluster(peers: "abc")
        try cluster.add("r", ["s", "t", "u", "v"], as: "2+1")
        cluster.log.join(["a", "b", "c", "d"], capacity: 400_000)
        for move in cluster.state.balancePlan(limit: 10).moves {
            let file = try #require(cluster.state.shard(move.shard))
            try cluster.repair(file.description, .move, on: [move.to])
            try cluster.converge()
        }
        #expect(cluster.state.members.map(\.copyCount) == [3, 3, 3, 3])
    }

    @Test func addingAgainHealsAnUnreadableShard() throws {
        var cluster = DatasetCluster(peers: "abc")
        try cluster.add("r", ["s"], as: "2+1")
        for file in cluster.state.files(of: try cluster.record("s")).suffix(2) {
            try cluster.corrupt(file)
        }
        #expect(cluster.state.health(ofRoot: root) == .unavailable)
        try cluster.add("r", ["s"], as: "2+1")
        #expect(cluster.state.health(ofRoot: root) == .healthy)
        try cluster.check()
    }

    @Test func conversionsNeverLowerTheStrength() throws {
        var cluster = DatasetCluster(peers: "abcdef")
        try cluster.add("r", ["s"], as: "3")
        for (target, fileCount) in [("4+2", 6), ("2+2", 4), ("3", 3)] {
            try cluster.convert("r", to: target)
            let code = try DatasetCluster.redundancy(target).scheme.map(cluster.state.newCode)
            #expect(throws: Refusal.self) {
                try cluster.run(.retireForms(Names.cid("s"), keeping: code))
            }
            try cluster.converge { #expect($0.health(ofRoot: root) == .healthy) }
            #expect(try cluster.holders("s").count == fileCount)
            #expect(try !cluster.record("s").isConverting)
        }
    }

    @Test func aSharedShardHasTheMostTolerantForm() throws {
        var cluster = DatasetCluster(peers: "abcd")
        let small = try cluster.add("q", ["s"], as: "2")
        try cluster.add("r", ["s"], as: "2+2")
        try cluster.converge()
        #expect(try cluster.record("s").copies.isEmpty)
        #expect(cluster.state.layoutsNeedingIndex(limit: 10).map(\.layout).contains(small))
        try cluster.run(.unpin(root))
        try cluster.converge()
        #expect(try cluster.record("s").copies.count == 2)
        #expect(cluster.state.fragmentCount == 0)
    }

    @Test func aReceiptNeedsEnoughDistinctFragments() throws {
        var cluster = DatasetCluster(peers: "abc")
        try cluster.add("r", ["s"], as: "2+1")
        try cluster.add("q", ["t"], as: "2")
        let (state, peers) = (cluster.state, cluster.state.sortedPeers)
        #expect(state.receipt(of: Names.cid("q"), by: peers, at: .beforeFirst)?.format == 1)
        var receipt = try #require(state.receipt(of: root, by: peers, at: .beforeFirst))
        #expect(try RootReceipt(parsing: receipt.text) == receipt)
        #expect(throws: RootReceiptError.notAReceipt) {
            try RootReceipt(parsing: receipt.text.replacing("receipt 2", with: "receipt 1"))
        }
        #expect(receipt.shards[0].strength(on: [0, 2]) == 1)
        #expect(receipt.shards[0].strength(on: [1]) == 0)
        for index in 0..<3 { receipt.shards[0].fragments[index].number = 0 }
        receipt.signatures = [[], [], []]
        #expect(throws: RootReceiptError.tooFewFragments(number: 0)) { try receipt.check() }
    }
}
