import ClusterCore
import IngestAPI
import Multiformats
import Pinset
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

    @Test func aFileThatBorrowsItsShardDoesNotMergeWithTheBase() async throws {
        try await InProcessAPI.run { api in
            let files = InProcessAPI.manyFiles.mapValues { $0 + String(repeating: ".", count: 100) }
            try await api.addTree(files, "name=d")
            for name in ["a", "b"] { try await api.put([name: name], "name=d&target=\(name)") }
            try await api.edit("/edits/move?name=d&from=many/7&to=moved&draft=w")
            try await api.edit("/drafts/commit?name=d")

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
