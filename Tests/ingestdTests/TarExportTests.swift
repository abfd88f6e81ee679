import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import NIOCore
import Testing

@Suite(.serialized) struct TarExportTests {
    private final class Collector: ResponseBodyWriter {
        var bytes: [UInt8] = []

        func write(_ buffer: ByteBuffer) async throws { bytes += buffer.readableBytesView }
        func finish(_ trailingHeaders: HTTPFields?) async throws {}
    }

    /// An octal field of eleven digits.
    private func number(in header: ArraySlice<UInt8>, at offset: Int) -> Int64? {
        Int64(String(decoding: header.dropFirst(offset).prefix(11), as: UTF8.self), radix: 8)
    }

    @Test func entriesWithoutAStoredTimeHaveTheTimeOfThePin() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["a": "text"], "name=set")
            let pinned = try await api.send(.get, "/datasets").json(DatasetDocument.self).created
            let archive = try await api.send(.get, "/ipfs/\(root)?format=tar").body
            #expect(number(in: archive[0..<512], at: 136) == pinned.seconds)
            #expect(number(in: archive[512..<1024], at: 136) == pinned.seconds)
        }
    }

    @Test func aFailureBetweenEntriesEndsTheArchiveInsideOne() async throws {
        let hasher = try BlockHasher(.sha2_256)
        let text = Array("text".utf8)
        let file = try hasher.cid(version: .v1, codec: .raw, text)
        let links = ["a", "b/unsafe"].map { DagPBLink(cid: file, name: Array($0.utf8), tsize: 4) }
        let node = DagPBNode(links: links, data: [0x08, 0x01]).encoded()
        let root = try hasher.cid(version: .v1, codec: .dagPB, node)
        let head = "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\n"
        let archive = CARWriter.archive(roots: [root], blocks: [(root, node), (file, text)])
        try await InProcessAPI.run { api in
            let added = try await api.send(
                .post, "/add?format=car",
                headers: [.contentType: "multipart/form-data; boundary=b"],
                bytes: Array(head.utf8) + archive + Array("\r\n--b--\r\n".utf8))
            try #require(added.status == 200)
            let response = try await api.respond(.get, "/ipfs/\(root)?format=tar")
            let output = Collector()
            await #expect(throws: (any Error).self) { try await response.body.write(output) }
            // The directory, the file with its content, and a pax header whose records are absent.
            try #require(output.bytes.count == 4 * 512)
            #expect(output.bytes[1536 + 156] == UInt8(ascii: "x"))
            #expect(number(in: output.bytes[1536...], at: 124) == 512)
        }
    }
}
