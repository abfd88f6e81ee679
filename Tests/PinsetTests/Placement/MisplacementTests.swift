import Multiformats
import SeededRandom
import ShardPlanner
import Testing

@testable import Pinset

struct MisplacementTests {
    private static let shards = (0..<6).map { "s\($0)" }

    @Test(arguments: [("1", 2), ("3", 2), ("1", 3), ("3", 3)])
    func anUpdateLeavesReplicasOnDistinctHosts(from: String, version: Int) throws {
        var cluster = try DatasetCluster(hosts: "xxxy", version: version)
        try cluster.add("r", Self.shards, as: from, on: "")
        try cluster.convert("r", to: "2")
        try cluster.converge()
        for shard in Self.shards {
            let names = try cluster.holderNames(shard)
            #expect(names.count == 2 && names.contains("d"))
        }
    }

    @Test func repairPrefersAnotherHostToAnEmptierPeer() throws {
        var cluster = try DatasetCluster(hosts: "xxyz")
        try cluster.add("ballast", ["b"], as: "1", on: "d")
        try cluster.add("r", ["s"], as: "2", on: "ac")
        try cluster.stop(DatasetCluster.peers("c"))
        try cluster.converge()
        #expect(try cluster.holderNames("s") == "acd")
    }

    @Test func fourReplicasUseFourHostsAlthoughOneZoneHasOnlyOne() throws {
        var cluster = try DatasetCluster(hosts: "wwxyz", zones: "11222")
        try cluster.add("r", ["s"], as: "4", on: "")
        #expect(try cluster.tolerance("r") == FailureTolerance(hosts: 3, zones: 1))
    }

