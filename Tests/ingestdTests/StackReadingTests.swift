import DatasetIndex
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner
import Testing

@testable import ShardReading
@testable import ingestd

@Suite(.serialized) struct StackReadingTests {
    private let first = TestTree()
    private let second = TestTree().setting("d3", "f7", to: "changed")
    private let onBase = "format=car&name=set&base=set"

    /// - Parameter body: Receives the layers of the second version.
    private func run(_ body: (InProcessAPI, Team, [IndexedLayer]) async throws -> Void) async throws
    {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            _ = try await team.store(first.archive(), "format=car&name=set")
            _ = try await team.store(second.archive(omitting: first), onBase)
            try await body(api, team, layers(of: second, api))
        }
    }

    private func layers(of tree: TestTree, _ api: InProcessAPI) async throws -> [IndexedLayer] {
        let root = try tree.root()
        return try await api.daemon.peer.driver.read { state in
            state.root(root).map { state.indexedLayers(of: $0.upload) } ?? []
        }
    }

    @Test func aStackOfManyLayersIsReadThroughItsIndexes() async throws {
        try await run { api, team, _ in
            var tree = second
            for number in 0..<10 {
                let next = tree.setting("d\(number)", "new", to: "version \(number)")
                _ = try await team.store(next.archive(omitting: tree), onBase)
                tree = next
            }
            let cids = try tree.blocks().map(\.cid)
            let index = try #require(try await api.daemon.reader.open(tree.root()).hints.index)
            #expect(index.layers.count == 12)
            #expect(try await index.locate(cids).map { $0?.location.cid } == cids)
        }
    }

    @Test func aReaderOfExplicitLayersFindsNothingElse() async throws {
        try await run { api, _, layers in
            let dataset = try await api.daemon.reader.open(second.root(), layers: [layers[1]])
            let bytes = try await dataset.block(TestTree.file("changed"))
            #expect(Array(bytes.readableBytesView) == Array("changed".utf8))
            await #expect(throws: BlockReadError.self) {
                try await dataset.block(TestTree.file("d0/f0"))
            }
        }
    }

    @Test func aWalkVisitsTheLiveBlocksOnce() async throws {
        try await run { api, _, layers in
            var visited: [CID] = []
            try await api.daemon.reader.open(second.root(), layers: layers).walk(second.root()) {
                block, _ in
                visited.append(block.location.cid)
            }
            #expect(try visited.sorted() == second.blocks().map(\.cid).sorted())
        }
    }

    @Test func aCopyInAnAvoidedShardIsTheLastChoice() async throws {
        try await run { api, team, layers in
            let other = TestTree(folderCount: 1)
            _ = try await team.store(other.archive(), "format=car&name=other")
            let all = try await layers + self.layers(of: other, api)
            let index = try #require(
                try await api.daemon.reader.open(second.root(), layers: all).hints.index)
            let cids = try ["d0/f0", "d1/f0"].map(TestTree.file)
            index.avoid(try await index.locate(cids).compactMap { $0?.location.shard })
            #expect(try await index.locate(cids).map { $0?.layer } == [all[2].id, all[0].id])
        }
    }

    @Test func theFilesOfAStackAreRelatedToItsShards() async throws {
        try await run { api, _, _ in
            let root = try second.root()
            let pin = try #require(try await api.daemon.peer.driver.read { $0.root(root) })
            let placement = try await FileSurvey(pin, reader: api.daemon.reader).placement(of: root)
            #expect(placement.isComplete && placement.fileCount == 1100)
            #expect(placement.shares.map(\.number) == [0, 1])
            #expect(placement.shares.map(\.blockCount) == [1109, 3])
        }
    }

    @Test func aRebuiltIndexLeavesOutTheForeignBlocksOfBorrowedShards() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let foreign = first.setting("secret", "f", to: "secret")
            _ = try await team.store(foreign.archive(), "format=car&name=other")
            _ = try await team.store(
                first.archive(omitting: foreign), "format=car&name=set&base=other")
            _ = try await team.store(second.archive(omitting: first), onBase)
            try await api.purge(first.root())
            let layers = try await layers(of: second, api)
            try #require(layers.count == 2)
            let index = try await IndexDerivation(layers[0], catalog: api.daemon.reader.indexes)
                .complete()
            #expect(try index.entry(for: TestTree.file("secret")) == nil)
            #expect(try index.entryCount == first.blocks().count)
        }
    }

    @Test func theIndexOfASmallVersionNeedsNoWalkOfItsDataset() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(InProcessAPI.manyFiles, "name=d")
            // The directory of the second form is merged into another, so no version reaches it.
            for name in ["a", "b"] { try await api.put([name: name], "name=d&target=notes/") }
            let root = try CID(await api.newestVersion(of: "d").pin.root)
            let layers = try await api.daemon.peer.driver.read { state in
                try state.indexedLayers(of: #require(state.root(root)).upload)
            }
            let catalog = api.daemon.reader.indexes
            let downloadCount = catalog.downloadCount.load(ordering: .relaxed)
            let top = try #require(layers.first { $0.root == root })
            let index = try await IndexDerivation(top, catalog: catalog).complete()
            #expect(try index.entry(for: root) != nil)
            #expect(catalog.downloadCount.load(ordering: .relaxed) == downloadCount)
        }
    }

    @Test(arguments: [("set", true), ("copy", false)])
    func earlierVersionsInAStackAreVisibleOnlyWithItsDataset(name: String, isVisible: Bool)
        async throws
    {
        try await run { api, owner, _ in
            let team = try await Team(api, query: "scopes=read,ingest&dataset=\(name)")
            let root = try second.root()
            let claimed = try await owner.send(.post, "/pins/\(root)?fetch=true&name=copy")
            try #require(claimed.status < 300, "\(claimed.text)")
            let live = try await team.send(.get, "/ipfs/\(TestTree.file("d0/f0"))?format=raw")
            #expect(live.text == "d0/f0")
            let old = try TestTree.file("d3/f7")
            let dead = try await team.send(.get, "/ipfs/\(old)?format=raw")
            #expect(dead.status == (isVisible ? 200 : 404))
            let lookup = try await team.send(
                .post, "/bases/\(root)/lookup", bytes: Array(old.bytes.suffix(32)))
            // A restricted token reuses only the blocks that its base reaches.
            #expect(lookup.body == [0])
        }
    }
}
