import Foundation
import HTTPTypes
import IngestAPI
import Multiformats
import Testing

@testable import ShardReading
@testable import ingestd

/// Short responses, and what the caches behind them must not change.
@Suite(.serialized) struct SmallReadTests {
    private static let leafByteCount = 100_000
    private static let text = (0..<60_000).map(String.init).joined(separator: " ")
    private static let content = Array(text.utf8)
    /// Several shards, so that the root has a stored index.
    private static let options = "chunker=size-100000&shard-size=250000&raw-leaves=true"

    private static func read(_ range: Range<Int>, of path: String, _ api: InProcessAPI)
        async throws -> [UInt8]
    {
        let field = "bytes=\(range.lowerBound)-\(range.upperBound - 1)"
        return try await api.send(.get, "/ipfs/" + path, headers: [.range: field]).body
    }

    private static func shardFiles(of api: InProcessAPI) throws -> [URL] {
        try FileManager.default.contentsOfDirectory(
            at: URL(filePath: api.daemon.peer.storage.store.directory),
            includingPropertiesForKeys: nil)
    }

    /// Overwrites the stored byte at an offset of `content`.
    private static func corrupt(at offset: Int, _ api: InProcessAPI) throws {
        let pattern = Data(content[offset..<offset + 64])
        let places = try shardFiles(of: api).compactMap { url in
            try Data(contentsOf: url).range(of: pattern).map { (url, $0.lowerBound) }
        }
        let (url, position) = try #require(places.first)
        let file = try FileHandle(forWritingTo: url)
        try file.seek(toOffset: UInt64(position))
        try file.write(contentsOf: [0xff])
        try file.close()
    }

    @Test(arguments: [
        options, options + "&trickle=true", "chunker=size-100000&raw-leaves=true",
        "chunker=size-100000&shard-size=250000&raw-leaves=false", "chunker=size-1000",
    ])
    func repeatedRangesHaveTheBytesOfTheFile(options: String) async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["a": Self.text], options)
            let (leaf, end) = (Self.leafByteCount, Self.content.count)
            let ranges = [
                0..<1, 8191..<8193, 8192..<16384, leaf - 1..<leaf, leaf - 5000..<leaf + 5000,
                leaf..<2 * leaf, leaf - 1..<2 * leaf + 1, end - 3..<end, 1..<1 + 128 << 10,
                0..<1 + 128 << 10,
            ]
            for range in ranges + ranges {
                let found = try await Self.read(range, of: root + "/a", api)
                #expect(found.elementsEqual(Self.content[range]), "\(range)")
            }
        }
    }

    @Test func aRepeatedRangeReadsAndVerifiesOnlyItsPieces() async throws {
        try await InProcessAPI.run { api in
            let path = try await api.add(["a": Self.text], Self.options) + "/a"
            _ = try await Self.read(0..<10, of: path, api)
            try Self.corrupt(at: 50_000, api)
            let intact = try await Self.read(20_000..<30_000, of: path, api)
            #expect(intact.elementsEqual(Self.content[20_000..<30_000]))
            await #expect(throws: BlockReadError.self) {
                try await Self.read(49_990..<50_010, of: path, api)
            }
            // `verify` requests blocks in this form.
            let leaf = try TestTree.file(String(Self.text.prefix(Self.leafByteCount)))
            #expect(try await api.send(.get, "/ipfs/\(leaf)?format=raw").status == 500)
        }
    }

    @Test func aSmallFileThatWasReadIsVerifiedAgain() async throws {
        try await InProcessAPI.run { api in
            let small = String(Self.text.prefix(5000))
            let root = try await api.add(
                ["a": small, "b": String(repeating: "b", count: 5000)],
                "raw-leaves=true&shard-size=8000")
            for _ in 0..<2 { #expect(try await api.send(.get, "/ipfs/\(root)/a").text == small) }
            try Self.corrupt(at: 1000, api)
            #expect(try await api.send(.get, "/ipfs/\(root)/a").status == 500)
        }
    }

    @Test(.timeLimit(.minutes(10)))
    func cachedBlocksAreHiddenFromOtherTokensAndAfterRemoval() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["a": Self.text], "name=other&" + Self.options)
            let own = try await api.add(
                ["b": String(Self.text.dropFirst())], "name=own&" + Self.options)
            _ = try await Self.read(0..<10, of: root + "/a", api)
            let leaf = try TestTree.file(String(Self.text.prefix(Self.leafByteCount)))
            try #require(api.daemon.reader.pieceDigests[leaf] != nil)
            let targets = ["\(root)/a", "\(root)/a?root=\(own)", "\(leaf)", "\(leaf)?root=\(own)"]
            let guest = try await Team(api, query: "scopes=read&dataset=own")
            for target in targets {
                #expect(try await guest.send(.get, "/ipfs/" + target).status == 404, "\(target)")
            }
            #expect(
                try await api.send(.delete, "/catalog/other/versions/1?keep-for=none").status == 200
            )
            // The block catalogue finds the blocks until the reconciler has dropped their shards.
            let store = api.daemon.peer.storage.store
            while try store.locate(CID(root)) != nil || store.locate(leaf) != nil {
                try await Task.sleep(for: .milliseconds(10))
            }
            for target in targets {
                #expect(try await api.send(.get, "/ipfs/" + target).status == 404, "\(target)")
            }
        }
    }

    @Test func aNameLeadsToTheNewestVersion() async throws {
        try await InProcessAPI.run { api in
            for text in ["first", "second"] {
                _ = try await api.add(["a": text, "b": Self.text], "name=set&" + Self.options)
                #expect(try await api.send(.get, "/ipfs/set/a").text == text)
            }
        }
    }

    @Test func aDownloadDoesNotCacheItsLeaves() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["a": Self.text], Self.options)
            #expect(try await api.send(.get, "/ipfs/\(root)/a").body == Self.content)
            let leaf = try TestTree.file(String(Self.text.prefix(Self.leafByteCount)))
            #expect(try api.daemon.reader.indexes.found[CID(root)] != nil)
            #expect(api.daemon.reader.indexes.found[leaf] == nil)
            #expect(api.daemon.reader.pieceDigests[leaf] == nil)
        }
    }

    @Test(arguments: [false, true])
    func theErrorForALostFileHasNoPath(namesPeer: Bool) async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["a": "text"], "name=set")
            for url in try Self.shardFiles(of: api) {
                try FileHandle(forWritingTo: url).truncate(atOffset: 0)
            }
            let query = namesPeer ? "?from=\(api.daemon.peer.id)" : ""
            let reply = try await api.send(.get, "/ipfs/\(root)/a" + query)
            #expect(reply.status == 500)
            #expect(reply.text.contains(root) && !reply.text.contains("shards"), "\(reply.text)")
        }
    }
}
