import NIOCore
import PeerRuntime
import Pinset
import S3Protocol
import Testing

@testable import S3Server
@testable import ingestd

struct S3ForwardingTests {
    /// As a sender makes it that has applied what this daemon has.
    private static func message(on api: InProcessAPI) async throws -> ByteBuffer {
        let store = api.daemon.s3.responder.store
        let destination = try await store.destination(
            in: store.writableBucket("data", for: nil), for: nil)
        let draft = try #require(destination.draftID)
        var write = ForwardedWrite(options: destination.options)
        (write.intent, write.key) = (destination.intent, Array("d/key".utf8))
        write.time = Int(LogTime.wallClock().millisecondsSinceEpoch)
        write.seen = try await store.driver.read { WriteForwarder.position(of: draft, in: $0) }
        let lease = LeaseCondition(peer: store.maker.peer.id, lease: 1)
        return WriteForwarder.message(write, ByteBuffer(string: "content"), under: lease)
    }

    @Test func onlyACompleteMessageIsStoredAndOnlyOnce() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.signed("PUT /data/d/key", "earlier")
            let message = try await Self.message(on: api)
            let service = api.daemon.s3
            for count in 0..<message.readableBytes {
                let cut = try #require(message.getSlice(at: 0, length: count))
                await #expect(throws: S3Error.self) { try await service.respond(toForwarded: cut) }
            }
            #expect(try await api.signed("GET /data/d/key").text == "earlier")
            try await api.signed("PUT /data/d/other", "does not conflict")
            let first = String(buffer: try await service.respond(toForwarded: message))
            let second = String(buffer: try await service.respond(toForwarded: message))
            let stored = try await api.signed("GET /data/d/key")
            #expect(stored.body == Array("content".utf8))
            #expect(first == "stored \(stored.header("x-amz-meta-cid") ?? "")")
            #expect(second == "declined")
        }
    }

    @Test(arguments: ["put", "delete", "remove the directory", "commit", "discard"])
    func aWriteIsDeclinedIfItsKeyMayHaveChanged(by change: String) async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.signed("PUT /data/d/key", "earlier")
            let message = try await Self.message(on: api)
            switch change {
            case "put": try await api.signed("PUT /data/d/key", "later")
            case "delete": try await api.signed("DELETE /data/d/key")
            case "commit": _ = try await api.edit("/drafts/commit?name=data")
            case "discard": try await api.perform(.delete, "/drafts?name=data&draft=s3")
            default: _ = try await api.edit("/edits/remove?name=data&draft=s3&path=d")
            }
            let response = try await api.daemon.s3.respond(toForwarded: message)
            #expect(String(buffer: response) == "declined")
            #expect(try await api.trySigned("GET /data/d/key").text != "content")
        }
    }
}
