import IngestAPI
import Multiformats
import Testing

@Suite(.serialized) struct SeveralRootsTests {
    private typealias Block = (cid: CID, bytes: [UInt8])

    private static func blocks(_ count: Int, byteCount: Int = 0) throws -> [Block] {
        try (0..<count).map { number in
            let bytes = Array("block \(number)".utf8) + [UInt8](repeating: 0, count: byteCount)
            return (try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, bytes), bytes)
        }
    }

    /// Uploads a CAR in which every block is a root.
    private func add(
        _ blocks: [Block], to api: InProcessAPI, _ query: String = "", as scope: String = "admin"
    ) async throws -> InProcessAPI.Reply {
        let head = "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\n"
        let archive = CARWriter.archive(roots: blocks.map(\.cid), blocks: blocks)
        return try await api.send(
            .post, "/add?format=car&stream-channels=false" + query, as: scope,
            headers: [.contentType: "multipart/form-data; boundary=b"],
            bytes: Array(head.utf8) + archive + Array("\r\n--b--\r\n".utf8))
    }

    private func pinnedRoots(_ api: InProcessAPI) async throws -> Set<String> {
        Set(try await api.send(.get, "/datasets").lines(DatasetDocument.self).map(\.root))
    }

    @Test(arguments: [0, 2])
    func oneRejectedRootLeavesTheOthersUnpinned(position: Int) async throws {
        try await InProcessAPI.run { api in
            let blocks = try Self.blocks(3)
            #expect(try await add([blocks[position]], to: api).status == 200)
            // An add cannot shorten the lifetime of the permanent pin.
            let rejected = try await add(blocks, to: api, "&expire-in=1h")
            #expect(String(decoding: rejected.body, as: UTF8.self).contains("pinned-longer"))
            #expect(try await pinnedRoots(api) == ["\(blocks[position].cid)"])
            #expect(try await api.send(.get, "/uploads").lines(UploadStatus.self).isEmpty)

            #expect(try await add(blocks, to: api).status == 200)
            #expect(try await pinnedRoots(api) == Set(blocks.map { "\($0.cid)" }))
            for block in blocks {
                #expect(try await api.send(.get, "/ipfs/\(block.cid)").body == block.bytes)
            }
        }
    }

    @Test func aHeaderWithTooManyRootsIsRejected() async throws {
        try await InProcessAPI.run { api in
            let rejected = try await add(Self.blocks(1001), to: api)
            #expect(rejected.status == 400)
            #expect(String(decoding: rejected.body, as: UTF8.self).contains("more than 1000 roots"))
            #expect(try await pinnedRoots(api).isEmpty)
        }
    }
}
