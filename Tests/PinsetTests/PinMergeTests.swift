import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct PinMergeTests {
    private var cluster = TestCluster(version: 2)

    @Test(arguments: [PinCaller.alice, .bob, .admin])
    mutating func omittedOptionsKeepTheirValues(caller: PinCaller) throws {
        cluster.add(TestAdd(name: "survey", min: 2, allowed: ["b", "c"], metadata: ["k": "v"]))
        let before = try cluster.record()
        cluster.add(TestAdd(caller: caller))
        cluster.converge()
        let after = try cluster.record()
        #expect(after.options == before.options && after.pinnedAt == before.pinnedAt)
        #expect(cluster.holders(of: "s") == ["b", "c"])
    }

    @Test mutating func theOwnerReplacesOptionsUntilAnotherTokenAddsTheRoot() throws {
        cluster.add(TestAdd(name: "one", min: 3))
        cluster.add(TestAdd(name: "two", min: 1, max: 1))
        cluster.add(TestAdd(caller: .bob, name: "three", min: 2))
        cluster.add(TestAdd(name: "four", min: 1, max: 1))
        cluster.converge()
        #expect(try cluster.record().options.name == "two")
        #expect(cluster.holders(of: "s").count == 2)
        cluster.add(TestAdd(caller: .admin, name: "five"))
        let pin = try cluster.record()
        #expect(pin.options.name == "five" && pin.owner == "alice" && pin.hasOtherNames)
    }

    @Test mutating func previousShardsStayUntilTheNewOnesAreReplicated() {
        cluster.add(TestAdd(min: 3))
        cluster.add(TestAdd(shards: ["t", "u"]))
        cluster.run(.releaseReplacedLayouts(Names.cid("r")))
        #expect(cluster.holders(of: "s").count == 3)
        cluster.converge()
        #expect(cluster.holders(of: "s").isEmpty && cluster.holders(of: "u").count == 3)
    }

    @Test mutating func anotherTokenReplacesOnlyUnreadableShards() {
        cluster.add(TestAdd())
        cluster.add(TestAdd(caller: .bob, shards: ["t"]))
        #expect(cluster.holders(of: "t").isEmpty)
        cluster.goDown(cluster.holders(of: "s")[0])
        cluster.add(TestAdd(caller: .bob, shards: ["t"]))
        #expect(cluster.holders(of: "t").count == 1)
    }

    @Test mutating func unreachableBlocksStayUntilRemovalAndCountAgainstTheirUploader() {
        cluster.add(TestAdd(shards: ["s", "x"], hasUnreachableBlocks: true))
        cluster.add(TestAdd(caller: .bob, shards: ["s", "y"], hasUnreachableBlocks: true))
        cluster.add(TestAdd(caller: .admin))
        cluster.converge()
        #expect(cluster.state.allShards(ofRoot: Names.cid("r"))?.count == 3)
        let charged = cluster.state.charge(ofOwner: "bob").blockByteCount
        #expect(charged == 160)
        cluster.run(.unpin(Names.cid("r")))
        #expect(cluster.state.shardCount == 0)
    }

    @Test mutating func repairConvergesOnAnUpdate() {
        cluster.add(TestAdd(allowed: ["a"]))
        cluster.update(by: .alice) { $0.allocations = [Names.peer("b")] }
        cluster.converge()
        #expect(cluster.holders(of: "s") == ["b"])
        let refused = cluster.update(by: .alice) { $0.replicationMin = 2 }
        #expect(refused.refusal == .tooFewEligiblePeers(found: 1, required: 2))
        cluster.update(by: .alice) { ($0.allocations, $0.replicationMin) = ([], -1) }
        cluster.converge()
        #expect(cluster.holders(of: "s") == ["a", "b", "c"])
        cluster.update(by: .alice) { $0.allocations = [Names.peer("c")] }
        cluster.converge()
        #expect(cluster.holders(of: "s") == ["c"])
    }

    @Test mutating func clearingAllocationsCompletesADrain() {
        cluster.add(TestAdd(allowed: ["a"]))
        cluster.run(.drainPeer(Names.peer("a")))
        cluster.converge()
        #expect(!cluster.state.isSpare(Names.peer("a")))
        cluster.update(by: .admin) { $0.allocations = [] }
        cluster.converge()
        #expect(cluster.state.isSpare(Names.peer("a")))
    }

    @Test mutating func updatesNeedPermission() {
        cluster.add(TestAdd())
        let root = Names.cid("r")
        let soon = PinChange.Expiry.at(cluster.state.logTime)
        let refusals = [
            cluster.update(by: .bob) { $0.name = "mine" },
            cluster.update(by: .alice) { $0.expiry = soon },
            cluster.update(by: .admin) { $0.expiry = soon },
            cluster.update(by: .bob) { ($0.expiry, $0.replicationMin) = (.never, 2) },
        ].map(\.refusal)
        #expect(refusals == [.notSoleOwner(root), .lifetimeNeedsAdmin(root), nil, nil])
    }

    @Test mutating func versionsAreOrderedByTheOwnersLatestAdd() {
        for root in ["A", "B", "A"] { cluster.add(TestAdd(root: root, name: "data")) }
        cluster.add(TestAdd(root: "B", caller: .bob, name: "data"))
        cluster.add(TestAdd(root: "C", caller: .bob, name: "data"))
        cluster.run(.activateVersion(ClusterVersion.newest, members: cluster.state.sortedPeers))
        let state = cluster.state
        let owned = state.versions(named: "data", owner: "alice").map(\.root)
        #expect(owned == [Names.cid("A"), Names.cid("B")])
        let first = state.pins(of: [.meta], named: "data", limit: 2)
        let rest = state.pins(of: [.meta], named: "data", after: first.next)
        #expect((first.pins + rest.pins).map(\.cid) == [Names.cid("C")] + owned)
    }
}
