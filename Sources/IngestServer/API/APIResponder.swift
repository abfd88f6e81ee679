import ClusterCore
import HTTPTypes
import Hummingbird
import ImportPipeline
import IngestAPI
import Logging
import Multiformats
import NIOCore
import PeerTransport
import Pinset
import ShardPlanner
import UploadService

/// Answers every request of the API: finds the route, asks for the token, turns errors into answers.
struct APIResponder: HTTPResponder {
    typealias Context = APIContext

    private let access: AccessControl?
    private let pages: PageGuard
    private let rates: RequestRates?
    private let add: AddRoute
    private let resumable: UploadsRoute
    let uploads: OpenUploads
    private let state: StateRoutes
    private let content: ContentRoute
    private let slots: UploadSlots
    let metrics: DaemonMetrics
    private let peer: LocalPeer
    private let hasOthers: Bool
    private let certificate: WatchedFiles<KeyedCertificate>?
    private let log: Logger

    init(
        peer: LocalPeer, scrubber: Scrubber, client: PeerClient?,
        whoVotes: @escaping @Sendable () async throws -> [PeerID: Bool], reader: BlockReader,
        configuration: DaemonConfiguration, slabs: SlabPool, log: Logger
    ) {
        self.peer = peer
        hasOthers = client != nil
        certificate = configuration.certificate
        self.log = log
        access = configuration.tokens.map { AccessControl(file: $0, peer: peer) }
        pages = PageGuard(
            names: configuration.tokens == nil ? configuration.apiNames : nil)
        rates = configuration.requestRate.map(RequestRates.init)
        slots = UploadSlots(limit: configuration.maxUploads)
        metrics = DaemonMetrics()
        let maker = UploadMaker(
            peer: peer, client: client, access: access, slabs: slabs,
            copyCount: configuration.cluster?.copyCount ?? 1, log: log)
        add = AddRoute(maker: maker, slots: slots, metrics: metrics)
        uploads = OpenUploads(
            maker: maker, lease: configuration.uploadLease, metrics: metrics)
        resumable = UploadsRoute(uploads: uploads, maker: maker, slots: slots, metrics: metrics)
        let monitor = HealthMonitor(
            peer: peer, isClustered: client != nil, defaultReplicas: maker.copyCount,
            voters: whoVotes)
        state = StateRoutes(
            peer: peer, scrubber: scrubber, monitor: monitor, uploads: uploads, slots: slots,
            asksForTokens: access != nil)
        var reader = reader
        reader.whenDamaged = { [metrics, log] error in
            if case BlockReadError.corrupt = error { metrics.foundCorruptBlock() }
            log.error("cannot read a local block", metadata: ["error": "\(error)"])
        }
        content = ContentRoute(reader: reader, scratch: peer.storage.scratch, metrics: metrics)
    }

    func respond(to request: Request, context: APIContext) async throws -> Response {
        let start = ContinuousClock.now
        let requestID = Self.requestID(request.headers[.requestID])
        let request = Self.overridden(request, requestID: requestID)
        var route: Route?
        var caller = context.channel.remoteAddress?.ipAddress ?? "unknown"
        var response: Response
        do {
            var target = try Self.target(of: request)
            route = try Self.route(request.method, target)
            var bearer: TokenRecord?
            // Whoever looks whether the service lives is always answered.
            if !route!.scopes.isEmpty {
                try pages.check(request.head)
                if let access {
                    let token = try await access.check(
                        request.headers[.authorization], for: route!.scopes)
                    bearer = token
                    caller = "token \(token.id)"
                    if route!.beginsUpload {
                        target = target.adding(
                            "meta-" + TokenQuota.metadataKey, token.id)
                    }
                }
                try rates?.take(from: caller)
            }
            try route!.checkAvailability(request.method, in: peer.phase)
            let resolved = try await RootResolver(peer: peer, token: bearer).resolve(route!, target)
            response = try await respond(to: request, resolved, target, context, by: bearer)
            // Unlike a CID, a name can refer to other content later.
            if resolved != route { response.headers[.cacheControl] = "private, no-cache" }
        } catch {
            response = failure(
                error, dialect: route == .kuboAdd || route == .kuboVersion ? .kubo : .cluster,
                path: request.head.path.map { RequestTarget.redacted($0) },
                requestID: requestID)
        }
        response.headers[.requestID] = requestID
        if let location = response.headers[.location] {
            response.headers[.location] = ReverseProxy.location(location, for: request.head)
        }
        for field in UploadDialect.tusFields(for: request, status: response.status) {
            response.headers[field.name] = field.value
        }
        if request.method == .head { Self.removeBody(of: &response) }
        if route?.isChange == true {
            let target = RequestTarget.redacted(
                request.head.path ?? "", wasAccepted: response.status.code < 400)
            // Who is refused may ask as often as he likes.
            log.log(
                level: response.status.code < 400 ? .notice : .debug, "audit: write request",
                metadata: [
                    "by": "\(caller)", "request": "\(requestID)",
                    "what": "\(request.method) \(target)",
                    "status": "\(response.status.code)",
                ])
        }
        let elapsed = (ContinuousClock.now - start).components
        metrics.answered(
            method: route == nil ? "other" : request.method.rawValue,
            route: route?.label ?? "other",
            status: response.status.code,
            seconds: Double(elapsed.seconds) + Double(elapsed.attoseconds) / 1e18)
        return response
    }

