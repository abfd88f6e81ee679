import Foundation
import Multiformats
import Pinset
import ShardPlanner
import ShardReading
import Testing

@testable import ClusterCore

/// Compaction keeps only the blocks that an index lists, so no other may justify removing a shard.
@Suite struct CompletenessWalkTests {
    @Test func anUnreadableIndexIsNotReplacedByOneWithMoreBlocks() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            let first = try await dataset.add("bcdefgh", storing: "abcdefgh")
            let layer = try await dataset.layout(of: first).upload
            let withoutA = try await host.reader.indexes.load(
                reachableFrom: first, layers: host.state().indexedLayers(of: layer))
            try await IndexPublisher(host.peer.commits).publish(withoutA, for: layer)
            let root = try await dataset.add("abcdefghx", storing: "x")
            let layers = try await dataset.layout(of: root).layers
            #expect(try await !Self.isComplete(root, layers: layers, on: host))

            try await Self.corruptIndex(of: layer, on: host)
            await #expect(throws: (any Error).self) {
                try await Self.isComplete(root, layers: layers, on: host)
            }
        }
    }

    @Test func aDeadBlockOfAnUnindexedFlatLayoutDoesNotCount() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host, shardLimitByteCount: 1 << 20)
            try await dataset.add("z", storing: "z")
            let flat = try await dataset.add("bcd", storing: "abcd", sharesLayers: false)
            #expect(try await host.state().index(ofLayout: dataset.layout(of: flat).upload) == nil)
            let complete = try await dataset.add("bcdx", storing: "x")
            let root = try await dataset.add("abcdx", storing: "")
            let layers = try await dataset.layout(of: root).layers
            #expect(try await Self.isComplete(complete, layers: layers, on: host))
            #expect(try await !Self.isComplete(root, layers: layers, on: host))
        }
    }

    /// Uses a new reader, which has no index pages in its cache.
    private static func isComplete(_ root: CID, layers: [UploadID], on host: StandalonePeer)
        async throws -> Bool
    {
        let peer = host.peer.commits
        let reader = BlockReader(
            peer: peer.id, driver: peer.driver, storage: peer.storage, network: nil, log: peer.log)
        return try await CompletenessWalk(unreadable: [], reader: reader)
            .isComplete(root, layers: layers)
    }

    private static func corruptIndex(of layer: UploadID, on host: StandalonePeer) async throws {
        let state = try await host.state()
        let index = try #require(state.index(ofLayout: layer))
        let file = try #require(state.shards(ofUpload: index.upload).first).description
        let directory = host.directory + "/shards/"
        let names = try FileManager.default.contentsOfDirectory(atPath: directory)
        let name = try #require(names.first { $0.hasPrefix("\(file.cid)") })
        let handle = try #require(FileHandle(forWritingAtPath: directory + name))
        try handle.write(contentsOf: Data(count: file.fileByteCount))
        try handle.close()
    }
}
