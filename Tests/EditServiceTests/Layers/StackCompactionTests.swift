import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import Testing

@testable import ClusterCore

@Suite struct StackCompactionTests {
    @Test func purgingLeavesOneLayerWithExactlyTheLiveBlocks() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            let first = try await dataset.add("abcdefgh", storing: "abcdefgh")
            let second = try await dataset.add("bcdefghx", storing: "x")
            // The second copy of `b` must go too.
            let third = try await dataset.add("bcdefghy", storing: "by")
            try await dataset.delete(first, second)
            #expect(try await dataset.compact().failure == nil)
            let layout = try await dataset.layout(of: third)
            #expect(layout.layers.count == 1 && layout.blockCount == 9)
            let layer = try #require(try await host.state().indexedLayers(of: layout.upload).first)
            let index = try await host.reader.indexes.load(root: layer.root, layout: layer.id)
            #expect(index.entryCount == 9)
            #expect(try await dataset.read(third) == "bcdefghy")
        }
    }

    @Test func eachVersionKeepsItsOwnCopyOfABlock() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            let first = try await dataset.add("abcd", storing: "abcd")
            let second = try await dataset.add("bcdx", storing: "x")
            let third = try await dataset.add("bcdy", storing: "byz")
            try await dataset.delete(first)
            let job = try await dataset.compact()
            #expect(job.failure == nil && job.totals.reclaimedByteCount > 2000)
            #expect(try await dataset.read(second) == "bcdx")
            #expect(try await dataset.read(third) == "bcdy")
        }
    }

    @Test func aSharedShardGainsNoBlocksThatOnlyOneOwnerHas() async throws {
        try await StandalonePeer.run { host in
            let alice = StackedDataset(host: host, owner: "alice")
            let bob = StackedDataset(host: host, owner: "bob")
            let first = try await alice.add("abcdefgh", storing: "abcdefgh")
            let other = try await bob.add("abcdz", storing: "abcdz")
            let second = try await alice.add("bcdfghx", storing: "x")
            try await bob.add("bcdzy", storing: "y")
            try await alice.delete(first, other)
            #expect(try await alice.compact().failure == nil)
            let own = try "fghx".map { try StackedDataset.file($0).cid }
            let state = try await host.state()
            for block in try await host.reader.open(second).locate(own) {
                let shard = try #require(block.flatMap { state.shard($0.location.shard) })
                #expect(state.chargedOwners(of: shard) == ["alice"])
            }
        }
    }

    @Test func aPinnedFlatBaseKeepsAllItsShards() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            let first = try await dataset.add("abcd", storing: "abcd")
            let second = try await dataset.add("bcdx", storing: "x")
            let third = try await dataset.add("bcdy", storing: "y")
            let before = try await dataset.layout(of: first)
            try await dataset.delete(second)
            #expect(try await dataset.compact().totals.reclaimedByteCount > 1000)
            #expect(try await dataset.layout(of: first) == before)
            #expect(try await dataset.read(third) == "bcdy")
        }
    }

    @Test func aBlockThatIsNotFoundPreventsAnyRemoval() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            let first = try await dataset.add("abcd", storing: "abcd")
            let incomplete = try await dataset.add("dxy", storing: "x")
            try await dataset.delete(first)
            let before = try await dataset.layout(of: incomplete)
            #expect(try await dataset.compact(all: false).failure != nil)
            #expect(try await dataset.layout(of: incomplete) == before)
        }
    }

    @Test func smallShardsWithTheSameUsersAreJoined() async throws {
        try await StandalonePeer.run { host in
            let small = StackedDataset(host: host, shardLimitByteCount: 1001)
            let large = StackedDataset(host: host, shardLimitByteCount: 1 << 20)
            let first = try await small.add("abcdefgh", storing: "abcdefgh")
            let second = try await large.add("abcdefghx", storing: "x")
            try await large.delete(first)
            #expect(try await large.compact(all: false).failure == nil)
            #expect(try await large.layout(of: second).shardCount == 2)
            #expect(try await large.read(second) == "abcdefghx")
        }
    }

    @Test func aRoundEndsIfItsVersionsAreRemovedDuringTheMeasurement() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            let first = try await dataset.add("abcd", storing: "abcd")
            let second = try await dataset.add("dx", storing: "x")
            try await dataset.delete(first)
            var machine = CompactionMachine(coordinator: host.peer.commits.id)
            let actions = machine.step(.start(.init(purgesAll: true)), in: try await host.state())
            guard case .measure(let shards, _, _) = actions.first else {
                Issue.record("the pass began with \(actions)")
                return
            }
            try await dataset.delete(second)
            let usages = shards.map { _ in CompactionMachine.Usage(liveByteCount: 1) }
            let state = try await host.state()
            #expect(machine.step(.measured(usages), in: state) == [.endRound(isSwitched: false)])
        }
    }

    @Test func shardsOfAnOpenUploadsBaseArePostponed() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            let first = try await dataset.add("abcd", storing: "abcd")
            let second = try await dataset.add("dx", storing: "x")
            try await dataset.delete(first)
            var options = try host.destination(draft: nil).options
            options.base = try await dataset.layout(of: second).upload
            let plan = CommitMachine.Plan(upload: .random(), options: options)
            try await ShardedWriter(plan, in: host.peer.commits, log: host.peer.log).open()
            let totals = try await dataset.compact(all: false).totals
            #expect(totals.shardCount == 0 && totals.postponedShardCount == 3)
        }
    }

    @Test func theBackgroundJobWalksOnlyAfterAWorthwhileDeletion() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            var machine = CompactionMachine(coordinator: host.peer.id)
            let first = try await dataset.add("abcdefghijkl", storing: "abcdefghijkl")
            let second = try await dataset.add("abcdefghijkm", storing: "m")
            try await dataset.add("efghijkmwxyz", storing: "wxyz")
            try await dataset.add("efghijkmnwxyz", storing: "n")
            var state = try await host.state()
            #expect(machine.step(.start(.init(following: nil)), in: state).isEmpty)
            for (root, walks) in [(second, false), (first, true)] {
                let index = LogIndex(rawValue: state.appliedIndex.rawValue + 1)
                let (_, effects) = state.apply(
                    .unpin(root), requestID: host.peer.driver.makeRequestID(),
                    logTime: .wallClock(), logIndex: index)
                let actions = machine.step(.start(.init(following: ChangeSet(effects))), in: state)
                #expect(actions.isEmpty != walks)
            }
        }
    }
}
