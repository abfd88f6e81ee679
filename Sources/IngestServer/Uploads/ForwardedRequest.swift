import AsyncAlgorithms
import AsyncHTTPClient
import HTTPTypes
import Hummingbird
import Multiformats
import NIOCore
import NIOHTTP1
import PeerRuntime
import PeerTransport
import Pinset
import ShardPlanner

/// A request that another peer has to answer: clients do not know which one takes their upload in.
struct ForwardedRequest {
    /// What is asked of the peer port, in front of the path that the client asked for.
    static let prefix = "/peer/api"

    /// Fields of one connection alone, and those that this peer says by itself.
    private static let ownFields: Set<String> = [
        "connection", "content-length", "transfer-encoding", "date", "server", "expect", "host",
        "authorization", leaseField.canonicalName,
    ]

    /// Names the client to the coordinator, which does not see its token or address.
    private static let actorField = HTTPField.Name("X-Ingest-Actor")!

    /// The client of a request that another peer has forwarded. Older releases do not name it.
    static func actor(of request: Request) throws -> AuditActor {
        try request.headers[actorField].flatMap { Hexadecimal.bytes($0) }
            .map { try AuditActor(decoding: $0) } ?? AuditActor()
    }

    private static let leaseField = HTTPField.Name("X-Ingest-Lease")!

    /// The lease of the peer that has forwarded a write. Older releases do not send it.
    static func lease(of request: Request) throws -> LeaseCondition? {
        guard let text = request.headers[leaseField] else { return nil }
        guard let lease = LeaseCondition(text: text) else {
            throw Problem(.badRequest, "\(leaseField) must have a peer ID and a number")
        }
        return lease
    }

    let upload: UploadID
    let request: Request
    let context: APIContext
    let admission: WriteAdmission

    /// Sends it, and gives what comes back.
    func send(to peer: PeerRecord, by client: PeerClient) async throws -> Response {
        var outgoing = HTTPClientRequest(url: "")
        outgoing.method = NIOHTTP1.HTTPMethod(rawValue: request.method.rawValue)
        for field in request.headers where !Self.ownFields.contains(field.name.canonicalName) {
            outgoing.headers.add(name: field.name.rawName, value: field.value)
        }
        // The other peer does not see the token, so it cannot derive the ID from an Idempotency-Key.
        outgoing.headers.replaceOrAdd(name: HTTPField.Name.uploadID.rawName, value: "\(upload)")
        let actor = AuditActor.current.first ?? AuditActor()
        outgoing.headers.replaceOrAdd(
            name: Self.actorField.rawName, value: Hexadecimal.text(actor.encoded))
        if let lease = try await checkIsNotLate() {
            outgoing.headers.add(name: Self.leaseField.rawName, value: lease.text)
        }
        let answer = try await forward(outgoing, to: peer, by: client)
        var response = Response(
            status: .init(code: answer.status), body: ResponseBody(byteBuffer: answer.body))
        for (name, value) in answer.headers where !Self.ownFields.contains(name.lowercased()) {
            if let name = HTTPField.Name(name) { response.headers[name] = value }
        }
        return response
    }

    /// - Returns: This peer's lease; `nil` if the request is not a write.
    @discardableResult
    private func checkIsNotLate() async throws -> LeaseCondition? {
        guard !WriteFence.current.isEmpty else { return nil }
        guard let lease = try await admission.leaseForForwarding() else {
            throw Problem(
                .unavailable,
                "this peer was interrupted after it had received the request, so the request may be "
                    + "outdated and was not applied; send it again", retryAfterSeconds: 1)
        }
        return lease
    }

    private typealias Pieces = AsyncThrowingChannel<ByteBuffer, any Error>

    /// The client asks for a body in a task of its own, which it leaves where it is when the request
    /// fails; whoever waits for a piece of the connection then would still do so when the connection
    /// goes on with the next request. So the body is read here, and no longer than this takes.
    private func forward(
        _ outgoing: HTTPClientRequest, to peer: PeerRecord, by client: PeerClient
    ) async throws -> PeerClient.Answer {
        let path = Self.prefix + (request.head.path ?? "")
        guard request.method == .patch || request.method == .post else {
            return try await client.forward(outgoing, path: path, to: peer)
        }
        context.acceptBody()
        let isWithoutBody = request.headers[.transferEncoding] == nil
        let length =
            request.headers[.contentLength].flatMap { Int64($0) } ?? (isWithoutBody ? 0 : nil)
        let pieces = Pieces()
        var outgoing = outgoing
        outgoing.body = .stream(pieces, length: length.map { .known($0) } ?? .unknown)
        return try await withThrowingTaskGroup(of: Void.self) { [outgoing] group in
            group.addTask { await readBody(into: pieces, byteCount: length) }
            defer {
                group.cancelAll()
                pieces.finish()
            }
            return try await client.forward(outgoing, path: path, to: peer)
        }
    }

    /// A body that was cut fails; as a body alone, it would only be shorter.
    private func readBody(into pieces: Pieces, byteCount: Int64?) async {
        do {
            var readByteCount: Int64 = 0
            for try await piece in request.body {
                readByteCount += Int64(piece.readableBytes)
                // The request takes effect with its last byte.
                if readByteCount == byteCount { try await checkIsNotLate() }
                await pieces.send(piece)
            }
            if byteCount == nil { try await checkIsNotLate() }
            guard !Task.isCancelled, let trailers = await context.trailers() else {
                throw ChannelError.inputClosed
            }
            try Safeguard.check(trailers: trailers)
            pieces.finish()
        } catch {
            pieces.fail(error)
        }
    }
}
