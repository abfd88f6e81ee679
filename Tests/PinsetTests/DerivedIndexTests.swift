import Multiformats
import SeededRandom
import ShardPlanner
import Testing

@testable import Pinset

struct DerivedIndexTests {
    @Test func aSortedSetAgreesWithASet() {
        var random = SeededGenerator(seed: 1)
        var (sorted, expected) = (SortedSet<Int>(), Set<Int>())
        for step in 0..<6000 {
            let value = Int.random(in: 0..<600, using: &random)
            if step % 4000 < 1000 {
                sorted.insert(value)
                expected.insert(value)
            } else {
                sorted.remove(value)
                expected.remove(value)
            }
            guard step % 100 == 0 else { continue }
            #expect(sorted.count == expected.count)
            #expect(Array(sorted.elements(after: value)) == expected.filter { $0 > value }.sorted())
        }
    }

    @Test func theShardTableFindsRecordsAfterRemovals() throws {
        var cluster = DatasetCluster(peers: "a")
        try cluster.add("r", ["s"])
        var (table, record) = (ShardTable(), try cluster.record("s"))
        let cids = (0..<2000).map { Names.cid("\($0)") }
        for cid in cids {
            record.description.cid = cid
            table[cid] = record
        }
        table.pack()
        for cid in cids.prefix(1200) { table[cid] = nil }
        table.pack()
        let found = cids.compactMap { table[$0]?.description.cid }
        #expect(found == Array(cids.suffix(800)))
        #expect(table.keys.sorted() == found.sorted())
    }

    @Test func groupsDependOnPeersAndNotOnShards() throws {
        var cluster = DatasetCluster(peers: "abc")
        try cluster.add("r", (0..<100).map(String.init), as: "2")
        #expect(cluster.state.placements.groupCount == 3)
        #expect(cluster.state.groupsNeedingAttention(lost: []).isEmpty)
        let id = try cluster.add("q", ["s"])
        let changes = ChangeSet(cluster.log.effects)
        #expect(changes.shards == [Names.cid("s")] && changes.layouts.contains(id))
    }

    @Test func aRepairCompletesItsUpload() throws {
        var cluster = DatasetCluster(peers: "a")
        cluster.log = TestCluster(version: ClusterVersion.newest)
        cluster.log.pin("r", ["s"], on: ["a"], max: 2)
        try cluster.repair(TestCluster.shard("s"), .copy, on: [Names.peer("b")])
        #expect(cluster.log.holders(of: "s") == ["a", "b"])
        let repair = try #require(cluster.state.allUploads.first { $0.ending == .copied })
        #expect(repair.phase == .completed(at: cluster.state.logTime))
    }

    @Test(arguments: 0..<6 as Range<UInt64>)
    func indexedQueriesAgreeWithAFullScan(seed: UInt64) throws {
        var run = DatasetRun(random: SeededGenerator(seed: seed))
        for _ in 0..<50 {
            try run.step()
            try #require(run.cluster.state.checkInvariants() == [])
            run.compareWithScan()
        }
        #expect(run.refusalCount < 30)
        try run.cluster.converge()
        try run.removeEverything()
        #expect(run.cluster.state.manifests.isEmpty && run.cluster.state.placements.groupCount == 0)
        #expect(
            run.cluster.state.members.allSatisfy { $0.copyCount == 0 && $0.reservedByteCount == 0 })
    }
}

/// Random uploads, versions, compactions, conversions and failures over a few shared shards.
private struct DatasetRun {
    var random: SeededGenerator
    var cluster = DatasetCluster(peers: "abcde")
    var refusalCount = 0

    mutating func step() throws {
        do { try change() } catch is Refusal { refusalCount += 1 }
        if Int.random(in: 0..<15, using: &random) == 0 { try cluster.converge() }
    }

    func compareWithScan() {
        let (state, down) = (cluster.state, cluster.state.downPeers)
        let counted = state.peersThatCount(without: down)
        let files = state.shards.map(\.value)
        for peer in state.sortedPeers {
            let short = files.filter { file in
                state.copier(of: file) == peer && state.isShort(file, among: counted)
                    && !state.peersForAnotherCopy(of: file, lost: down).isEmpty
            }
            let found = state.shardsToCopy(from: peer, lost: down, limit: .max)
            #expect(Set(found.map(\.description.cid)) == Set(short.map(\.description.cid)))
            let held = files.filter { $0.copy(on: peer) != nil }.map(\.description.cid).sorted()
            #expect(
                state.copies(on: peer, after: held.first, limit: 2).map(\.shard)
                    == Array(held.dropFirst().prefix(2)))
        }
        let unhealthy = state.allRoots.filter { root in
            let strengths = state.shards(ofUpload: root.upload).map {
                state.strength(of: $0, offline: down)
            }
            return strengths.contains { $0 < root.options.policy.replicationMin }
        }
        #expect(state.survey(offline: down).unhealthy.map(\.cid) == unhealthy.map(\.root))
    }

    mutating func removeEverything() throws {
        for pin in cluster.state.allRoots { try cluster.run(.unpin(pin.root)) }
        try cluster.run(.expirePins(at: .zero))
        try cluster.check()
        for upload in cluster.state.allOpenUploads {
            try cluster.run(.abortUpload(upload.id, reason: "done"))
        }
    }

    private mutating func change() throws {
        let (root, other) = (pick(["p", "q", "r"]), pick(["p", "q", "r"]))
        let names = ["s", "t", "u", "v", "w", "x"].shuffled(using: &random)
        let redundancy = pick(["1", "2", "3", "2+1", "2+2"])
        guard let layout = cluster.state.root(Names.cid(root))?.upload else {
            try cluster.add(root, Array(names.prefix(2)), as: redundancy)
            return
        }
        let stored = cluster.state.shardCIDs(ofUpload: layout)
        let reused = names.dropFirst(2).filter { stored.contains(Names.cid($0)) }
        let peer = pick(cluster.state.sortedPeers)
        switch Int.random(in: 0..<10, using: &random) {
        case 0, 1:
            try cluster.add(
                other, [names[0]], as: redundancy, base: layout, reusing: reused, live: 9)
        case 2: try cluster.convert(root, to: redundancy)
        case 3: try cluster.index(layout, in: "index of \(other)")
        case 4: try cluster.run(.unpin(Names.cid(root)))
        case 5:
            try cluster.run(.removeRoot(Names.cid(root), until: .zero))
            try cluster.run(.restoreRoot(Names.cid(other)))
        case 6:
            let rewritten = try cluster.rewrite(layout, into: [names[0]], reusing: reused)
            try cluster.run(.switchLayouts([rewritten], retiring: []))
        case 7:
            let cid = pick(cluster.state.shards.keys.sorted())
            if let file = cluster.state.shard(cid) { try cluster.corrupt(file) }
        default:
            for down in cluster.state.downPeers { try cluster.run(.setPeerStatus(down, .up)) }
            try cluster.stop([peer])
        }
    }

    private mutating func pick<Value>(_ values: [Value]) -> Value {
        values[Int.random(in: values.indices, using: &random)]
    }
}
