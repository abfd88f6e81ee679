import ClusterCore
import IngestAPI
import Multiformats
import Pinset
import ShardReading
import Testing

@testable import ingestd

/// Small edits must not index the whole dataset again.
@Suite(.serialized) struct EditCostTests {
    @Test func aLargeFileThatIsPutAgainSharesTheLayersOfItsDataset() async throws {
        try await InProcessAPI.run { api in
            let text = (0..<300).map { "\($0)" + String(repeating: ".", count: 4096) }.joined()
            try await api.addTree(InProcessAPI.manyFiles, "name=d")
            try await api.put(["large": text], "name=d&target=large")
            let count = try await api.layerCount(of: "d")
            try await api.put(["large": text + "more"], "name=d&target=large&base=d")
            #expect(try await api.layerCount(of: "d") == count + 2)
            try await api.perform(.post, "/catalog/d/prune?keep-last=1")
            let files = InProcessAPI.manyFiles.merging(["large": text + "more"]) { $1 }
            try await api.expectTree(files, in: "d")

            try await api.put(["large": "replaced"], "name=d&target=large&base=d")
            #expect(try await api.layerCount(of: "d") == 0)
        }
    }

    @Test(arguments: [true, false])
    func aFeedDropsItsDeadShardsIfItHasRetention(hasRetention: Bool) async throws {
        try await InProcessAPI.run { api in
            var files = Dictionary(uniqueKeysWithValues: (0..<400).map { ("\($0)/d/f", "\($0)") })
            try await api.addTree(files, "name=d")
            if hasRetention { try await api.perform(.post, "/catalog/d?keep-last=1000") }
            for number in 2...64 {
                let text = "version \(number)"
                files["0/d/f"] = text
                try await api.put(["f": text], "name=d&target=0/d/f")
            }
            #expect(try await (api.layerCount(of: "d") == 0) == hasRetention)
            try await api.expectTree(files, in: "d")
            // Each version has replaced a directory node of about 18 KB.
            let entry = try await api.send(.get, "/catalog/d?usage=true").json(CatalogEntry.self)
            let usage = try #require(entry.usage)
            #expect(usage.newest < usage.older / 4)
        }
    }

    @Test(arguments: [true, false])
    func aTreeThatIsPutAgainAddsOnlyItsNewBlocks(isPartial: Bool) async throws {
        try await InProcessAPI.run { api in
            let (team, first) = (try await Team(api), TestTree())
            let second = first.setting("d3", "f7", to: "changed")
            let target = "format=car&name=set&target=t/&profile=unixfs-v1-2025"
            _ = try await team.store(first.archive(), target)
            let archive = try isPartial ? second.archive(omitting: first) : second.archive()
            _ = try await team.store(archive, target + "&base=set")

            let version = try await api.newestVersion(of: "set").pin
            let counts = try await api.layerBlockCounts(of: CID(version.root))
            #expect(counts.count == 3 && counts.dropFirst().allSatisfy { $0 <= 3 })
            #expect(version.files == 1100)
            #expect(try await api.fileCountOfWalk(in: "set") == 1100)
            #expect(try await api.send(.get, "/ipfs/set/t/d3/f7").text == "changed")
        }
    }

    /// The version that replaces the payload's base is large enough for a stack, or else flat.
    @Test(arguments: [23, 1])
    func aPutOutlivesTheVersionWhoseBlocksItOmits(folderCount: Int) async throws {
        try await InProcessAPI.run { api in
            let (team, first) = (try await Team(api), TestTree())
            let second = first.setting("d3", "f7", to: "changed")
            _ = try await team.store(first.archive(), "format=car&name=set")
            let path = try await team.open("format=car&name=set&target=/&base=set")
            var other = TestTree(folderCount: 11 + folderCount)
            other.folders = other.folders.filter { first.folders[$0.key] == nil }
            _ = try await team.store(other.archive(), "format=car&name=set")
            try await api.purge(first.root())
            let reply = try await team.append(
                second.archive(omitting: first), to: path, isLast: true)
            #expect(reply.status == 200, "\(reply.text)")
            #expect(try await api.layerCount(of: "set") == (folderCount > 1 ? 3 : 0))
            #expect(try await api.fileCountOfWalk(in: "set") == 1100 + 100 * folderCount)
        }
    }

    @Test func aFileThatBorrowsItsShardDoesNotMergeWithTheBase() async throws {
        try await InProcessAPI.run { api in
            let files = InProcessAPI.manyFiles.mapValues { $0 + String(repeating: ".", count: 100) }
            try await api.addTree(files, "name=d")
            for name in ["a", "b"] { try await api.put([name: name], "name=d&target=\(name)") }
            try await api.edit("/edits/move?name=d&from=many/7&to=moved&draft=w")
            try await api.edit("/drafts/commit?name=d&draft=w")

            let root = try CID(await api.newestVersion(of: "d").pin.root)
            let state = try await api.daemon.peer.driver.read { $0 }
            let layers = try #require(state.root(root)).layout.layers
            #expect(layers.count { state.layer($0)?.blockCount ?? 0 > 1100 } == 2)
            var machine = MergeMachine(coordinator: try #require(state.firstPeerUp))
            machine.note(nil, in: state)
            let merge = machine.next(isPeriodic: false, in: state)
            #expect(merge?.rewrite.options.sources.contains(layers[0]) != true)
            #expect(layers.dropFirst().allSatisfy { state.listedBlockCount(ofLayer: $0) < 16 })
        }
    }
}

extension InProcessAPI {
    /// The raw blocks of the newest version, which only its own layers may supply.
    fileprivate func fileCountOfWalk(in name: String) async throws -> Int {
        let root = try CID(await newestVersion(of: name).pin.root)
        let layers = try await daemon.peer.driver.read { state in
            try state.indexedLayers(of: #require(state.root(root)).upload)
        }
        var count = 0
        try await daemon.reader.open(root, layers: layers).walk(root) { block, _ in
            if block.location.cid.codec == .raw { count += 1 }
        }
        return count
    }
}
