import HTTPTypes
import IngestAPI
import Multiformats
import Testing

@testable import IngestServer

/// Which blocks a token that is restricted to datasets can read by their CIDs.
@Suite(.serialized) struct ConfinedReadTests {
    private static let options = "raw-leaves=true&cid-version=1"

    private static func guest(of api: InProcessAPI) async throws -> Team {
        try await Team(api, query: "scopes=read,ingest&dataset=own")
    }

    private static func cid(_ text: String) throws -> CID {
        var archive = TestArchive()
        return try archive.raw(text)
    }

    private static func status(of cid: CID, for team: Team) async throws -> Int {
        try await team.send(.get, "/ipfs/\(cid)?format=raw").status
    }

    /// A root with several shards has a stored index, and one with a single small shard has none.
    @Test(arguments: ["", "&shard-size=4096"])
    func blocksOfEveryVisibleVersionAreFoundWithoutTheirRoot(sharding: String) async throws {
        try await InProcessAPI.run { api in
            let texts = ["a", "b", "c", "d"].map { String(repeating: $0, count: 3000) }
            let query = "name=own&" + Self.options + sharding
            _ = try await api.add(["a": texts[0], "b": texts[1]], query)
            _ = try await api.add(["c": texts[2], "d": texts[3]], query)
            let guest = try await Self.guest(of: api)
            for text in texts {
                #expect(try await guest.send(.get, "/ipfs/\(Self.cid(text))").text == text)
            }
        }
    }

    @Test func aDeadBlockInAReusedShardIsHidden() async throws {
        try await InProcessAPI.run { api in
            let base = try await api.add(
                ["shared": "shared", "secret": "secret"], "name=other&" + Self.options)
            var archive = TestArchive()
            let root = try archive.directory([("shared", Self.cid("shared"))])
            let writer = try await Team(api, scopes: "read,ingest")
            _ = try await writer.store(
                archive.bytes(roots: [root]), "format=car&name=own&base=\(base)")
            let guest = try await Self.guest(of: api)
            #expect(try await Self.status(of: Self.cid("shared"), for: guest) == 200)
            let secret = try await guest.send(.get, "/ipfs/\(Self.cid("secret"))?root=\(root)")
            #expect(secret.status == 404)
        }
    }

    @Test func anUnreachableBlockThatAnotherDatasetBroughtIsHidden() async throws {
        try await InProcessAPI.run { api in
            var archive = TestArchive()
            let root = try archive.directory([("file", archive.raw("shared"))])
            let plain = archive.bytes(roots: [root])
            let extra = try archive.raw("secret")
            let writer = try await Team(api, scopes: "read,ingest")
            _ = try await writer.store(archive.bytes(roots: [root]), "format=car&name=other")
            _ = try await api.send(.post, "/catalog/own/versions?root=\(root)")
                .json(CatalogVersion.self)
            let guest = try await Self.guest(of: api)
            #expect(try await Self.status(of: extra, for: writer) == 200)
            #expect(try await Self.status(of: extra, for: guest) == 404)
            #expect(try await guest.send(.get, "/ipfs/own?format=car").body.count == plain.count)
        }
    }

    @Test func linksInTheTokensOwnBlocksDoNotLeadOutside() async throws {
        try await InProcessAPI.run { api in
            _ = try await api.add(["file": "secret"], "name=other&" + Self.options)
            let guest = try await Self.guest(of: api)
            var archive = TestArchive()
            let directory = try archive.directory([("file", Self.cid("secret"))])
            let incomplete = archive.bytes(roots: [directory])
            #expect(try await guest.upload(incomplete, "format=car&name=own").status >= 400)
            // A file's bytes can also be requested as a directory node.
            let node = try #require(archive.block(directory))
            _ = try await guest.store(node, "name=own&" + Self.options)
            #expect(try await Self.status(of: directory, for: guest) == 200)
            #expect(try await guest.send(.get, "/ipfs/\(directory)/file").status == 404)
            await #expect(throws: (any Error).self) {
                try await guest.send(.get, "/ipfs/\(directory)?format=car")
            }
        }
    }

    @Test func aRemovedVersionIsReadableOnlyWhileItIsRestorable() async throws {
        try await InProcessAPI.run { api in
            _ = try await api.add(["file": "text"], "name=own&" + Self.options)
            let guest = try await Self.guest(of: api)
            #expect(
                try await api.send(.delete, "/catalog/own/versions/1?keep-for=1h").status == 200)
            #expect(try await Self.status(of: Self.cid("text"), for: guest) == 200)
            // Another dataset keeps the blocks stored.
            _ = try await api.add(["file": "text"], "name=other&" + Self.options)
            #expect(
                try await api.send(.delete, "/catalog/own/versions/1?keep-for=none").status == 200)
            #expect(try await Self.status(of: Self.cid("text"), for: guest) == 404)
        }
    }

    @Test func shardListsAreRefusedInsteadOfReportedAsMissing() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["file": "text"], "name=own")
            let guest = try await Self.guest(of: api)
            let table = try await guest.send(.get, "/shards/own").json(IngestAPI.ShardTable.self)
            let shard = try #require(table.shards.first)
            for target in ["\(shard.cid)?root=\(root)", "\(root)?from=\(shard.peers[0].id)"] {
                #expect(try await guest.send(.get, "/ipfs/\(target)&format=raw").status == 403)
            }
        }
    }
}