    /// Leaves the answer to a `HEAD`. Without a length the end of an empty body would follow it, which
    /// is no part of it. An error says 0, not the length of its text: some clients wait for that text.
    private static func removeBody(of response: inout Response) {
        guard response.status != .notModified else { return }
        let length = response.status.kind == .successful ? response.body.contentLength : 0
        response.body = ResponseBody()
        response.headers[.contentLength] = length.map(String.init)
        if length == nil { response.headers[.connection] = "close" }
    }

    private func respond(
        to request: Request, _ route: Route, _ target: RequestTarget, _ context: APIContext,
        by token: TokenRecord?
    ) async throws -> Response {
        switch route {
        case .add:
            try await add.respond(to: request, target: target, context: context, dialect: .cluster)
        case .kuboAdd:
            try await add.respond(to: request, target: target, context: context, dialect: .kubo)
        case .kuboVersion: try .json(KuboVersionDocument())
        case .openUpload: try await resumable.open(request, target, context)
        case .appendToUpload(let id):
            // One that is not found has not taken anything yet.
            try await fresh(isAtOnce: false) { try await resumable.append(request, id, context) }
        case .abortUpload(let id):
            try await fresh(isAtOnce: true) { try await resumable.abort(request, id, context) }
        case .uploadLimits: resumable.limits()
        case .uploadOffset(let id):
            try await fresh(isAtOnce: true) { try await resumable.describe(request, id, context) }
        case .upload(let id):
            try await fresh(isAtOnce: true) {
                if let told = try await resumable.toldElsewhere(request, id, context) {
                    return told
                }
                return try await state.respond(route, target)
            }
        case .content(let path):
            try await fresh(isAtOnce: false) {
                try await content.respond(
                    to: request, path: path, target: target, context: context)
            }
        case .addPin(let text):
            try await fresh(isAtOnce: false) {
                try await state.addPin(text, QueryString.parse(target.query), by: token)
            }
        case .page(let name):
            try PageRoute().respond(to: request, name: name)
        case .description:
            PageRoute().describe(to: request)
        case .alive:
            .text("alive\n")
        case .ready:
            .text("ready\n")
        case .metrics:
            .text(
                try await metrics.text(
                    peer: peer, scrubber: state.scrubber, activeUploadCount: slots.takenCount,
                    certificateEnd: certificate?.content.end, monitor: state.monitor),
                type: "text/plain; version=0.0.4; charset=utf-8")
        case .joinPeer:
            try await Self.refuseJoin(request, context)
        case .plans:
            try await plan(Self.body(of: request, context), QueryString.parse(target.query))
        case .identity, .version, .stateDigest, .scrub, .beginScrub, .healthReport:
            try await state.respond(route, target)
        case .placement:
            try await fresh(isAtOnce: true) {
                try await unlessKnown(to: request) { try await state.respond(route, target) }
            }
        default:
            try await fresh(isAtOnce: request.method == .get || request.method == .head) {
                try await state.respond(route, target)
            }
        }
    }

