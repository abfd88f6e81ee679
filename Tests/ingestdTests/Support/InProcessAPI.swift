import ClusterCore
import EditService
import Foundation
import HTTPTypes
import Hummingbird
import IngestAPI
import Logging
import NIOCore
import NIOEmbedded
import Testing
import UploadService

@testable import IPFSServer
@testable import IngestServer
@testable import ingestd

/// The API of a real standalone daemon, called without a socket.
struct InProcessAPI {
    struct Reply {
        let status: Int
        let headers: HTTPFields
        let body: [UInt8]

        func lines<Value: Decodable>(_ type: Value.Type) throws -> [Value] {
            try #require(status == 200, "\(String(decoding: body, as: UTF8.self))")
            return try body.split(separator: 10).map { try JSONBody.decode(type, from: Array($0)) }
        }

        func json<Value: Decodable>(_ type: Value.Type) throws -> Value {
            try #require(try lines(type).last)
        }
    }

    private final class BodyCollector: ResponseBodyWriter {
        var bytes: [UInt8] = []

        func write(_ buffer: ByteBuffer) async throws { bytes += buffer.readableBytesView }
        func finish(_ trailingHeaders: HTTPFields?) async throws {}
    }

    /// `DAEMON_LOG=1` prints the daemon's log.
    private static let log =
        ProcessInfo.processInfo.environment["DAEMON_LOG"] == nil
        ? Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }) : Logger(label: "test")

    let daemon: Daemon
    private(set) var responder: APIResponder

    var fetcher: PinFetcher { daemon.api.ipfs.fetcher }

    /// The same daemon through the listener for ipfs-cluster-ctl.
    var compatible: InProcessAPI {
        var api = self
        api.responder = daemon.api.compatibilityResponder
        return api
    }

    /// The token that has only this scope.
    static func token(_ scope: String) -> String { "token-with-the-scope-\(scope)" }

    /// - Parameter settings: Replaces the contents of `ingestd.yaml`, apart from the disks.
    static func run(
        settings: String? = nil, diskCount: Int = 0,
        configure: (inout DaemonConfiguration) -> Void = { _ in },
        _ body: (InProcessAPI) async throws -> Void
    ) async throws {
        let directory = NSTemporaryDirectory() + "api-" + UUID().uuidString
        let disks = (0..<diskCount).map { "\(directory)-disk\($0)" }
        // A leftover directory does not affect other tests.
        defer {
            for path in disks + [directory] { try? FileManager.default.removeItem(atPath: path) }
        }
        try await InitCommand.parse(["--data", directory] + disks.flatMap { ["--disk", $0] }).run()
        let storage = disks.isEmpty ? "" : "storage:\n  disks: \(disks.joined(separator: ","))\n"
        try settings.map { $0 + storage }?
            .write(toFile: directory + "/ingestd.yaml", atomically: true, encoding: .utf8)
        let tokens = ["admin", "read", "ingest", "manage", "metrics"].map { "\(token($0)) \($0)" }
        try (tokens + ["\(token("import")) import source=s3://bucket/"]).joined(separator: "\n")
            .write(toFile: directory + "/tokens", atomically: true, encoding: .utf8)
        let flags = ["--data", directory, "--token-file", directory + "/tokens", "--headroom", "0"]
        var configuration = try await SettingOptions.parse(flags).load()
        configure(&configuration)
        let daemon = try await Daemon(
            configuration: configuration, replacesStorage: false, log: log)
        let (ready, signal) = AsyncStream.makeStream(of: Void.self)
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                defer { signal.finish() }
                try await daemon.peer.run(at: PeerPlace(), whenReady: { signal.finish() })
            }
            for await _ in ready {}
            if !daemon.peer.isReady { try await group.next() }
            group.addTask { try await daemon.api.service.maker.editor.drafts.writer.run() }
            try await body(InProcessAPI(daemon: daemon, responder: daemon.api.responder))
            group.cancelAll()
        }
    }

    func send(
        _ method: HTTPRequest.Method, _ target: String, as scope: String? = "admin",
        headers: HTTPFields = [:], body: String = ""
    ) async throws -> Reply {
        try await send(method, target, as: scope, headers: headers, bytes: Array(body.utf8))
    }

    func send(
        _ method: HTTPRequest.Method, _ target: String, as scope: String? = "admin",
        headers: HTTPFields, bytes: [UInt8]
    ) async throws -> Reply {
        let response = try await respond(method, target, as: scope, headers: headers, bytes: bytes)
        let collector = BodyCollector()
        try await response.body.write(collector)
        return Reply(status: response.status.code, headers: response.headers, body: collector.bytes)
    }

    /// The response, with its body not yet written.
    func respond(
        _ method: HTTPRequest.Method, _ target: String, as scope: String? = "admin",
        headers: HTTPFields = [:], bytes: [UInt8] = []
    ) async throws -> Response {
        var head = HTTPRequest(
            method: method, scheme: "http", authority: "localhost", path: target,
            headerFields: headers)
        if let scope { head.headerFields[.authorization] = "Bearer \(Self.token(scope))" }
        let channel = NIOAsyncTestingChannel()
        // It tells resumable uploads that their body is complete.
        try await channel.testingEventLoop.executeInContext {
            try channel.pipeline.syncOperations.addHandler(UnreadBodyHandler())
        }
        return try await responder.respond(
            to: Request(head: head, body: RequestBody(buffer: ByteBuffer(bytes: bytes))),
            context: APIContext(source: .init(channel: channel, logger: Self.log)))
    }

    /// Uploads a directory and returns its root. File names are percent-encoded.
    func add(
        _ files: KeyValuePairs<String, String>, _ query: String, as scope: String? = "admin",
        headers: HTTPFields = [:]
    ) async throws -> String {
        let parts = files.map { name, content in
            "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"d/\(name)\"\r\n\r\n\(content)\r\n"
        }
        var headers = headers
        headers[.contentType] = "multipart/form-data; boundary=b"
        let reply = try await send(
            .post, "/add?" + query, as: scope,
            headers: headers,
            body: parts.joined() + "--b--\r\n")
        return try #require(try reply.json(AddedOutput.self).cid)
    }
}
