import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

extension DatasetCluster {
    /// Bob adds the root "r" with the same shard as Alice.
    fileprivate mutating func addAsBob(_ redundancy: String) throws {
        var options = try options(for: "mine", requesting: redundancy)
        options.owner = "bob"
        try finish(begin("r", with: options), as: "r", isExplicit: true)
    }

    fileprivate mutating func addLocked(_ redundancy: String) throws {
        try addVersion("r", requesting: redundancy)
        let end = LogTime(millisecondsSinceEpoch: state.logTime.millisecondsSinceEpoch + 1 << 30)
        try run(.catalog(.lockClaims(state.claims(on: Names.cid("r")).map(\.id), until: end)))
    }

    fileprivate mutating func setCode(_ code: String) throws {
        var change = DatasetChange()
        change.pin.erasure = try ErasureScheme(parsing: code)
        try run(.catalog(.changeDataset(dataset, change)))
    }
}

struct SharedCodeTests {
    private let c = Names.peer("c")

    @Test(arguments: [
        ("4+2", "9+3", "6+3", 1), ("9+3", "4+2", "6+3", 1), ("8+4", "16+5", "10+5", 1),
        ("4+2", "8+4", "8+4", 1), ("2", "8+4", "8+4", 1), ("3", "8+4", "2+4", 2),
        ("3", "9+3", "4", 2),
    ])
    func aSharedShardSurvivesWhatEachOwnerAskedFor(
        first: String, second: String, expected: String, hosts: Int
    ) throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 12)
        try cluster.addVersion("r", requesting: first)
        try cluster.addAsBob(second)
        let before = try #require(try cluster.tolerance("r"))
        try cluster.converge { state in
            let now = state.shard(Names.cid("r")).flatMap {
                state.toleratedFailures(of: $0, offline: [])
            }
            #expect(now?.hosts ?? 0 >= before.hosts)
        }
        let shard = try cluster.record("r")
        #expect(try shard.redundancy == DatasetCluster.redundancy(expected) && !shard.isConverting)
        #expect(try cluster.tolerance("r")?.hosts == hosts)
        let claim = try #require(cluster.state.version(.latest, of: cluster.dataset))
        let record = try #require(cluster.state.record(of: claim, withOwnPolicy: true))
        #expect(
            cluster.state.condition(of: record, offline: []).sharedRedundancies == [
                shard.redundancy
            ])
    }

    @Test func theCodeOfASharedShardFollowsTheServers() throws {
        var cluster = try DatasetCluster(servers: "abcd", disks: 4)
        try cluster.addVersion("r", requesting: "4+2")
        try cluster.addAsBob("9+3")
        #expect(try cluster.record("r").redundancy == DatasetCluster.redundancy("9+3"))
        try cluster.run(.drainPeer(c))
        #expect(try cluster.record("r").redundancy == DatasetCluster.redundancy("6+3"))
        try cluster.converge()
        #expect(try cluster.spread("r") == [3, 3, 0, 3])
    }

    @Test(arguments: ["8+4", "9+3"])
    func theOldCodeStaysUntilTheNewOneIsSpread(code: String) throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 8)
        try cluster.addVersion("r", requesting: "4+2")
        try cluster.stop([c])
        try cluster.addAsBob(code)
        try cluster.converge()
        #expect(try cluster.record("r").codings(of: ErasureScheme(parsing: "4+2")).count == 1)
        try cluster.start([c])
        try cluster.converge()
        #expect(try !cluster.record("r").isConverting && cluster.tolerance("r")?.hosts == 1)
    }

    @Test func aLayoutIsNotReplacedByOneThatNeedsEveryServer() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 4)
        try cluster.addLocked("4+2")
        let id = try cluster.begin("s", with: cluster.options(for: "copy", requesting: "9+3"))
        try cluster.finish(id, as: "r", isExplicit: true)
        #expect(cluster.state.shard(Names.cid("r")) != nil)
        try cluster.converge()
        try cluster.run(.confirmLayout(Names.cid("r"), layout: id))
        #expect(cluster.state.shard(Names.cid("r")) == nil)
        #expect(try cluster.tolerance("r")?.hosts == 1)
    }

    @Test func zonesCountFromClusterVersion4() throws {
        var cluster = DatasetCluster(peers: "", version: 1)
        for (number, name) in "abcdefghijkl".enumerated() {
            var join = Names.join(String(name), capacity: 1 << 40)
            join.zone = "zone \(number % 3)"
            try cluster.run(.joinPeer(join))
        }
        try cluster.run(.activateVersion(3, members: cluster.state.sortedPeers))
        try cluster.addVersion("r", requesting: "4+2")
        try cluster.addAsBob("9+3")
        #expect(try cluster.record("r").redundancy == DatasetCluster.redundancy("9+3"))
        try cluster.run(.activateVersion(4, members: cluster.state.sortedPeers))
        #expect(try cluster.record("r").redundancy == DatasetCluster.redundancy("6+3"))
        try cluster.converge()
        #expect(try cluster.tolerance("r")?.zones == 1)
    }

    @Test func aLockRefusesACodeThatSurvivesFewerServers() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 4)
        try cluster.addLocked("4+2")
        let claim = try #require(cluster.state.version(.latest, of: cluster.dataset))
        let end = try #require(claim.lockedUntil)
        let refusal = Refusal.catalog(.locked(reference: claim.reference, until: end))
        for code in ["7+2", "9+3"] {
            #expect(throws: refusal) { try cluster.setCode(code) }
            #expect(throws: refusal) { try cluster.convert("r", to: code) }
            #expect(throws: refusal) { try cluster.addVersion("r", requesting: code) }
        }
        try cluster.setCode("8+4")

        var single = try DatasetCluster(servers: "a", disks: 12)
        try single.addLocked("4+2")
        try single.setCode("7+2")
    }

    @Test func aLockRefusesAWeakerCodeWhileAServerIsDraining() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 4)
        try cluster.addLocked("4+2")
        let end = try #require(cluster.state.version(.latest, of: cluster.dataset)?.lockedUntil)
        try cluster.stop([c])
        try cluster.run(.drainPeer(c))
        #expect(throws: Refusal.catalog(.locked(reference: "dataset@1", until: end))) {
            try cluster.setCode("5+2")
        }
    }

    @Test func aLockRefusesADrainThatLeavesFewerDisksThanFragments() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 2)
        try cluster.addLocked("4+2")
        #expect(throws: Refusal.catalog(.drainWeakensLock(reference: "dataset@1"))) {
            try cluster.run(.disk(.setDraining(DatasetCluster.disk("c1"), true)))
        }
    }

    @Test func aLockRefusesADrainThatCostsAServerFailure() throws {
        let refusal = Refusal.catalog(.drainWeakensLock(reference: "dataset@1"))
        var cluster = try DatasetCluster(servers: "abcd", disks: 3)
        try cluster.addLocked("4+2")
        try cluster.run(.drainPeer(Names.peer("d")))
        #expect(throws: refusal) { try cluster.run(.drainPeer(c)) }
        try cluster.run(.disk(.setDraining(DatasetCluster.disk("c1"), true)))
        #expect(throws: refusal) {
            try cluster.run(.disk(.setDraining(DatasetCluster.disk("c2"), true)))
        }
        try cluster.converge()
        #expect(try cluster.tolerance("r")?.hosts == 1)
        // A server that is down protects nothing, and must not block repair.
        try cluster.stop([c])
        try cluster.run(.drainPeer(c))
    }
}
