import NIOCore
import Pinset
import S3Protocol
import Testing

@testable import S3Server
@testable import ingestd

struct S3ForwardingTests {
    private static func message(on api: InProcessAPI, age: Int = 0) async throws -> ByteBuffer {
        try await api.signed("PUT /data")
        let store = api.daemon.s3.responder.store
        let destination = try await store.destination(
            in: store.writableBucket("data", for: nil), for: nil)
        var write = ForwardedWrite(options: destination.options)
        (write.intent, write.key) = (destination.intent, Array("key".utf8))
        write.time = Int(LogTime.wallClock().millisecondsSinceEpoch) - 1000 * age
        write.conditions = ["if-none-match": "*"]
        return WriteForwarder.message(write, ByteBuffer(string: "content"))
    }

    @Test func onlyACompleteMessageIsStoredAndItsConditionsApply() async throws {
        try await InProcessAPI.run { api in
            // A time in the future keeps the write current on a slow machine.
            let (message, service) = (try await Self.message(on: api, age: -3600), api.daemon.s3)
            for count in 0..<message.readableBytes {
                let cut = try #require(message.getSlice(at: 0, length: count))
                await #expect(throws: S3Error.self) { try await service.respond(toForwarded: cut) }
            }
            #expect(try await api.keys(in: "data").isEmpty)
            let first = String(buffer: try await service.respond(toForwarded: message))
            let second = String(buffer: try await service.respond(toForwarded: message))
            let stored = try await api.signed("GET /data/key")
            #expect(stored.body == Array("content".utf8))
            #expect(first == "stored \(stored.header("x-amz-meta-cid") ?? "")")
            #expect(second.hasPrefix("PreconditionFailed "))
        }
    }

    @Test func aWriteWhoseSenderHasGivenUpIsDeclined() async throws {
        try await InProcessAPI.run { api in
            let message = try await Self.message(on: api, age: 31)
            let response = try await api.daemon.s3.respond(toForwarded: message)
            #expect(String(buffer: response) == "declined")
            #expect(try await api.keys(in: "data").isEmpty)
        }
    }
}