    /// For what follows from the state and from what live peers show: whoever has it as of now is told so.
    private func unlessKnown(
        to request: Request, _ body: () async throws -> Response
    ) async throws -> Response {
        // Before the state is read, which may be newer then: it is sent once more, and never too seldom.
        let kept = peer.liveness.lifeSigns.values.reduce(0) { $0 &+ ($1.headroomByteCount ?? 0) }
        let offline = try await state.monitor.offlinePeers()
        let suffix = offline.sorted().map { "-\($0)" }.joined()
        let etag = "W/\"\(peer.driver.position.applied)-\(kept)\(suffix)\""
        var response = Response(status: .notModified)
        if !ContentQuery.matches(etag, request.headers[.ifNoneMatch] ?? "") {
            response = try await body()
            // Reachability can change back, so the tag must not cover a body from another probe.
            guard try await state.monitor.offlinePeers() == offline else { return response }
        }
        response.headers[.eTag] = etag
        return response
    }

    /// Answers a request for an upload that another peer has passed on.
    func respond(
        toForwarded request: Request, _ target: RequestTarget, context: APIContext
    ) async -> Response {
        var response: Response
        do {
            switch Route.match(request.method, target.path).route {
            case .openUpload: response = try await resumable.open(request, target, context)
            case .appendToUpload(let id):
                response = try await resumable.append(request, id, context)
            case .abortUpload(let id): response = try await resumable.abort(request, id, context)
            case .uploadOffset(let id):
                response = try await resumable.describe(request, id, context)
            case .upload(let id): response = try await state.respond(.upload(id), target)
            default:
                throw Problem(.methodNotAllowed, "only upload requests can be forwarded")
            }
        } catch {
            let path = target.path.map { String(decoding: $0, as: UTF8.self) }
            response = failure(
                error, dialect: .cluster, path: "/" + path.joined(separator: "/"),
                requestID: Self.requestID(request.headers[.requestID]))
        }
        if request.method == .head { Self.removeBody(of: &response) }
        return response
    }

    /// How long an answer waits for the log, which may not answer.
    private static let freshnessPatience = Duration.seconds(1)

    /// Answers from a state that has all that was acknowledged anywhere before: clients do not know which
    /// peer they reach. Where the log does not answer, from what is here; but nobody is told that there is
    /// no such thing.
    ///
    /// - Parameter isAtOnce: Or only when something is not found, for answers that cannot be outdated.
    private func fresh(
        isAtOnce: Bool, _ body: () async throws -> Response
    ) async throws -> Response {
        guard hasOthers else { return try await body() }
        var isFresh = false
        if isAtOnce { isFresh = await peer.driver.catchUp(within: Self.freshnessPatience) }
        do {
            return try await body()
        } catch {
            guard !isFresh, Problem(error).status == .notFound else { throw error }
            guard await peer.driver.catchUp(within: Self.freshnessPatience) else {
                throw Problem(
                    .unavailable,
                    "not found on this peer, but its state may be stale because the "
                        + "cluster log is unreachable; retry, or use another peer")
            }
        }
        try await peer.reconciler.makeReadable()
        return try await body()
    }

    // MARK: Requests

    private static func target(of request: Request) throws -> RequestTarget {
        guard request.head.authority?.isEmpty == false else {
            throw Problem(.badRequest, "the request has no Host header; send one")
        }
        if let coding = request.headers[.transferEncoding], coding.lowercased() != "chunked" {
            throw Problem(
                .badRequest,
                "Transfer-Encoding '\(coding)' is not supported; use chunked or Content-Length")
        }
        return try RequestTarget(request.head.path ?? "")
    }

    /// The request as it is meant: with an ID, which other peers are told too; and clients of tus may have to
    /// say `POST` where they mean another method.
    private static func overridden(_ request: Request, requestID: String) -> Request {
        var head = request.head
        head.headerFields[.requestID] = requestID
        if request.method == .post, request.headers[.tusResumable] != nil,
            let text = request.headers[.methodOverride], let method = HTTPRequest.Method(text),
            method == .patch || method == .delete
        {
            head.method = method
        }
        return Request(head: head, body: request.body)
    }

    private static func route(
        _ method: HTTPRequest.Method, _ target: RequestTarget
    ) throws -> Route {
        let match = Route.match(method, target.path)
        if let route = match.route { return route }
        guard !match.allowedMethods.isEmpty else {
            throw Problem(
                .pathUnknown, "unknown path; GET /openapi.yaml lists the routes")
        }
        let allowed = match.allowedMethods.map(\.rawValue).joined(separator: ", ")
        var problem = Problem(
            .methodNotAllowed, "\(method.rawValue) is not allowed for this path; use \(allowed)")
        problem.allowedMethods = allowed
        throw problem
    }

