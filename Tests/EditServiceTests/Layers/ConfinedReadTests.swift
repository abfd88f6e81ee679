import Foundation
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage
import Testing

@testable import ShardReading

@Suite struct ConfinedReadTests {
    private static func confined(_ host: StandalonePeer) -> BlockReader {
        var token = TokenRecord("a token of the lab", scopes: [.read])
        token.datasets = [NamePattern("data")]
        return host.reader.confined(to: token)
    }

    @Test func aFileOfADeletedVersionIsNotReadThroughTheLayersOfALaterOne() async throws {
        try await StandalonePeer.run { host in
            let (dataset, reader) = (StackedDataset(host: host), Self.confined(host))
            let first = try await dataset.add("abcd", storing: "abcd")
            let second = try await dataset.add("bcdx", storing: "x")
            let (deleted, kept) = (
                try StackedDataset.file("a").cid, try StackedDataset.file("b").cid
            )
            _ = try await reader.block(first)
            #expect(try await reader.block(deleted).readableBytes == 1000)
            try await dataset.delete(first)

            #expect(try await reader.block(kept).readableBytes == 1000)
            for cid in [deleted, first] {
                await #expect(throws: BlockReadError.self) { try await reader.block(cid) }
                await #expect(throws: BlockReadError.self) {
                    try await reader.open(second, startingAt: cid).block(cid)
                }
            }
            // As for a node that the client has made up, which links to both.
            let read = try await reader.open(
                .identity(codec: .raw, data: .init(start: nil, count: 0)))
            _ = try await read.block(second)
            await #expect(throws: BlockReadError.self) { try await read.block(deleted) }
        }
    }

    @Test func blocksThatAreRequestedFromTheTopNeedNoWalk() async throws {
        try await StandalonePeer.run { host in
            let (dataset, reader) = (StackedDataset(host: host), Self.confined(host))
            try await dataset.add("abcd", storing: "abcd")
            let (root, file) = (
                try await dataset.add("bcdx", storing: "x"), try StackedDataset.file("b")
            )
            _ = try await reader.block(root)
            let read = try await reader.open(root, startingAt: file.cid)
            #expect(try await Array(read.block(file.cid).readableBytesView) == file.bytes)
            #expect(try await read.hints.index?.layerIDs == dataset.layout(of: root).layers)
        }
    }

    @Test func aReadFromOnePeerNoticesThatAnOpenFileWasDeleted() async throws {
        try await StandalonePeer.run { host in
            let root = try await StackedDataset(host: host).add("a", storing: "a")
            let read = try await host.reader.open(root, from: host.peer.id)
            _ = try await read.block(root)
            let store = host.peer.storage.store
            for path in store.copies.compactMap(store.path) {
                try FileManager.default.removeItem(atPath: path)
            }
            await #expect(throws: BlockReadError.self) { try await read.block(root) }
        }
    }
}
