import Multiformats
import Testing

@testable import Pinset

struct MigrationTests {
    private var cluster = TestCluster(version: 2)

    private mutating func migrate() throws {
        let files = cluster.state.members.map { cluster.state.holdings(of: $0.peer) }
        cluster.run(.activateVersion(3, members: cluster.state.sortedPeers))
        #expect(cluster.state.members.map { cluster.state.holdings(of: $0.peer) } == files)
        #expect(cluster.state.checkInvariants() == [])
    }

    @Test mutating func versionsAreNumberedInTheOrderOfTheirLatestAdds() throws {
        for root in ["one", "two", "three", "one"] { cluster.add(root, as: "set") }
        cluster.add("expiring", as: "") { $0.lifetime = 5_000_000 }
        let listing = cluster.state.pins()
        try migrate()
        #expect(
            try cluster.history("set", roots: ["one", "two", "three"]) == [
                "3:one", "2:three", "1:two",
            ])
        #expect(cluster.state.pins() == listing)
    }

    @Test mutating func removalsOfARootThatIsPinnedAgainKeepTheirWindowsAndBlocks() throws {
        cluster.add("r", as: "car") {
            ($0.shards, $0.hasUnreachableBlocks) = (["s", "extra"], true)
        }
        let end = cluster.later
        cluster.run(.removeRoot(Names.cid("r"), until: end))
        cluster.add("r", as: "live", by: .bob)
        try migrate()
        #expect(cluster.state.removedPins.map(\.name) == ["car"])
        #expect(cluster.state.removedPins.map(\.expireAt) == [end])
        cluster.run(.restoreRoot(Names.cid("r")))
        cluster.run(.expirePins(at: end))
        #expect(try cluster.claim("car").root == Names.cid("r"))
        #expect(cluster.holders(of: "extra").count == 1)
    }

    @Test mutating func tokensWithEqualNamesGetOneHistory() throws {
        let tokens = ["old", "new"].map { TokenRecord($0, name: "lab", scopes: [.ingest]) }
        let callers = tokens.map { PinCaller(token: $0.id, isAdmin: false) }
        for token in tokens { cluster.run(.addToken(token)) }
        for (root, caller) in zip(["one", "two", "three"], callers + callers) {
            cluster.add(root, as: "set", by: caller)
        }
        let open = cluster.prepare(TestAdd(root: "four", caller: callers[0], name: "set"))
        cluster.run(.removeToken(digest: tokens[0].digest))
        try migrate()
        cluster.run(.commitUpload(open.id, open.commit))
        #expect(
            try cluster.history("set", of: callers[1], roots: ["one", "two", "three", "four"]) == [
                "4:four", "3:three", "2:two", "1:one",
            ])
    }

    @Test mutating func aRootThatAnotherTokenReliedOnSurvivesPruningAndItsOwner() throws {
        cluster.add("one", as: "set")
        cluster.add("one", as: "", by: .bob)
        cluster.add("two", as: "set") { ($0.min, $0.max) = (3, 3) }
        try migrate()
        let dataset = try cluster.dataset("set")
        let verdicts = cluster.state.retentionVerdicts(for: dataset.id, Retention(last: 1))
        #expect(verdicts.map(\.reasons) == [[.last], [.shared]])
        #expect(dataset.policy.redundancy == .replicas(min: 3, max: 3))
        cluster.run(.removeDataset(dataset.id, until: nil))
        #expect(cluster.state.allRoots.map(\.root) == [Names.cid("one")])
    }

    @Test(arguments: 0..<8 as Range<UInt64>)
    func anyStateOfVersion1MigratesAndKeepsWorking(seed: UInt64) {
        var commands = RandomCommands(seed: seed)
        var cluster = TestCluster(state: PinsetState())
        cluster.join(["a", "b", "c", "d"], capacity: 2000)
        for step in 0..<300 {
            if step == 200 {
                let pins = cluster.state.pins()
                cluster.run(.activateVersion(3, members: cluster.state.sortedPeers))
                #expect(cluster.state.pins() == pins)
            }
            cluster.run(commands.next(for: cluster))
            if step >= 200 { #expect(cluster.state.checkInvariants() == [], "step \(step)") }
        }
    }
}
