import HTTPTypes
import Hummingbird
import Logging
import Multiformats
import NIOCore
import NIOEmbedded
import Testing

@testable import IPFSServer
@testable import IngestServer
@testable import ingestd

/// What the listener without tokens serves after a removal that can be undone.
@Suite(.serialized) struct RemovedContentTests {
    private func get(_ path: String, from api: InProcessAPI) async throws -> Response {
        let gateway = GatewayResponder(
            peer: api.daemon.peer, reader: api.daemon.reader, address: nil, requestRate: nil)
        let head = HTTPRequest(method: .get, scheme: "http", authority: "localhost", path: path)
        return try await gateway.respond(
            to: Request(head: head, body: RequestBody(buffer: ByteBuffer())),
            context: APIContext(
                source: .init(channel: NIOAsyncTestingChannel(), logger: api.daemon.log)))
    }

    private func leaf(_ text: String) throws -> CID {
        try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, Array(text.utf8))
    }

    @Test func onlyBlocksOfPinnedRootsAreServed() async throws {
        try await InProcessAPI.run { api in
            let kept = try await api.add(["a": "shared"], "cid-version=1")
            let root = try await api.add(["a": "shared", "b": "secret"], "cid-version=1")
            let (secret, shared) = (try leaf("secret"), try leaf("shared"))
            #expect(try await api.send(.delete, "/pins/\(root)?keep-for=1h").status == 200)
            for target in [root, "\(root)/b", "\(secret)", "\(secret)?root=\(kept)"] {
                #expect(
                    try await get("/ipfs/" + target, from: api).status == .notFound, "\(target)")
            }
            let providers = try await get("/routing/v1/providers/\(secret)", from: api)
            #expect(providers.body.contentLength == "{\"Providers\":[]}\n".utf8.count)
            for target in ["\(kept)/a", "\(shared)"] {
                #expect(try await get("/ipfs/" + target, from: api).status == .ok, "\(target)")
            }
            #expect(try await api.send(.post, "/pins/\(root)").status == 200)
            #expect(try await get("/ipfs/\(secret)", from: api).status == .ok)
        }
    }

    @Test func aRemovedVersionIsNotServedFromTheShardsOfItsSuccessor() async throws {
        try await InProcessAPI.run { api in
            let old = try await api.add(["a": "shared", "b": "secret"], "cid-version=1")
            let new = try await api.add(["a": "shared"], "cid-version=1&base=\(old)")
            #expect(try await api.send(.delete, "/pins/\(old)?keep-for=1h").status == 200)
            #expect(try await get("/ipfs/\(old)/b", from: api).status == .notFound)
            #expect(try await get("/ipfs/\(new)/a", from: api).status == .ok)
        }
    }
}
