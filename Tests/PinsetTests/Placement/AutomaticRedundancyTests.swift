import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct AutomaticRedundancyTests {
    private static let shardByteCount = 101_000
    private var tracker = GrowthTracker(settlingPeriod: .seconds(3600))

    @Test mutating func singleReplicasOfVersion9AreRaisedOnceVersion10IsActive() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 1, version: 9)
        try cluster.addAutomatically("root", ["s"])
        #expect(tracker.adaptation(in: cluster.state, at: .zero) == nil)

        try cluster.run(.activateVersion(10, members: cluster.state.members.map(\.peer)))
        try adapt(&cluster)

        #expect(try cluster.spread("s").sorted() == [0, 1, 1])
        #expect(try cluster.datasetRedundancy == .automatic(.replicas(2)))
    }

    @Test mutating func aChosenSingleReplicaStaysUntilTheChoiceIsLeftToTheCluster() throws {
        var cluster = try DatasetCluster(servers: "a", disks: 1, version: 10)
        try cluster.addAutomatically("root", ["s"])
        try cluster.convert("root", to: "1")
        for number in 2...4 { try cluster.attach("a\(number).", to: "a") }
        try adapt(&cluster)
        #expect(try cluster.holders("s").count == 1)

        var change = DatasetChange()
        change.pin.isAutomatic = true
        try cluster.run(.catalog(.changeDataset(cluster.dataset, change)))
        try cluster.converge()
        #expect(try cluster.record("s").codings.map(\.scheme.description) == ["2+2"])
    }

    @Test func theNextWriteIsProtectedAsSoonAsThereIsASecondDisk() throws {
        var cluster = try DatasetCluster(servers: "a", disks: 1, version: 10)
        try cluster.addAutomatically("root", ["s"])
        try cluster.attach("a2.", to: "a")
        #expect(try cluster.datasetRedundancy == .automatic(.replicas(2)))
    }

    @Test(arguments: [false, true])
    mutating func aCodeIsReplacedOnlyAfterTheMembersHaveSettled(getsThirdServer: Bool) throws {
        var cluster = try DatasetCluster(servers: "a", disks: 12, version: 10)
        try cluster.addAutomatically("root", ["s"])
        try cluster.join("b", diskCount: 12)
        try adapt(&cluster, at: .zero)
        try adapt(&cluster, at: .seconds(3599))
        #expect(try cluster.datasetRedundancy?.scheme?.description == "8+4")

        if getsThirdServer { try cluster.join("c", diskCount: 12) }
        try adapt(&cluster, at: .seconds(3600))
        try adapt(&cluster, at: .seconds(7200))

        #expect(try cluster.spread("s") == (getsThirdServer ? [4, 4, 4] : [4, 4]))
    }

    @Test func aWriteDuringAnOutageIsDegradedUntilRepairCompletesIt() throws {
        var cluster = try DatasetCluster(servers: "a", disks: 6, version: 10)
        try cluster.setFault(.missing, of: DatasetCluster.disk("a1"))
        try cluster.addAutomatically("root", ["s"])
        #expect(try cluster.holders("s").count == 5)

        try cluster.setFault(nil, of: DatasetCluster.disk("a1"))
        #expect(cluster.state.health(ofRoot: Names.cid("root")) == .degraded)
        try cluster.converge()
        #expect(try cluster.holders("s").count == 6)
        #expect(cluster.state.health(ofRoot: Names.cid("root")) == .healthy)
    }

    @Test(arguments: [(2, 1), (6, 2)])
    func aWriteThatWouldSurviveNoDiskIsRefused(diskCount: Int, failedCount: Int) throws {
        var cluster = try DatasetCluster(servers: "a", disks: diskCount, version: 10)
        for number in 1...failedCount {
            try cluster.setFault(.missing, of: DatasetCluster.disk("a\(number)"))
        }
        #expect(throws: Refusal.self) { try cluster.addAutomatically("root", ["s"]) }
    }

    @Test func aFullDiskExcusesNoFragment() throws {
        var cluster = try DatasetCluster(servers: "a", disks: 4, version: 10) { _ in 1 << 20 }
        let filler = try cluster.open(.singleReplica)
        try cluster.run(.reserveShard(filler, number: 0, byteCount: 1 << 20))
        #expect(throws: Refusal.self) { try cluster.addAutomatically("root", ["s"]) }
    }

    @Test mutating func storedShardsFollowUpToTheLimitAndNoWriteWaitsForThem() throws {
        let capacity = 20 * Self.shardByteCount
        var cluster = try DatasetCluster(servers: "abc", disks: 1, version: 9) { _ in capacity }
        let names = (0..<42).map { "s\($0)" }
        let base = try cluster.addAutomatically("root", names)
        try cluster.run(.activateVersion(10, members: cluster.state.members.map(\.peer)))
        try adapt(&cluster)

        #expect(cluster.state.holders.allSatisfy { $0.usedByteCount == capacity * 80 / 100 })
        let shortfall = try #require(cluster.state.growthShortfall)
        #expect(shortfall.shardCount == 36)
        #expect(shortfall.missingByteCount == 45 * Self.shardByteCount)

        let next = try cluster.open(.automatic(.replicas(2)), base: base)
        try cluster.fill(next, ["new"], reusing: names)
        #expect(cluster.state.awaitedShardCount(of: next) == 0)
        try cluster.commit(next, as: "next")
        #expect(try cluster.holders("new").count == 2)

        try cluster.join("d", diskCount: 3, capacity: capacity)
        #expect(cluster.state.growthShortfall == nil)
        try cluster.converge()
        #expect(cluster.state.survey(offline: []).shards.underReplicated == 0)
    }

    @Test mutating func theReplicaBetweenTwoCodesStaysBelowTheLimit() throws {
        // Each disk can take a fragment of both codes, but not a fragment and a replica.
        let capacity = Self.shardByteCount * 5 / 4
        var cluster = try DatasetCluster(servers: "a", disks: 12, version: 10) { _ in capacity }
        try cluster.addAutomatically("root", ["s"])
        try cluster.join("b", diskCount: 12, capacity: capacity)
        for now in [Duration.zero, .seconds(3600)] {
            if let command = tracker.adaptation(in: cluster.state, at: now) {
                try cluster.run(command)
            }
        }
        #expect(try cluster.datasetRedundancy?.scheme?.description == "4+4")

        var plans = RepairPlans()
        #expect(cluster.state.pendingConversions(lost: [], plans: &plans).isEmpty)
        #expect(cluster.state.growthShortfall?.shardCount == 1)
    }

    @Test func theRepairOfALostReplicaMayExceedTheLimit() throws {
        let capacity = 10 * Self.shardByteCount
        var cluster = try DatasetCluster(servers: "a", disks: 3, version: 10) { _ in capacity }
        try cluster.addAutomatically("root", (0..<9).map { "s\($0)" })
        try cluster.setFault(.missing, of: DatasetCluster.disk("a1"))
        try cluster.converge()
        #expect(cluster.state.health(ofRoot: Names.cid("root")) == .healthy)
    }

    @Test(arguments: [false, true])
    func aSmallFullServerRefusesOnlyAChosenRedundancy(isAutomatic: Bool) throws {
        var cluster = try DatasetCluster(servers: "a", disks: 2, version: 10)
        try cluster.join("b", diskCount: 1, capacity: 1000)
        var options = TestCluster.options("dataset", copies: 2)
        if isAutomatic { options.policy = try AllocationPolicy(.automatic(.replicas(2))) }
        options.request = ClaimRequest()
        options.request?.refusesWeakerPlacement = true
        let id = Names.upload("strict")
        try cluster.run(.openUpload(id, options))
        let outcome = cluster.log.run(.reserveShard(id, number: 0, byteCount: Self.shardByteCount))
        #expect(outcome.refusal == (isAutomatic ? nil : .weakerPlacement))
    }

    @Test func theReturnOfAServerDoesNotRefuseAShardThatWasPlacedWithoutIt() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 4, version: 10)
        var options = TestCluster.options("dataset", copies: 2)
        options.policy = try AllocationPolicy(cluster.state.automaticRedundancy(on: []))
        options.request = ClaimRequest()
        options.request?.refusesWeakerPlacement = true
        let id = Names.upload("long")
        try cluster.stop([Names.peer("a")])
        try cluster.run(.openUpload(id, options))
        try cluster.run(.reserveShard(id, number: 0, byteCount: Self.shardByteCount))
        try cluster.start([Names.peer("a")])

        let failed = try #require(cluster.state.reservation(id, number: 0)?.peers.first)
        let outcome = cluster.log.run(.reallocateShard(id, number: 0, excluding: [failed]))

        #expect(outcome.refusal == nil)
    }

    @Test(arguments: [1, 2])
    func aFullServerRefusesNewHoldersForAShardThatWasPlacedWithoutIt(failedCount: Int) throws {
        var cluster = try DatasetCluster(servers: "a", disks: 4, version: 10)
        try cluster.join("b", diskCount: 1, capacity: Self.shardByteCount / 2)
        var options = TestCluster.options("dataset", copies: 2)
        options.request = ClaimRequest()
        options.request?.refusesWeakerPlacement = true
        let id = Names.upload("long")
        try cluster.stop([Names.peer("b")])
        try cluster.run(.openUpload(id, options))
        try cluster.run(.reserveShard(id, number: 0, byteCount: Self.shardByteCount))
        try cluster.start([Names.peer("b")])

        let holders = try #require(cluster.state.reservation(id, number: 0)?.peers)
        let failed = Array(holders.prefix(failedCount))
        let outcome = cluster.log.run(.reallocateShard(id, number: 0, excluding: failed))

        #expect(outcome.refusal == .weakerPlacement)
    }

    /// Version 9 must still place it, so that its log replays.
    @Test(arguments: [9, 10])
    func aFullServerLeavesNoSpareUploadForTheNextWrite(version: Int) throws {
        var cluster = try DatasetCluster(servers: "a", disks: 2, version: version)
        try cluster.join("b", diskCount: 1, capacity: Self.shardByteCount)
        var options = TestCluster.options("dataset", copies: 2)
        options.request = ClaimRequest()
        options.request?.refusesWeakerPlacement = true
        let id = Names.upload("last")
        try cluster.run(.openUpload(id, options))
        try cluster.run(.reserveShard(id, number: 0, byteCount: Self.shardByteCount))
        let shard = DatasetCluster.shard("s")
        let holders = try #require(cluster.state.reservation(id, number: 0)).peers
        let spare = SpareUpload(id: Names.upload("spare"), byteCount: Self.shardByteCount)
        let files = FinalSeal.Files.replicas(
            shard, receipts: cluster.log.receipts(holders, of: shard))

        try cluster.run(FinalSeal(id, number: 0, files, then: .init(successor: spare)).command)

        #expect((cluster.state.upload(spare.id) == nil) == (version == 10))
    }

    @Test func version9RefusesTheNewRedundancies() throws {
        var cluster = try DatasetCluster(servers: "a", disks: 2, version: 9)
        for redundancy in [Redundancy.singleReplica, .automatic(.replicas(2))] {
            #expect(throws: Refusal.badArgument("the command requires cluster version 10")) {
                try cluster.open(redundancy)
            }
        }
    }

    private mutating func adapt(_ cluster: inout DatasetCluster, at now: Duration = .zero) throws {
        while let command = tracker.adaptation(in: cluster.state, at: now) {
            try cluster.run(command)
        }
        try cluster.converge()
    }
}

extension DatasetCluster {
    fileprivate var datasetRedundancy: Redundancy? {
        get throws { state.redundancy(of: try #require(state.dataset(dataset))) }
    }

    @discardableResult
    fileprivate mutating func addAutomatically(_ root: String, _ shards: [String]) throws
        -> UploadID
    {
        let id = try open(state.automaticRedundancy(on: []))
        try fill(id, shards)
        try commit(id, as: root)
        return id
    }

    fileprivate mutating func join(_ name: String, diskCount: Int, capacity: Int = 1 << 40) throws {
        try run(.joinPeer(Names.join(name, capacity: 0)))
        try run(.disk(.configure(Names.peer(name), storesShards: false, failureDomain: .disk)))
        for number in 1...diskCount {
            try attach("\(name)\(number).", to: name, capacity: capacity)
        }
    }
}
