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
        var headers = HTTPHeaders()
        for field in request.headers where !Self.ownFields.contains(field.name.canonicalName) {
            headers.add(name: field.name.rawName, value: field.value)
        }
        // The other peer does not see the token, so it cannot derive the ID from an Idempotency-Key.
        headers.replaceOrAdd(name: HTTPField.Name.uploadID.rawName, value: "\(upload)")
        let actor = AuditActor.current.first ?? AuditActor()
        headers.replaceOrAdd(name: Self.actorField.rawName, value: Hexadecimal.text(actor.encoded))
        if let lease = try await checkIsNotLate() {
            headers.add(name: Self.leaseField.rawName, value: lease.text)
        }
        let answer = try await forward(headers, to: peer, by: client)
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
                "this server was interrupted after it had received the request, so the request may be "
                    + "outdated and was not applied; send it again", retryAfterSeconds: 1)
        }
        return lease
    }

    /// Reads the body no longer than the call takes, because the connection then continues with its
    /// next request.
    private func forward(_ headers: HTTPHeaders, to peer: PeerRecord, by client: PeerClient)
        async throws -> PeerResponse
    {
        let method = NIOHTTP1.HTTPMethod(rawValue: request.method.rawValue)
        let path = Self.prefix + (request.head.path ?? "")
        guard request.method == .patch || request.method == .post else {
            return try await client.forward(method, path, headers: headers, body: nil, to: peer)
        }
        context.acceptBody()
        let isWithoutBody = request.headers[.transferEncoding] == nil
        let length =
            request.headers[.contentLength].flatMap { Int($0) } ?? (isWithoutBody ? 0 : nil)
        let pieces = PieceQueue()
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { await readBody(into: pieces, byteCount: length) }
            defer {
                group.cancelAll()
                pieces.close()
            }
            return try await client.forward(
                method, path, headers: headers, body: (pieces, length), to: peer)
        }
    }

    /// A body that was cut fails; as a body alone, it would only be shorter.
    private func readBody(into pieces: PieceQueue, byteCount: Int?) async {
        do {
            var readByteCount = 0
            for try await piece in request.body {
                readByteCount += piece.readableBytes
                // The request takes effect with its last byte.
                if readByteCount == byteCount { try await checkIsNotLate() }
                pieces.push([piece])
                try await pieces.waitForSpace()
            }
            if byteCount == nil { try await checkIsNotLate() }
            guard !Task.isCancelled, let trailers = await context.trailers() else {
                throw ChannelError.inputClosed
            }
            try Safeguard.check(trailers: trailers)
            pieces.push([], isLast: true)
        } catch {
            pieces.fail(error)
        }
    }
}
