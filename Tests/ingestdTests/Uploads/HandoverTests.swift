import HTTPTypes
import IngestAPI
import Multiformats
import ShardPlanner
import Testing

@testable import IngestServer
@testable import ShardReading
@testable import UploadService
@testable import ingestd

/// An archive of 24 files stops before its directory, and another upload continues it.
@Suite(.serialized) struct HandoverTests {
    private typealias Block = (cid: CID, bytes: [UInt8])

    private static let query = "format=car&name=set&shard-size=1100KiB"
    /// Random in their first quarter, so that compressed ones still fill several shards.
    private let leaves: [Block]

    init() throws {
        var generator = SystemRandomNumberGenerator()
        leaves = try (0..<24).map { number in
            let words = (0..<25_000).map { _ in generator.next() }
            let bytes = words.withUnsafeBytes(Array.init) + Team.content(100_000 + number)
            return (try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, bytes), bytes)
        }
    }

    private func directory(sizes: (Block) -> Int = \.bytes.count) throws -> Block {
        let links = leaves.enumerated().map {
            DagPBLink(cid: $1.cid, name: Array("f\(100 + $0)".utf8), tsize: UInt64(sizes($1)))
        }
        let bytes = DagPBNode(links: links, data: [8, 1]).encoded()
        return (try BlockHasher(.sha2_256).cid(version: .v1, codec: .dagPB, bytes), bytes)
    }

    /// - Returns: The upload's ID, and the leaves that its sealed shards lack.
    private func begin(_ team: Team, _ options: String = "") async throws -> (String, [Block]) {
        let path = try await team.open(Self.query + options)
        let archive = CARWriter.archive(roots: [try directory().cid], blocks: leaves)
        try #require(try await team.append(archive, to: path).status == 204)
        while try await team.send(.get, path).json(UploadStatus.self).shardsSealed < 2 {
            try await Task.sleep(for: .milliseconds(10))
        }
        let keys = try await team.send(.get, path + "/blocks").body
        let stored = Set(stride(from: 0, to: keys.count, by: 32).map { keys[$0..<$0 + 32] })
        let missing = leaves.filter { !stored.contains(Array($0.cid.bytes).suffix(32)) }
        try #require(missing.count < leaves.count)
        return (String(path.suffix(32)), missing)
    }

    private func finish(
        _ id: String, by team: Team, sending blocks: [Block], _ options: String = ""
    ) async throws -> InProcessAPI.Reply {
        try await team.send(
            .post, "/uploads?" + Self.query + options,
            headers: [.uploadContinues: id, .uploadComplete: "?1"],
            bytes: CARWriter.archive(roots: [blocks[blocks.count - 1].cid], blocks: blocks))
    }

    private func expectLeaves(in api: InProcessAPI, below root: CID) async throws {
        for (number, leaf) in leaves.enumerated() {
            #expect(try await api.send(.get, "/ipfs/\(root)/f\(100 + number)").body == leaf.bytes)
        }
        let state = try await api.daemon.peer.driver.read { $0 }
        #expect(state.checkInvariants() == [])
        #expect(try await api.send(.get, "/uploads").body.isEmpty)
    }

    @Test(arguments: ["", "&compress=true"], [false, true])
    func storedLeavesMayBeOmittedOrRepeated(options: String, repeatsAll: Bool) async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, quota: "9MiB")
            let (id, missing) = try await begin(team, options)
            let root = try directory()
            let blocks = (repeatsAll ? leaves : missing) + [root]
            let reply = try await finish(id, by: team, sending: blocks, options)
            #expect(try reply.json(AddedOutput.self).cid == "\(root.cid)")
            try await expectLeaves(in: api, below: root.cid)
        }
    }

    @Test(arguments: [false, true])
    func onlyAnUploadThatCommitsBuildsADatasetIndex(isStream: Bool) async throws {
        try await InProcessAPI.run { api in
            let (maker, parameters) = (api.daemon.api.service.maker, AddParameters())
            let id = try #require(UploadID(String(repeating: "1", count: 32)))
            let leader = try #require(UploadID(String(repeating: "2", count: 32)))
            let (options, token) = try await maker.admit(parameters, author: nil)
            let session = maker.makeSession(
                id, options, parameters, token: token, base: nil, isIndexed: true,
                isResumable: true, leader: isStream ? leader : nil, log: maker.peer.log)
            #expect(session.isIndexed == !isStream)
        }
    }

    @Test(arguments: ["", "&compress=true"])
    func wrongSizesInLinksDoNotCorruptTheIndex(options: String) async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let (id, missing) = try await begin(team, options)
            let root = try directory { $0.bytes.count + 1 }
            let reply = try await finish(id, by: team, sending: missing + [root], options)
            #expect(reply.status == 200, "\(reply.text)")
            try await expectLeaves(in: api, below: root.cid)
        }
    }

    @Test(arguments: ["", "&compress=true"])
    func aDigestIndexGivesTheExtentsThatAScanFinds(options: String) async throws {
        try await InProcessAPI.run { api in
            let id = try #require(UploadID(try await begin(Team(api), options).0))
            let reader = api.daemon.api.service.maker.bases.reader.shards
            let shards = try await api.daemon.peer.driver.read { $0.writtenShards(of: id) }
            for shard in shards.compactMap(\.self) {
                var sections: [ListedSection] = []
                try await reader.sections(of: shard).forEachBatch { sections += $0 }
                try await reader.scan(shard) { blocks in
                    for block in blocks.map(\.location) {
                        let listed = sections.first { $0.key == block.cid.multihashKey32 }
                        #expect(listed?.envelopeByteCount == block.envelopeByteCount)
                        #expect(listed?.end == block.range.upperBound)
                    }
                }
            }
        }
    }

    /// A list node holds 5,984 blocks, and its own section lies between those of the next ones.
    @Test(arguments: [5984, 5985, 2 * 5984 + 2])
    func aDigestIndexListsTheBlocksAroundListNodes(count: Int) async throws {
        let blocks = try (0..<count).map { number -> Block in
            let bytes = Array("\(number)".utf8)
            return (try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, bytes), bytes)
        }
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let path = try await team.open(Self.query)
            // It does not fit into the first shard, and so ends it.
            let filler = Team.content((1100 << 10) - 1)
            let last = (try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, filler), filler)
            let archive = CARWriter.archive(roots: [blocks[0].cid], blocks: blocks + [last])
            try #require(try await team.append(archive, to: path).status == 204)
            while try await team.send(.get, path).json(UploadStatus.self).shardsSealed < 1 {
                try await Task.sleep(for: .milliseconds(10))
            }
            let id = try #require(UploadID(path.suffix(32)))
            let written = try await api.daemon.peer.driver.read { $0.writtenShards(of: id) }
            let cid = try #require(written[0])
            let reader = api.daemon.api.service.maker.bases.reader.shards
            let placement = try await reader.placement(of: [cid])
            let shard = try #require(placement.shards[cid]?.description)
            var keys: [Key32] = []
            try await reader.indexedSections(
                of: shard, at: placement, scratch: api.daemon.peer.storage.scratch
            ).forEachBatch { keys += $0.map(\.key) }
            #expect(keys == blocks.map(\.cid.multihashKey32))
        }
    }

    @Test func anIncompleteArchiveIsRefused() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let (id, _) = try await begin(team)
            let reply = try await finish(id, by: team, sending: [directory()])
            #expect((400..<500).contains(reply.status), "\(reply.text)")
            #expect(try await api.send(.get, "/catalog").body.isEmpty)
        }
    }

    @Test func anotherOwnerCanNeitherListNorContinueIt() async throws {
        try await InProcessAPI.run { api in
            let (team, stranger) = (try await Team(api), try await Team(api))
            let (id, missing) = try await begin(team)
            let listed = try await stranger.send(.get, "/uploads/\(id)/blocks")
            let continued = try await finish(id, by: stranger, sending: missing + [directory()])
            #expect([403, 404].contains(listed.status) && [403, 404].contains(continued.status))
            let status = try await team.send(.get, "/uploads/\(id)").json(UploadStatus.self)
            #expect(status.state == .open && status.continuedBy == nil)
        }
    }
}
