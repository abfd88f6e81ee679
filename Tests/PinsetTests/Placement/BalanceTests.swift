import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// Copies that shards can do without, and moves from full peers to empty ones.
struct BalanceTests {
    /// Shards with one copy each, all on "a"; "b" and "c" are empty.
    private func lopsided(_ count: Int) -> TestCluster {
        var cluster = TestCluster(joining: ["a"])
        cluster.pin("root", (0..<count).map { "s\($0)" }, on: ["a"])
        cluster.join(["b", "c"], capacity: 10_000)
        return cluster
    }

    private func make(_ move: CopyMove, in cluster: inout TestCluster) throws {
        let id = Names.upload("\(move.shard)")
        let shard = try #require(cluster.state.shard(move.shard))
        var options = TestCluster.options("move")
        options.policy = try AllocationPolicy(
            replicationMax: shard.replicationMax + 1, userAllocations: [move.to])
        cluster.run(.openUpload(id, options))
        cluster.run(.reserveShard(id, number: 0, byteCount: move.fileByteCount))
        let receipts = cluster.receipts([move.to], of: shard.description)
        cluster.run(.sealShard(id, number: 0, shard.description, receipts: receipts))
        cluster.run(.abortUpload(id, reason: "moved"))
        for member in cluster.state.members {
            for copy in cluster.state.surplusCopies(toDropBy: member.peer, limit: 10) {
                cluster.run(
                    .dropSurplus(copy.peer, shard: copy.shard, generation: copy.generation))
            }
        }
        cluster.confirmAllDrops()
    }

    @Test func copiesMoveUntilPeersAreEquallyFull() throws {
        var cluster = lopsided(60)
        let plan = cluster.state.balancePlan(limit: 1000)
        let moved = plan.moves.reduce(0) { $0 + $1.fileByteCount }
        #expect(plan.leastByteCount > 0 && moved >= plan.leastByteCount)
        while let move = cluster.state.moveToMake(by: Names.peer("a")) {
            try make(move, in: &cluster)
            #expect(cluster.holders(of: "s0").count == 1)
        }
        let fills = cluster.state.members.map(\.fill)
        #expect((fills.max() ?? 1) - (fills.min() ?? 0) <= 0.05 + 0.009)
        #expect(cluster.state.balancePlan(limit: 10) == BalancePlan())
        #expect(cluster.state.checkInvariants() == [])
    }

    @Test func aMoveThatFailedDoesNotHoldUpTheOthers() throws {
        let state = lopsided(60).state
        let first = try #require(state.moveToMake(by: Names.peer("a")))
        let next = try #require(state.moveToMake(by: Names.peer("a"), skipping: [first.shard]))
        #expect(next.shard != first.shard)
        let after = state.balancePlan(limit: 1000, after: [first]).moves.count
        #expect(after < state.balancePlan(limit: 1000).moves.count)
    }

    @Test func peersThatDifferByLittleKeepWhatTheyHave() {
        #expect(lopsided(5).state.balancePlan(limit: 10) == BalancePlan())
    }

    @Test func noCopyMovesToAZoneThatHasOne() {
        var cluster = TestCluster(zones: ["a": "x", "b": "y"])
        cluster.pin("root", (0..<60).map { "s\($0)" }, on: ["a", "b"])
        cluster.run(.joinPeer(Names.join("c", zone: "y", capacity: 10_000)))
        let moves = cluster.state.balancePlan(limit: 1000).moves
        #expect(!moves.isEmpty && moves.allSatisfy { $0.from == Names.peer("b") })
    }

    @Test func aCopyTooManyEndsAndTheOthersStay() throws {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.goDown("b")
        cluster.repair("s", on: "c")
        cluster.run(.setPeerStatus(Names.peer("b"), .up))
        let found = cluster.state.members.flatMap {
            cluster.state.surplusCopies(toDropBy: $0.peer, limit: 10)
        }
        #expect(found.count == 1)
        let copy = try #require(found.first)
        let command = Command.dropSurplus(
            copy.peer, shard: copy.shard, generation: copy.generation)
        #expect(cluster.run(command) == .done)
        #expect(cluster.holders(of: "s").count == 2)
        let kept = try #require(cluster.state.shard(copy.shard)?.copies.first)
        #expect(
            cluster.run(.dropSurplus(kept.peer, shard: copy.shard, generation: kept.generation))
                .refusal != nil)
        #expect(cluster.state.checkInvariants() == [])
    }
}