    @Test(arguments: ["2", "2+1"])
    func aChangedLabelDegradesARootUntilRepairMovesAFile(redundancy: String) throws {
        var cluster = try DatasetCluster(hosts: "wxyz")
        try cluster.add("r", ["s"], as: redundancy, on: redundancy == "2" ? "ab" : "abc")
        try cluster.label("b", host: "w")
        try cluster.check()
        #expect(cluster.health("r") == .degraded)
        #expect(cluster.state.survey(offline: []).shards.misplaced == 1)
        let relocation = try #require(
            cluster.state.sortedPeers.compactMap { cluster.state.relocation(by: $0) }.first)
        #expect(relocation.cause.kind == .spread)
        #expect(DatasetCluster.peers("ab").map(Optional.init).contains(relocation.cause.source))
        let shard = Names.cid("s")
        try cluster.converge { state in
            #expect(state.shard(shard).map { state.strength(of: $0) } ?? 0 >= 2)
        }
        #expect(cluster.health("r") == .healthy)
        #expect(try cluster.tolerance("r")?.hosts == 1)
    }

    @Test func aCorruptFragmentIsRebuiltInPlaceAlthoughItsHostHasAnother() throws {
        var cluster = try DatasetCluster(hosts: "xyz")
        try cluster.add("r", ["s"], as: "2+1")
        for name in ["b", "c"] { try cluster.label(name, host: "x") }
        try cluster.corrupt(cluster.state.files(of: cluster.record("s"))[1])
        try cluster.converge()
        #expect(cluster.state.strength(of: try cluster.record("s")) == 2)
    }

    @Test func aShardThatCannotBeSpreadIsHealthyAndCounted() throws {
        var cluster = try DatasetCluster(hosts: "xx")
        try cluster.add("r", ["s"], as: "2", on: "")
        #expect(cluster.health("r") == .healthy)
        #expect(cluster.state.survey(offline: []).shardsSharingAHost == 1)
        try cluster.label("c", host: "y")
        #expect(cluster.health("r") == .degraded)
        try cluster.converge()
        #expect(try cluster.holderNames("s").contains("c"))
        #expect(cluster.state.survey(offline: []).shardsSharingAHost == 0)
    }

    @Test func aZoneThatReturnsKeepsItsFragments() throws {
        var cluster = try DatasetCluster(hosts: "vwxyz", zones: "11223")
        try cluster.add("r", Self.shards, as: "2+1", on: "")
        try cluster.stop(DatasetCluster.peers("e"))
        try cluster.converge()
        #expect(cluster.health("r") == .degraded)
        try cluster.start(DatasetCluster.peers("e"))
        try cluster.converge()
        #expect(try cluster.tolerance("r") == FailureTolerance(hosts: 1, zones: 1))
        #expect(cluster.health("r") == .healthy)
    }

    @Test func fragmentsMoveOnlyIfTheResultSurvivesMore() throws {
        var cluster = try DatasetCluster(hosts: "wxyz", zones: "1112")
        try cluster.add("r", ["s"], as: "2+1", on: "abc")
        try cluster.converge()
        #expect(try cluster.holderNames("s") == "abc")
        #expect(cluster.state.survey(offline: []).shardsNeedingEveryZone == 1)
        try cluster.label("e", host: "v", zone: "3")
        try cluster.converge()
        #expect(try cluster.holderNames("s").hasSuffix("de"))
    }

    @Test(arguments: [("2", "ab", "cd"), ("2+1", "abc", "def")])
    func usersWithDisjointAllocationsEachGetTheirFiles(
        redundancy: String, first: String, second: String
    ) throws {
        var cluster = try DatasetCluster(hosts: "uvwxyz")
        let base = try cluster.add("old", ["s"], as: redundancy, allowed: first)
        try cluster.add("new", ["t"], as: redundancy, allowed: second, base: base, reusing: ["s"])
        #expect(cluster.health("old") == .healthy && cluster.health("new") == .degraded)
        try cluster.converge()
        #expect(try cluster.holderNames("s") == first + second)
        #expect(cluster.health("new") == .healthy)
        try cluster.run(.unpin(Names.cid("old")))
        try cluster.converge()
        #expect(try cluster.holderNames("s") == second)
    }

    @Test(arguments: [2, 3])
    func aCodedUserDoesNotTakeAShardOutOfAnothersAllocations(version: Int) throws {
        var cluster = try DatasetCluster(hosts: "wxyz", version: version)
        let base = try cluster.add("old", ["s"], as: "2", allowed: "ab")
        let id = try cluster.open(DatasetCluster.redundancy("2+2"), base: base)
        try cluster.fill(id, [], reusing: ["s"])
        try cluster.run(.activateVersion(3, members: cluster.state.sortedPeers))
        try cluster.converge()
        #expect(try cluster.record("s").codings.isEmpty)
        #expect(try cluster.holderNames("s").hasPrefix("ab") && cluster.holders("s").count == 3)
    }

    @Test(arguments: ["2", "2+1"])
    func aShardStaysReplicatedIfAUserAllowsEnoughPeersButTooFewHosts(redundancy: String) throws {
        var cluster = try DatasetCluster(hosts: "wwxyz")
        let base = try cluster.add("wide", ["s"], as: "2+2")
        try cluster.add(
            "narrow", ["t"], as: redundancy, allowed: "abcd", base: base, reusing: ["s"])
        try cluster.converge()
        #expect(try cluster.record("s").codings.isEmpty)
        #expect(cluster.health("wide") == .healthy && cluster.health("narrow") == .healthy)
    }

    @Test func aShardIsCodedIfEveryUserAllowsThePeersOfTheCodedOne() throws {
        var cluster = try DatasetCluster(hosts: "vwxyz")
        let base = try cluster.add("coded", ["s"], as: "2+2", allowed: "abcd")
        try cluster.add("plain", ["t"], as: "2", allowed: "abcde", base: base, reusing: ["s"])
        try cluster.converge()
        #expect(try cluster.record("s").copies.isEmpty)
        #expect(cluster.health("coded") == .healthy && cluster.health("plain") == .healthy)
    }

    @Test func anAddCannotGiveAPinACodeThatItsAllocationsCannotHold() throws {
        var cluster = try DatasetCluster(hosts: "wxyz")
        try cluster.add("r", ["s"], as: "2", allowed: "ab")
        #expect(throws: Refusal.tooFewHosts(found: 2, required: 3)) {
            try cluster.add("r", ["s"], as: "2+1", allowed: "")
        }
    }

    @Test func aPinThatAllowsARemovedPeerCanStillBeIndexed() throws {
        var cluster = try DatasetCluster(hosts: "xyz")
        let allowed = DatasetCluster.peers("ac")
        try cluster.run(.forgetPeer(allowed[1], acceptingLoss: false))
        let id = try cluster.open(for: .index, allowed: allowed)
        try cluster.fill(id, ["i"])
        #expect(try cluster.holderNames("i") == "a")
        #expect(throws: Refusal.unknownPeer(allowed[1])) { try cluster.open(allowed: allowed) }
    }

    @Test func aVersionForEveryPeerWaitsUntilItsReusedShardsAreOnAll() throws {
        var cluster = try DatasetCluster(hosts: "xyz")
        let base = try cluster.add("old", ["s"], as: "1", allowed: "c")
        let id = try cluster.open(.replicas(min: -1, max: -1), base: base)
        try cluster.fill(id, [], reusing: ["s"])
        #expect(cluster.state.shardCountBelowRedundancy(of: id) == 1)
        try cluster.converge()
        #expect(cluster.state.shardCountBelowRedundancy(of: id) == 0)
    }

    /// Even a host that is labelled with several zones must not make files move back and forth.
    @Test(arguments: 0..<12 as Range<UInt64>)
    func repairConvergesUnderAnyLabels(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var cluster = try DatasetCluster(hosts: "uvwxyz")
        let base = try cluster.add("old", ["s"], as: ["2", "3", "2+1"][Int(seed % 3)], on: "")
        let allowed = String("abcdef".shuffled(using: &random).prefix(4))
        try cluster.add("new", ["t"], as: "2", allowed: allowed, base: base, reusing: ["s"])
        for _ in 0..<3 {
            for name in "abcdef" {
                try cluster.label(
                    String(name), host: "wxyz".randomElement(using: &random) ?? "w",
                    zone: "123".randomElement(using: &random))
            }
            try cluster.converge()
        }
    }
}
