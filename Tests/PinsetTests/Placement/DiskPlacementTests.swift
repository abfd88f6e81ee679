import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct DiskPlacementTests {
    private let a = Names.peer("a")
    private let b = Names.peer("b")
    private let c = Names.peer("c")

    @Test func eightPlusFourOnThreeServersSurvivesAServerOrFourDisks() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 12)
        try cluster.add("r", ["s", "t"], as: "8+4")
        try cluster.check()
        #expect(try cluster.spread("s") == [4, 4, 4])
        #expect(try Set(cluster.holders("s") + cluster.holders("t")).count > 12)
        #expect(try cluster.tolerance("r") == FailureTolerance(hosts: 1, zones: 0, disks: 4))
        #expect(cluster.health("r") == .healthy)
        #expect(cluster.state.survey(offline: []).shardsSharingAHost == 0)
        #expect(cluster.state.roots(unreadableWithout: a).isEmpty)
        #expect(cluster.state.roots(unreadableWithout: a, offline: [b]) == [Names.cid("r")])
        let decision = try cluster.record("s").decision
        #expect(decision.rulesVersion == AllocationRules.sharingHostsByTolerance)
    }

    @Test func theFailureDomainHostKeepsOneFragmentPerServer() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 4, domain: nil)
        #expect(throws: Refusal.tooFewHosts(found: 3, required: 6)) {
            try cluster.add("r", ["s"], as: "4+2")
        }
        try cluster.add("r", ["s"], as: "2+1")
        #expect(try cluster.spread("s") == [1, 1, 1])
        try cluster.run(.disk(.configure(a, storesShards: false, failureDomain: .disk)))
        #expect(cluster.state.failureDomain == .disk)
        #expect(throws: Refusal.tooFewDisks(found: 12, required: 14)) {
            try cluster.add("q", ["t"], as: "10+4")
        }
        try cluster.run(.disk(.configure(b, storesShards: false, failureDomain: .host)))
        #expect(cluster.state.failureDomain == .host)
        try cluster.check()
    }

    @Test func anUploadWithAServerDownIsSpreadWhenItReturns() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 6)
        try cluster.stop([c])
        try cluster.add("r", ["s"], as: "8+4")
        #expect(try cluster.spread("s") == [6, 6, 0])
        #expect(cluster.health("r") == .degraded)
        try cluster.start([c])
        try cluster.converge()
        #expect(try cluster.spread("s") == [4, 4, 4])
        #expect(cluster.health("r") == .healthy)
    }

    @Test(arguments: [("8+4", 9, [4, 4, 4], [6, 6]), ("3", 2, [1, 1, 1], [1, 2])])
    func repairWaitsForADownServerOnceOneMoreDiskMayFail(
        redundancy: String, waitingCount: Int, returned: [Int], removed: [Int]
    ) throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 8)
        try cluster.add("r", ["s"], as: redundancy)
        try cluster.stop([c])
        try cluster.converge()
        #expect(try cluster.spread("s").reduce(0, +) == waitingCount)

        var other = cluster
        try other.start([c])
        try other.converge()
        #expect(try other.spread("s") == returned)

        try cluster.run(.forgetPeer(c, acceptingLoss: true))
        try cluster.converge()
        #expect(try cluster.spread("s").sorted() == removed)
        #expect(cluster.state.holders.count == 16)
    }

    @Test func aFailedDiskIsRebuiltOnItsOwnServerAndMayReturn() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 4)
        try cluster.add("r", ["s"], as: "4+2")
        let disk = try #require(cluster.holders("s").first)
        try cluster.setFault(.hung, of: disk)
        #expect(cluster.state.downPeers == [disk] && cluster.health("r") == .degraded)
        try cluster.converge()
        #expect(try cluster.spread("s") == [2, 2, 2])
        try cluster.setFault(nil, of: disk)
        try cluster.converge()
        #expect(try cluster.spread("s") == [2, 2, 2] && cluster.holders("s").count == 6)
    }

    @Test func aDiskWithAFaultStaysDownWhenItsServerRestarts() throws {
        var cluster = try DatasetCluster(servers: "a", disks: 2)
        let disk = DatasetCluster.disk("a1")
        try cluster.setFault(.missing, of: disk)
        try cluster.stop([a])
        #expect(cluster.state.downPeers.count == 3)
        try cluster.start([a])
        #expect(cluster.state.downPeers == [disk])
        #expect(throws: Refusal.self) { try cluster.run(.disk(.setFault(disk, by: b, nil))) }
        try cluster.check()
    }

    @Test func aDiskIsRemovedOnlyAfterItsDrain() throws {
        var cluster = try DatasetCluster(servers: "a", disks: 4)
        try cluster.add("r", ["s"], as: "2+1")
        let disk = try #require(cluster.holders("s").first)
        let removal = Command.disk(.remove(disk, acceptingLoss: false))
        #expect(throws: Refusal.self) { try cluster.run(removal) }
        try cluster.run(.disk(.setDraining(disk, true)))
        try cluster.converge()
        try cluster.run(removal)
        #expect(cluster.state.holders.count == 3 && cluster.health("r") == .healthy)
        try cluster.check()
    }

    @Test func allocationsAndEveryPeerNameServers() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 3)
        try cluster.add("r", ["s"], as: "2+1", allowed: "b")
        try cluster.add("q", ["t"], as: "-1")
        try cluster.converge()
        #expect(try cluster.spread("s") == [0, 3, 0] && cluster.spread("t") == [1, 1, 1])
        #expect(cluster.health("r") == .healthy && cluster.health("q") == .healthy)
    }

    @Test func aReplicaOnEveryPeerDoesNotWeakenAnotherUserOfTheShard() throws {
        var cluster = try DatasetCluster(servers: "a", disks: 6)
        try cluster.add("r", ["s"], as: "4+2")
        try cluster.add("q", ["s", "t"], as: "-1")
        try cluster.converge()
        #expect(cluster.state.strength(of: try cluster.record("s")) == 3)
        #expect(try cluster.spread("t") == [1])
    }

    @Test func mergingDaemonsMovesNoFileAndFencesTheFormerPeer() throws {
        var cluster = try DatasetCluster(hosts: "xxyyzz")
        try cluster.add("r", ["s", "t"], as: "2+1")
        let before = try cluster.holders("s") + cluster.holders("t")
        for (merged, owner) in [("b", "a"), ("d", "c"), ("f", "e")] {
            #expect(throws: Refusal.self) { try cluster.attach(merged, to: owner) }
            try cluster.stop([Names.peer(merged)])
            #expect(throws: Refusal.self) { try cluster.attach(merged, to: owner, epoch: 0) }
            try cluster.attach(merged, to: owner)
        }
        let index = cluster.state.appliedIndex
        try cluster.converge()
        #expect(cluster.state.appliedIndex == index && cluster.health("r") == .healthy)
        #expect(try cluster.holders("s") + cluster.holders("t") == before)
        #expect(cluster.state.members.map(\.name) == ["a", "c", "e"])
        #expect(throws: Refusal.self) { try cluster.label("b", host: "x") }
    }

    @Test func aRepairOnADataDirectoryDoesNotChooseADiskOfItsPeer() throws {
        var cluster = try DatasetCluster(hosts: "xy")
        try cluster.add("r", ["s", "t"], as: "1", on: "a")
        try cluster.add("q", ["u"], as: "1", on: "b")
        try cluster.attach("b1", to: "b")
        try cluster.repair(DatasetCluster.shard("s"), .move, on: [b])
        #expect(try cluster.holders("s") == [a, b])
    }

    @Test func aSmallShardOfACodedUploadNeedsOnlyItsReplicas() throws {
        var cluster = try DatasetCluster(hosts: "xyz")
        try cluster.stop([c])
        let id = try cluster.open(DatasetCluster.redundancy("2+1"))
        try cluster.run(.reserveShard(id, number: 0, byteCount: 1000))
        #expect(cluster.state.reservation(id, number: 0)?.peers.sorted() == [a, b])
        let growth = Command.extendReservation(id, number: 0, byteCount: 100_000)
        #expect(throws: Refusal.self) { try cluster.run(growth) }
        try cluster.start([c])
        try cluster.run(growth)
        #expect(cluster.state.reservation(id, number: 0)?.fragmentNumbers == [0, 1, 2])
        try cluster.check()
    }

    @Test(arguments: ["2", "4+2"])
    func disksOfOneToFourTimesTheSizeFillEvenly(redundancy: String) throws {
        let unit = redundancy == "2" ? 6 << 20 : 5 << 20
        var cluster = try DatasetCluster(servers: "abc", disks: 8) { unit * ($0 % 4 + 1) }
        var planner = cluster.state.planner
        let policy = try AllocationPolicy(DatasetCluster.redundancy(redundancy))
        let (size, total) = (120_000, cluster.state.holders.reduce(0) { $0 + $1.capacityByteCount })
        let file = policy.erasure?.largestFragmentByteCount(shardByteCount: size) ?? size
        var (used, number) = ([PeerID: Int](), 0)
        while used.values.reduce(0, +) < total / 10 * 8 {
            let chosen = try planner.place(
                Names.upload("u"), number: number, fileByteCount: size, policy: policy)
            for disk in chosen { used[disk, default: 0] += file }
            number += 1
        }
        let fills = cluster.state.holders.map {
            Double(used[$0.peer] ?? 0) / Double($0.capacityByteCount)
        }
        #expect(try #require(fills.max()) - #require(fills.min()) <= 0.03)
        try cluster.check()
    }
}
