import Multiformats
import SeededRandom
import ShardPlanner
import Testing

@testable import Pinset

struct PackedStateTests {
    @Test func aNumberIndexAgreesWithASetWhenHashesCollide() {
        var random = SeededGenerator(seed: 1)
        // All entries are in one part, and three numbers share each hash.
        let hashes = (0..<100).map { _ in Int(truncatingIfNeeded: random.next()) & ~255 }
        var (index, expected) = (NumberIndex(), Set<UInt32>())
        for step in 0..<6000 {
            let number = UInt32.random(in: 0..<300, using: &random)
            let hash = hashes[Int(number) / 3]
            if step % 3000 >= 1000 {
                index.remove(number, hash: hash)
                expected.remove(number)
            } else if expected.insert(number).inserted {
                index.insert(number, hash: hash)
            }
            guard step % 100 == 0 else { continue }
            let found = (0..<300 as Range<UInt32>).compactMap { wanted in
                index.first(hash: hashes[Int(wanted) / 3]) { $0 == wanted ? $0 : nil }
            }
            #expect(found == expected.sorted())
        }
    }

    @Test(arguments: [("2+1", 260), ("8+4", 590)])
    func aCodedShardHasOneSmallRow(code: String, byteLimit: Int) throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 4)
        try cluster.add("r", ["s"], as: code)
        try cluster.check()
        let saved = rows(of: cluster.state).filter { $0.table == .shard }
        #expect(saved.map(\.key) == [Names.cid("s").bytes])
        #expect(saved.allSatisfy { $0.value.count <= byteLimit })
    }

    @Test func unusualRecordsSurvivePacking() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 1)
        try cluster.add("r", ["s"], as: "2+1")
        var files = cluster.state.files(of: try cluster.record("s"))
        let stranger = Names.peer("z")
        files[0].copies = [ShardCopy(peer: stranger, generation: 7, fileByteCount: 1)]
        files[0].redundancy = .replicas(min: -1, max: -1)
        files[1].copies[0].replacementGeneration = 300
        files[2].copies = []
        files[2].description.blockCount += 1
        files[2].decision.cause = PlacementCause(.drain, from: stranger)
        files[2].decision.excluding = [Names.peer("y")]
        files[3].description.cid = Names.cid("other", .raw)
        files[0].codings[0].fragments[2] = files[3].description.cid
        var table = ShardTable()
        for file in files { table[file.description.cid] = file }
        table.pack()
        #expect(files.map { table[$0.description.cid] } == files)
        table.renumberHolders()
        #expect(table.map(\.value) == files)
        #expect(table.fragments(of: files[0].codings[0]) == Array(files[1...]))
    }

    @Test func peersThatRestartedBeforeVersion4HaveTheSameRowsAfterIt() throws {
        var cluster = DatasetCluster(peers: "abcde", version: 3)
        try cluster.add("gone", ["u"], as: "1")
        try cluster.add("r", ["s", "t"], as: "2+1")
        try cluster.add("q", ["v", "w"], as: "2")
        try cluster.run(.unpin(Names.cid("gone")))
        try cluster.check()
        let before = rows(of: cluster.state)
        #expect(before.count { $0.table == .shard } == 10 && before.last?.table != .holder)

        var restarted = cluster
        restarted.log.state = try PinsetState(rows: before.reversed())
        let records = cluster.state.shards.keys.sorted().map { cluster.state.shard($0) }
        let activation = Command.activateVersion(4, members: cluster.state.sortedPeers)
        try cluster.run(activation)
        try restarted.run(activation)
        #expect(cluster.state.shards.keys.sorted().map { cluster.state.shard($0) } == records)
        #expect(rows(of: cluster.state).count { $0.table == .shard } == 4)
        #expect(restarted.state.digest() == cluster.state.digest())
        try cluster.check()
    }

    @Test func aChangeToAFragmentSavesItsShard() throws {
        var cluster = DatasetCluster(peers: "abcde")
        try cluster.add("r", ["s"], as: "2+1")
        try cluster.check()
        try cluster.corrupt(cluster.state.files(of: try cluster.record("s"))[2])
        try cluster.check()
        try cluster.converge()
        try cluster.check()
        try cluster.run(.forgetPeer(try cluster.holders("s")[0], acceptingLoss: true))
        try cluster.check()
    }

    @Test func corruptRowsAreRefused() throws {
        var cluster = DatasetCluster(peers: "abc")
        try cluster.add("r", ["s"], as: "2+1")
        let saved = rows(of: cluster.state)
        let position = try #require(saved.firstIndex { $0.table == .shard })
        let bytes = try #require(try Wire.decode(saved[position].value).bytesValue)
        func restore(_ changed: [UInt8]) -> PinsetState? {
            var all = saved
            all[position].value = CBOR.bytes(changed).encoded
            return try? PinsetState(rows: all)
        }
        // A row that ends before a coding is that of a shard without fragments.
        let truncated = bytes.indices.compactMap { restore(Array(bytes[..<$0])) }
        #expect(truncated.map(\.fragmentCount) == [0])
        for index in bytes.indices {
            var changed = bytes
            changed[index] ^= 0x84
            #expect(restore(changed)?.digest() != cluster.state.digest())
        }
        #expect(throws: WireError.self) { try PinsetState(rows: saved.dropLast()) }
    }

    @Test func pagesOfFilesAndTotalsAgreeWithAFullScan() throws {
        var cluster = try DatasetCluster(servers: "abcd", disks: 2)
        try cluster.add("r", (0..<12).map { "coded \($0)" }, as: "2+2")
        try cluster.add("q", (0..<12).map { "plain \($0)" }, as: "2")
        let state = cluster.state
        let records = state.shards.map(\.value)
        for holder in state.holders.map(\.peer) {
            let held = records.filter { $0.copy(on: holder) != nil }
            var paged: [CID] = []
            while case let page = state.copies(on: holder, after: paged.last, limit: 2),
                !page.isEmpty
            {
                paged += page.map(\.shard)
            }
            #expect(paged == held.map(\.description.cid).sorted())
            #expect(state.fileCounts(on: holder).fragments == held.count { $0.fragmentOf != nil })
        }
        let shards = records.filter { $0.fragmentOf == nil }
        for offline: Set<PeerID> in [[], state.withDisks([Names.peer("a")])] {
            #expect(
                state.survey(offline: offline).toleratedFailures
                    == state.tolerance(
                        of: shards.map { state.protection(of: $0, offline: offline) }))
        }
        #expect(state.charge(ofOwner: "alice").blockByteCount == 24 * 100_000)
    }

    private func rows(of state: PinsetState) -> [StateRow] {
        var rows: [StateRow] = []
        state.forEachRow { rows.append($0) }
        return rows
    }
}