    /// The caller's ID when it is usable, or a new one.
    private static func requestID(_ given: String?) -> String {
        if let given, (1...64).contains(given.utf8.count),
            given.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F })
        {
            return given
        }
        let digits = String(UInt64.random(in: 0...UInt64.max), radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }

    /// The whole of a small body.
    private static func body(
        of request: Request, _ context: APIContext
    ) async throws -> [UInt8] {
        context.acceptBody()
        var bytes: [UInt8] = []
        for try await piece in request.body {
            bytes += Array(buffer: piece)
            guard bytes.count <= 1 << 20 else {
                throw Problem(.bodyTooLarge, "the body is longer than 1 MiB")
            }
        }
        return bytes
    }

    /// Where nothing can be added, there is no plan.
    private func plan(_ body: [UInt8], _ query: [QueryItem]) async throws -> Response {
        try await add.maker.checkLog()
        return try await state.plan(body, query, copyCount: add.maker.copyCount)
    }

    /// Whoever knows the secret joins by itself; what is sent is judged all the same.
    private static func refuseJoin(_ request: Request, _ context: APIContext) async throws
        -> Response
    {
        struct Join: Decodable {
            let peerID: String

            enum CodingKeys: String, CodingKey {
                case peerID = "peer_id"
            }
        }
        let join = try JSONBody.decode(Join.self, from: await body(of: request, context))
        _ = try PeerID(join.peerID)
        throw Problem(
            .conflict,
            "peers cannot be added through the API; run ingestd init --join on the new peer"
        )
    }

    // MARK: Failures

    private func failure(
        _ error: any Error, dialect: AnswerDialect, path: String?, requestID: String
    ) -> Response {
        let problem = Problem(error)
        // No room is an answer, not a failure.
        if problem.code.status >= 500, problem.code != .noSpace {
            log.error(
                "request failed",
                metadata: ["request": "\(requestID)", "error": "\(problem.message)"])
        }
        if case BlockReadError.corrupt = error { metrics.foundCorruptBlock() }
        let shown = path.map { String($0.prefix(200)) }
        var response = Response(
            status: problem.status, headers: [.contentType: APIField.json],
            body: ResponseBody(
                byteBuffer: ByteBuffer(
                    bytes: problem.body(dialect: dialect, instance: shown, requestID: requestID))))
        if problem.code == .unauthorized {
            response.headers[.wwwAuthenticate] = "Bearer"
            // Browsers, wget and others have only a password to give, and that only where they are asked for it.
            if shown?.hasPrefix("/ipfs/") == true {
                response.headers.append(
                    .init(name: .wwwAuthenticate, value: #"Basic realm="ingestd""#))
            }
        }
        if let seconds = problem.retryAfterSeconds {
            response.headers[.retryAfter] = String(seconds)
        }
        if let count = problem.rangeByteCount {
            response.headers[.contentRange] = "bytes */\(count)"
        }
        response.headers[.allow] = problem.allowedMethods
        if problem.code.isRegistered { response.headers[.contentType] = APIField.problem }
        if let offsets = problem.uploadOffsets {
            response.headers[.uploadOffset] = "\(offsets.expected)"
            response.headers[.uploadComplete] = "?0"
        }
        if let upload = problem.upload {
            response.headers = UploadsRoute.name(upload, response.headers)
        }
        return response
    }
}

extension Response {
    static func text(_ text: String, type: String = "text/plain; charset=utf-8") -> Response {
        Response(
            status: .ok, headers: [.contentType: type],
            body: ResponseBody(byteBuffer: ByteBuffer(string: text)))
    }

    static func json(_ value: some Encodable) throws -> Response {
        Response(
            status: .ok, headers: [.contentType: APIField.json],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: try JSONBody.encode(value) + [10])))
    }

    /// One object a line, as ipfs-cluster answers lists.
    static func lines(_ values: [some Encodable]) throws -> Response {
        var bytes: [UInt8] = []
        for value in values { bytes += try JSONBody.encode(value) + [10] }
        return Response(
            status: .ok, headers: [.contentType: APIField.jsonLines],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: bytes)))
    }
}
