import Foundation
import HTTPTypes
import Hummingbird
import IngestAPI
import Logging
import NIOCore
import NIOEmbedded
import Pinset
import Testing
import UploadService

@testable import IngestServer
@testable import S3Protocol
@testable import S3Server
@testable import ingestd

/// Signed requests to the S3 listener.
extension InProcessAPI {
    private final class Collector: ResponseBodyWriter {
        var bytes: [UInt8] = []

        func write(_ buffer: ByteBuffer) async throws { bytes += buffer.readableBytesView }
        func finish(_ trailingHeaders: HTTPFields?) async throws {}
    }

    /// - Parameter line: `METHOD TARGET`.
    func trySigned(
        _ line: String, _ body: String = "", headers: [String: String] = [:],
        as scope: String = "admin"
    ) async throws -> Reply {
        let (method, target) = try #require(line.halves(at: " "))
        let token = TokenRecord(Self.token(scope), scopes: [])
        let keys = daemon.s3.settings.keys(tokenID: token.id, digest: token.digest)[0]
        let (time, payload) = (WallTime.now, Signer.unsignedPayload)
        var fields = headers.merging([
            "host": "localhost", "x-amz-date": time.signingText, "x-amz-content-sha256": payload,
            "content-length": "\(body.utf8.count)",
        ]) { given, _ in given }
        let head = try RequestHead(method: method, target: target, headers: fields.map { ($0, $1) })
        let (signer, names) = (
            Signer(secret: keys.secret, time: time, region: "r"), fields.keys.sorted()
        )
        let signature = signer.signature(
            of: head, path: head.encodedPath, headers: names, payload: payload)
        fields["authorization"] =
            "\(Signer.algorithm) Credential=\(keys.accessKey)/\(signer.scope),"
            + "SignedHeaders=\(names.joined(separator: ";")),Signature=\(signature)"
        var request = HTTPRequest(
            method: .init(method)!, scheme: "http", authority: "localhost", path: target)
        for (name, value) in fields where name != "host" {
            request.headerFields[.init(name)!] = value
        }
        let channel = NIOAsyncTestingChannel()
        try await channel.testingEventLoop.executeInContext {
            try channel.pipeline.syncOperations.addHandler(UnreadBodyHandler())
        }
        let response = try await daemon.s3.responder.respond(
            to: Request(head: request, body: RequestBody(buffer: ByteBuffer(string: body))),
            context: APIContext(source: .init(channel: channel, logger: Logger(label: "test"))))
        let collector = Collector()
        try await response.body.write(collector)
        return Reply(status: response.status.code, headers: response.headers, body: collector.bytes)
    }

    /// Like `trySigned`, for a request that must succeed.
    @discardableResult
    func signed(
        _ line: String, _ body: String = "", headers: [String: String] = [:],
        as scope: String = "admin"
    ) async throws -> Reply {
        let reply = try await trySigned(line, body, headers: headers, as: scope)
        try #require(reply.status < 300, "\(line): \(reply.body.lossyText)")
        return reply
    }

    func keys(in bucket: String) async throws -> [String] {
        try await signed("GET /\(bucket)").values(of: "Key")
    }

    /// In milliseconds, which responses do not show.
    func modificationTime(_ key: String, in name: String) async throws -> WallTime {
        let store = daemon.s3.responder.store
        return try await store.read(store.bucket(name, for: nil)) {
            try await $0.object(at: Array(key.utf8)).modified
        }
    }

    /// - Parameter seconds: How far in the future the pass takes place.
    func runS3Workers(after seconds: UInt64 = 0) async throws {
        let now = LogTime.wallClock().millisecondsSinceEpoch + 1000 * seconds
        for worker in daemon.s3.workers {
            try await (worker as? BucketMaintenance)?.runOnce(
                now: LogTime(millisecondsSinceEpoch: now))
        }
    }

    func draftNames() async throws -> [String] {
        try await daemon.peer.driver.read { $0.allDrafts.map(\.id.name) }
    }
}

extension InProcessAPI.Reply {
    /// The text of each element with this name.
    func values(of name: String) -> [String] {
        body.lossyText.components(separatedBy: "<\(name)>").dropFirst().map {
            String($0.prefix { $0 != "<" })
        }
    }

    var s3Code: String? { values(of: "Code").first }

    func header(_ name: String) -> String? { headers[.init(name)!] }
}
