import AsyncSupport
import Foundation
import Multiformats
import PeerRuntime
import Pinset
import ShardStorage
import Testing

@testable import ClusterCore

@Suite struct UnrecordedCompactionTests {
    @Test func replacedShardsStayUntilTheirSuccessorIsRecorded() async throws {
        try await StandalonePeer.run { host in
            let (peer, store) = (host.peer, host.peer.storage.store)
            let dataset = StackedDataset(host: host)
            let other = try await StackedDataset(host: host, owner: "bob").add("z", storing: "z")
            let otherFiles = Set(store.copies)
            let first = try await dataset.add("abcd", storing: "abcd")
            let second = try await dataset.add("bcdx", storing: "x")
            try await dataset.delete(first)
            let found = try await host.reader.open(second).locate([StackedDataset.file("b").cid])
            let replaced = try #require(found[0]).location.shard

            var obstacles: [String] = []
            await #expect(throws: (any Error).self) {
                try await host.runCompaction(.init(purgesAll: true)) { action in
                    guard case .settle(.catalog(.switchLayers(let layers, _, _))) = action else {
                        return
                    }
                    obstacles = layers.map { peer.storage.roots.path(of: $0.upload) }
                    for path in obstacles {
                        try FileManager.default.createDirectory(
                            atPath: path + "/obstacle", withIntermediateDirectories: true)
                    }
                }
            }
            try #require(try await host.state().shard(replaced) == nil)
            // The reconciler handles this immediate deletion after the drops of the compaction.
            try await dataset.delete(other)
            try await withTimeout(.seconds(600)) {
                try await Backoff().wait {
                    peer.reconciler.monitor.status.errorCount > 0
                        && otherFiles.isDisjoint(with: store.copies)
                }
            }
            #expect(!store.copies(of: replaced).isEmpty)

            for path in obstacles { try FileManager.default.removeItem(atPath: path) }
            try await host.wait { $0.pendingDrops(of: peer.id).isEmpty }
            #expect(store.copies(of: replaced).isEmpty)
            #expect(try await dataset.read(second) == "bcdx")
        }
    }
}
