import HTTPTypes
import IngestAPI
import Multiformats
import Testing

@testable import IngestServer

/// `POST /blocks`.
@Suite(.serialized) struct BlockListTests {
    /// A root with several shards has a stored index, and one with a single small shard has none.
    private static let shardings = ["", "&shard-size=4096"]

    private static func text(_ letter: String) -> String { String(repeating: letter, count: 3000) }

    private static func cid(_ text: String) throws -> CID {
        var archive = TestArchive()
        return try archive.raw(text)
    }

    private static func parts(_ items: [BlockList.Item], in root: String, for team: Team)
        async throws -> [BlockList.Part?]
    {
        let reply = try await team.send(
            .post, "/blocks?root=\(root)", bytes: BlockList.encodeRequest(items))
        try #require(reply.status == 200)
        return try reply.body.withUnsafeBytes { try BlockList.decodeResponse($0, to: items) }
    }

    @Test(arguments: shardings, ["", "&dataset=own"])
    func blocksArriveInOrderAndOnlyLeavesAreAbbreviated(sharding: String, restriction: String)
        async throws
    {
        try await InProcessAPI.run { api in
            let root = try await api.add(
                ["a": Self.text("a"), "b": Self.text("b")], "name=own&raw-leaves=false" + sharding)
            let team = try await Team(api, query: "scopes=read" + restriction)
            let directory = try await team.send(.get, "/ipfs/\(root)?format=raw").body
            let file = try DagPBNode(decoding: directory).links[0].cid
            let leaf = try await team.send(.get, "/ipfs/\(file)?format=raw").body
            let items = [
                BlockList.Item(file), BlockList.Item(try Self.cid("absent")),
                BlockList.Item(file, ofLeaf: .prefix), BlockList.Item(file, ofLeaf: .nothing),
                BlockList.Item(try CID(root), ofLeaf: .nothing),
            ]
            let expected: [BlockList.Part?] = [
                .block(leaf), nil, .leaf(prefix: Array(leaf.prefix(16))), .leaf(prefix: []),
                .block(directory),
            ]
            #expect(try await Self.parts(items, in: root, for: team) == expected)
        }
    }

    /// The secret is a dead block in a shard that the token's own version reuses.
    @Test(arguments: shardings)
    func aRestrictedTokenGetsOnlyWhatItsDatasetsReach(sharding: String) async throws {
        try await InProcessAPI.run { api in
            let other = try await api.add(
                ["a": Self.text("a"), "a-secret": "secret", "b": Self.text("b")],
                "name=other&raw-leaves=true&cid-version=1" + sharding)
            let shared = try Self.cid(Self.text("a"))
            var archive = TestArchive()
            let root = try archive.directory([("a", shared)])
            let writer = try await Team(api, scopes: "read,ingest")
            _ = try await writer.store(
                archive.bytes(roots: [root]), "format=car&name=own&base=\(other)")
            let guest = try await Team(api, query: "scopes=read&dataset=own")
            let secret = try Self.cid("secret")
            let hidden = [secret, try CID(other)].flatMap {
                [BlockList.Item($0), BlockList.Item($0, ofLeaf: .nothing)]
            }
            let items = [BlockList.Item(root), BlockList.Item(shared)] + hidden
            for hint in ["\(root)", other] {
                let seen = try await Self.parts(items, in: hint, for: guest)
                #expect(seen.map { $0 != nil } == [true, true, false, false, false, false])
                #expect(try await Self.parts(items, in: hint, for: writer).allSatisfy { $0 != nil })
            }
        }
    }

    @Test func aResponseEndsAtItsLimit() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, scopes: "read,ingest")
            let root = try await team.store(
                Team.content(3 << 20), "raw-leaves=true&chunker=size-1048576")
            let node = try await team.send(.get, "/ipfs/\(root)?format=raw").body
            let items = try DagPBNode(decoding: node).links.map { BlockList.Item($0.cid) }
            let parts = try await Self.parts(items, in: root, for: team)
            #expect(parts.map { $0?.bytes.count } == [1 << 20, 1 << 20])
        }
    }

    @Test func invalidRequestsAreRefused() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, scopes: "read")
            let cid = try Self.cid("absent")
            let item = BlockList.encodeRequest([BlockList.Item(cid)])
            let tooMany = Array(repeatElement(item, count: BlockList.itemLimit + 1).joined())
            for body in [tooMany, Array(item.dropLast()), [3] + item.dropFirst()] {
                #expect(try await team.send(.post, "/blocks", bytes: body).status == 400)
            }
            for query in ["root=x", "strict=true", "root=\(cid)&root=\(cid)&root=\(cid)"] {
                #expect(try await team.send(.post, "/blocks?" + query, bytes: item).status == 400)
            }
        }
    }
}
