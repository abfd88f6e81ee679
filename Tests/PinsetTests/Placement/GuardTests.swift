import Multiformats
import Testing

@testable import Pinset
@testable import ShardPlanner

/// No background job gives up protection that a shard has and that its policy can get.
struct GuardTests {
    private static let shards = (0..<12).map { "s\($0)" }

    private func move(
        _ cluster: DatasetCluster, from source: String, to target: String
    ) throws -> CopyMove {
        let files = cluster.state.files(of: try cluster.record("s"))
        let file = try #require(
            files.first {
                $0.copies.map { cluster.state.owner(of: $0.peer) } == [Names.peer(source)]
            })
        return CopyMove(
            shard: file.description.cid, fileByteCount: file.description.fileByteCount,
            from: file.copies[0].peer, to: DatasetCluster.disk(target))
    }

    @Test(arguments: [8, 9])
    func aRebalancePlansNothingForShardsWithAnOfflineFile(version: Int) throws {
        var cluster = try DatasetCluster(
            zones: "zzz", disks: 2, version: version, capacity: 1 << 19)
        try cluster.add("root", Self.shards, as: "4+2")
        try cluster.addServer(in: "z", disks: 4)
        let planned = try #require(cluster.state.balancePlan(limit: 1).moves.first)
        try cluster.stop([Names.peer("c")])
        #expect(cluster.state.balancePlan(limit: 100).moves.isEmpty)
        #expect(!cluster.state.allows(planned))
    }

    /// Several daemons can each move a fragment of one shard before they see each other's copies.
    @Test(arguments: [8, 9])
    func anOutageAfterTheCopiesLetsNoServerCollectTheFragments(version: Int) throws {
        var cluster = try DatasetCluster(zones: "zzz", disks: 2, version: version)
        try cluster.add("root", ["s"], as: "4+2")
        try cluster.addServer(in: "z", disks: 4)
        for (number, source) in ["a", "a", "b", "b"].enumerated() {
            try cluster.copy(move(cluster, from: source, to: "d\(number + 1)"))
        }
        try cluster.stop([Names.peer("c")])
        while let copy = cluster.state.holders.lazy.compactMap({
            cluster.state.surplusCopies(toDropBy: $0.peer, limit: 1).first
        }).first {
            try cluster.run(.dropSurplus(copy.peer, shard: copy.shard, generation: copy.generation))
            #expect(try cluster.listedTolerance("s").hosts == 1)
        }
        try cluster.start([Names.peer("c")])
        try cluster.converge()
        #expect(try cluster.spread("s").max() == 2)
        #expect(try cluster.holders("s").count == 6)
    }

    @Test(arguments: [8, 9])
    func aRebalanceKeepsAZone(version: Int) throws {
        var cluster = try DatasetCluster(
            zones: "xyz", disks: 4, version: version, capacity: 1 << 18)
        try cluster.add("root", Self.shards, as: "8+4")
        try cluster.addServer(in: "x", disks: 4, capacity: 1 << 18)
        let plan = cluster.state.balancePlan(limit: 100)
        #expect(plan.tolerance?.zones == 1)
        #expect(Set(plan.moves.map { cluster.state.owner(of: $0.from) }) == [Names.peer("a")])
    }

    @Test(arguments: [8, 9])
    func aRefusedMoveKeepsItsSource(version: Int) throws {
        var cluster = try DatasetCluster(zones: "xyz", disks: 4, version: version)
        try cluster.add("root", ["s"], as: "8+4")
        try cluster.addServer(in: "x", disks: 4)
        let harmful = try move(cluster, from: "b", to: "d1")
        try cluster.copy(harmful)
        try cluster.converge()
        // Before cluster version 9, the state accepts only the drop of the source.
        #expect(try cluster.spread("s") == [4, 4, 4, version == 9 ? 0 : 1])
    }

    @Test func newShardsSurviveAZoneAndActivationMovesOnlyThoseThatDoNot() throws {
        var cluster = try DatasetCluster(zones: "xyz", disks: 4, version: 8)
        try cluster.add("kept", ["kept"], as: "8+4")
        try cluster.addServer(in: "x", disks: 4)
        try cluster.add("moved", ["moved"], as: "8+4")
        let holders = try cluster.holders("kept")
        #expect(try cluster.spread("moved") == [3, 3, 3, 3])
        #expect(cluster.health("moved") == .healthy)
        #expect(cluster.state.survey(offline: []).hasZoneAlternative)

        try cluster.run(.activateVersion(9, members: cluster.state.members.map(\.peer)))
        #expect(cluster.health("moved") == .degraded && cluster.health("kept") == .healthy)
        try cluster.add("new", ["new"], as: "8+4")
        try cluster.converge()
        #expect(try cluster.spread("new") == [2, 4, 4, 2])
        #expect(try cluster.spread("moved") == [2, 4, 4, 2])
        #expect(try cluster.holders("kept") == holders)
    }

    @Test func repairTradesNoZoneForAServer() throws {
        var cluster = try DatasetCluster(zones: "xyz", disks: 2)
        try cluster.add("root", ["s"], as: "4+2")
        for _ in 0..<3 { try cluster.addServer(in: "x", disks: 2) }
        try cluster.converge()
        #expect(cluster.health("root") == .healthy)
        #expect(try cluster.spread("s") == [2, 2, 2, 0, 0, 0])
    }

    @Test func aSecondUploadBesideAFullServerDisplacesNoNeededFragment() throws {
        var cluster = try DatasetCluster(zones: "zzz", disks: 3)
        try cluster.add("first", Self.shards, as: "4+2")
        try cluster.setFreeSpace(0, on: "c")
        try cluster.add("second", Self.shards, as: "4+2")
        for _ in 0..<2 {
            #expect(try Self.shards.allSatisfy { try cluster.listedTolerance($0).hosts == 1 })
            try cluster.converge()
        }
    }

    @Test func aConversionWaitsForTheZone() throws {
        var cluster = try DatasetCluster(zones: "xyzx", disks: 4)
        try cluster.add("root", ["s"], as: "2")
        try cluster.setFreeSpace(0, on: "c")
        try cluster.convert("root", to: "8+4")
        try cluster.converge()
        #expect(try cluster.record("s").copies.count >= 2)
        try cluster.setFreeSpace(1 << 24, on: "c")
        try cluster.converge()
        #expect(try cluster.record("s").copies.isEmpty)
        #expect(try cluster.listedTolerance("s").zones == 1)
    }

    @Test(arguments: [false, true])
    func onlyALackOfSpaceLetsACompactionWeakenData(isFull: Bool) throws {
        var cluster = try DatasetCluster(zones: "zzz", disks: 3)
        let layout = try cluster.add("root", ["a", "b"], as: "4+2")
        if isFull {
            try cluster.setFreeSpace(0, on: "c")
        } else {
            try cluster.stop([Names.peer("c")])
        }
        let (old, retiring) = (try ["a", "b"].map(cluster.record), ["a", "b"].map(Names.cid))
        #expect(
            cluster.state.shardsWeakened(byRewriting: old, freeingSpace: true).isEmpty == isFull)
        #expect(
            cluster.state.shardsWeakened(byRewriting: old, freeingSpace: false) == Set(retiring))
        let item = try cluster.rewrite(layout, into: ["ab"], reusing: [])
        let outcome = cluster.log.run(.switchLayouts([item], retiring: retiring))
        #expect(outcome.refusal == (isFull ? nil : .compactionOutdated))
    }

    // MARK: Drains

    /// The other disks of server "a" cannot take the files of "a1".
    private func drainingBesideAFullServer(isFailed: Bool) throws -> (DatasetCluster, PeerID) {
        var cluster = try DatasetCluster(zones: "zzz", disks: 3)
        try cluster.add("root", Self.shards, as: "4+2")
        try cluster.setFreeSpace(0, on: "a")
        let disk = DatasetCluster.disk("a1")
        if isFailed { try cluster.setFault(.missing, of: disk) }
        try cluster.run(.disk(.setDraining(disk, true)))
        try cluster.converge()
        return (cluster, disk)
    }

    @Test func aWorkingDiskIsNotDrainedWhileSpaceIsLacking() throws {
        var (cluster, disk) = try drainingBesideAFullServer(isFailed: false)
        #expect(cluster.state.areSpare([disk]) && !cluster.state.areDrained([disk]))
        #expect(cluster.state.drainStalls.map(\.cause) == [.weaker])
        #expect(cluster.state.drainStalls.first?.awaitedPeers == [Names.peer("a")])
        let removal = Command.disk(.remove(disk, acceptingLoss: false))
        #expect(throws: Refusal.self) { try cluster.run(removal) }
        var impatient = cluster
        try impatient.run(.disk(.remove(disk, acceptingLoss: false, acceptingWeaker: true)))

        try cluster.setFreeSpace(1 << 24, on: "a")
        try cluster.converge()
        try cluster.run(removal)
        #expect(try cluster.tolerance("root")?.hosts == 1)
    }

    @Test func aFailedDiskOfAFullServerIsRemovedAnyway() throws {
        var (cluster, disk) = try drainingBesideAFullServer(isFailed: true)
        try cluster.run(.disk(.remove(disk, acceptingLoss: false)))
        #expect(try cluster.tolerance("root") == FailureTolerance(hosts: 0, zones: 0, disks: 2))
    }

    @Test func aLossThatNoSpacePreventsIsAnnouncedAndAllowed() throws {
        var cluster = try DatasetCluster(zones: "xyz", disks: 3)
        try cluster.add("root", ["s"], as: "4+2")
        let server = cluster.state.withDisks([Names.peer("c")])
        let outlook = try #require(cluster.state.outlook(removing: server))
        #expect(outlook.before.hosts == 1 && outlook.before.zones == 1)
        #expect(outlook.after == Tolerance(zones: 0, hosts: 0, peers: 0, disks: 2))
        try cluster.run(.drainPeer(Names.peer("c")))
        try cluster.converge()
        try cluster.run(.forgetPeer(Names.peer("c"), acceptingLoss: false))
    }

    // MARK: Scans

    @Test func aScanIsBoundedAndRepeatsNothingUntilSpaceAppears() throws {
        var cluster = try DatasetCluster(zones: "zzz", disks: 6)
        try cluster.setFreeSpace(0, on: "c")
        try cluster.add("root", (0..<40).map { "s\($0)" }, as: "4+2")
        let groupCount = cluster.state.placements.groupCount
        try #require(groupCount > 4 && cluster.state.groupsNeedingRepair(lost: []).isEmpty)
        let search = RepairSearch(by: Set(cluster.state.holders.map(\.peer)), limit: 1)
        var scan = RelocationScan(examinationLimit: 4)
        for call in 1...groupCount {
            #expect(scan.next(search, avoiding: [], in: cluster.state).isEmpty)
            #expect(scan.examinedCount == min(4 * call, groupCount))
        }
        #expect(!scan.isInterrupted)
        try cluster.setFreeSpace(1 << 24, on: "c")
        #expect(!scan.next(search, avoiding: [], in: cluster.state).isEmpty)
    }
}
