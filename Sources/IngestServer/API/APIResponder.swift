import ClusterCore
import HTTPTypes
import Hummingbird
import IngestAPI
import Logging
import Multiformats
import NIOCore
import Pinset
import ShardReading
import Telemetry

/// Takes a request through routing, access control and its handler, and turns errors into responses.
package struct APIResponder: HTTPResponder {
    package typealias Context = APIContext

    package var table: RouteTable
    let pages: PageGuard
    /// `nil` without tokens.
    let access: AccessControl?
    /// Applies only without tokens.
    let localUsers: LocalUsers
    let rates: RequestRates?
    let phase: @Sendable () -> PeerPhase
    let admission: WriteAdmission
    let resolver: RootResolver
    let refusals: RefusalDetails
    /// `nil` for a standalone daemon, whose state is always current.
    let freshness: FreshnessGate?
    let metrics: DaemonMetrics
    let requestLog: RequestLog
    let log: Logger

    package func respond(to request: Request, context: APIContext) async throws -> Response {
        var response: Response =
            if let preflight = pages.cors.preflight(request.head) { preflight } else {
                await serve(request, context: context)
            }
        pages.cors.addHeaders(to: &response.headers, for: request.head)
        return response
    }

    private func serve(_ request: Request, context: APIContext) async -> Response {
        let start = ContinuousClock.now
        let requestID = Self.requestID(request.headers[.requestID])
        let request = Self.overridden(request, requestID: requestID)
        var route: Route?
        var actor = AuditActor(clientOf: context)
        var response: Response
        do {
            let (matched, made) = try makeCall(of: request, context: context)
            var call = made
            route = matched
            actor.request = "\(request.method) \(matched.label)"
            try await authorize(&call, for: matched, actor: &actor)
            if request.method == .get || request.method == .head {
                response = try await run(matched, call)
            } else {
                // Kubo's read commands and plans use POST.
                let fence = matched.scopes.contains(.read) ? nil : try admission.admit()
                response = try await actor.serve(behind: fence) { try await run(matched, call) }
            }
        } catch  where ClientConnection.current?.isCancelled == true {
            response = Response(status: .clientClosedRequest)
        } catch {
            response = await failure(
                error, of: request.head, traits: route?.traits ?? [],
                path: request.head.path.map { RequestTarget.redacted($0) }, requestID: requestID,
                actor: actor)
        }
        ClientConnection.current?.markIfLast(&response)
        response.headers[.requestID] = requestID
        if let location = response.headers[.location] {
            response.headers[.location] = ReverseProxy.location(location, for: request.head)
        }
        for field in UploadDialect.tusFields(for: request, status: response.status) {
            response.headers[field.name] = field.value
        }
        if request.method == .head { Self.removeBody(of: &response) }
        let status = response.status.code
        requestLog.record(
            "\(request.method) "
                + RequestTarget.redacted(request.head.path ?? "", wasAccepted: status < 400),
            isWrite: route?.traits.contains(.audited) == true, status: status, by: actor,
            id: requestID)
        metrics.responded(
            method: route == nil ? "other" : request.method.rawValue,
            route: route?.label ?? "other", status: response.status.code,
            after: start.duration(to: .now))
        return response
    }

    private func makeCall(of request: Request, context: APIContext) throws -> (Route, APICall) {
        let target = try Self.target(of: request)
        let match = try table.match(request.method, target.path)
        if match.route.pattern.hasSubpath, match.subpath.isEmpty,
            let expanded = try RequestTarget.expandingPathParameter(in: request.head.path ?? "")
        {
            var head = request.head
            head.path = expanded
            return try makeCall(of: Request(head: head, body: request.body), context: context)
        }
        let call = APICall(
            request: request, target: target, context: context, argument: match.argument,
            subpath: match.subpath)
        return (match.route, call)
    }

    /// - Parameter actor: Gets the client's token once that is verified, even if it is refused.
    private func authorize(_ call: inout APICall, for route: Route, actor: inout AuditActor)
        async throws
    {
        // Liveness probes must never be rejected.
        guard !route.scopes.isEmpty else { return }
        try pages.check(call.request.head)
        if let access {
            let token = try await access.check(call.request.headers[.authorization], for: route) {
                actor.identify(as: $0)
            }
            call.token = token
            if route.traits.contains(.beginsUpload) {
                call.target = call.target.adding("meta-" + PinMetadata.ownerKey, token.owner)
            }
            if let connection = ClientConnection.current {
                try access.requests.admit(token, on: connection)
            }
        } else {
            try await localUsers.admit(call.context)
        }
        try rates?.take(from: actor.client)
    }

    private func run(_ route: Route, _ call: APICall) async throws -> Response {
        if ![.get, .head, .options].contains(route.method) {
            try Safeguard.check(call, honouring: route.safeguards)
        }
        try route.checkAvailability(in: phase())
        // Kubo's read commands and plans use POST.
        if route.scopes.contains(.read) { ClientConnection.current?.allowCancellation() }
        var call = call
        // Text that is not a CID is a name.
        let isName = route.pattern.hasRoot && (try? call.cid()) == nil
        if isName {
            try await resolver.resolveRoot(of: &call, isWrite: route.traits.contains(.audited))
        }
        if route.traits.contains(.needsVisibleRoot) { try await access?.checkRoot(of: call) }
        var response: Response =
            if let freshness { try await freshness.run(route, call) } else {
                try await route.handler(call)
            }
        // Unlike a CID, a name can refer to other content later.
        if isName { response.headers[.cacheControl] = "private, no-cache" }
        response.headers[.datasetVersion] = call.versionNumber.map(String.init)
        return response
    }

    /// Leaves the answer to a `HEAD`. Without a length the end of an empty body would follow it, which
    /// is no part of it. An error says 0, not the length of its text: some clients wait for that text.
    package static func removeBody(of response: inout Response) {
        guard response.status != .notModified else { return }
        let length = response.status.kind == .successful ? response.body.contentLength : 0
        response.body = ResponseBody()
        response.headers[.contentLength] = length.map(String.init)
        if length == nil { response.headers[.connection] = "close" }
    }

    /// Answers a request for an upload that another peer has passed on.
    package func respond(
        toForwarded request: Request, _ target: RequestTarget, context: APIContext
    ) async -> Response {
        var response: Response
        var actor = AuditActor()
        do {
            let match = try table.match(request.method, target.path)
            guard match.route.traits.contains(.forwardable) else {
                throw Problem(.methodNotAllowed, "only upload requests can be forwarded")
            }
            actor = try ForwardedRequest.actor(of: request)
            let lease = try ForwardedRequest.lease(of: request)
            response = try await actor.serve(behind: admission.admitForwarded(under: lease)) {
                try await match.route.handler(
                    APICall(
                        request: request, target: target, context: context,
                        argument: match.argument,
                        subpath: match.subpath, isForwarded: true))
            }
        } catch {
            let path = target.path.map { String(decoding: $0, as: UTF8.self) }
            response = await failure(
                error, of: request.head, traits: [], path: "/" + path.joined(separator: "/"),
                requestID: Self.requestID(request.headers[.requestID]), actor: actor)
        }
        if request.method == .head { Self.removeBody(of: &response) }
        return response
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

    // MARK: Failures

    /// Browsers, wget and others have only a password, and send it only after a challenge.
    private static func offersBasic(to request: HTTPRequest) -> Bool {
        let (path, headers) = (request.path ?? "", request.headerFields)
        if ["/ipfs/", "/drafts/content"].contains(where: path.hasPrefix) { return true }
        let uploads = [APIPath.add, APIPath.uploads, "/api/v0/add", "/api/v0/dag/import"]
        // A browser would cover the web UI with a password dialog.
        let hasBearer = headers[.authorization]?.lowercased().hasPrefix("bearer ") == true
        // A client that has begun to send a pipe would repeat the request with the rest of it.
        let mayHaveSentPipe = PipedFile.isSent(by: request) && !headers.contains(.expect)
        let isListing = path.prefix { $0 != "?" } == APIPath.uploads && request.method == .get
        return uploads.contains(where: path.hasPrefix) && !hasBearer && !mayHaveSentPipe
            && !isListing
    }

    private func failure(
        _ error: any Error, of request: HTTPRequest, traits: Route.Traits, path: String?,
        requestID: String, actor: AuditActor
    ) async -> Response {
        var problem = await refusals.problem(error, for: actor)
        if PipedFile.isSent(by: request) { problem = PipedFile.withoutRetry(problem) }
        if problem.code == .bodyCut {
            log.notice(
                "request body incomplete",
                metadata: ["request": "\(requestID)", "error": "\(problem.message)"])
        }
        // No room is an answer, not a failure, and so is the result of a probe.
        if problem.code.status >= 500, path?.prefix(while: { $0 != "?" }) != "/readyz",
            ![.noSpace, .notImplemented, .readOnly].contains(problem.code)
        {
            log.error(
                "request failed",
                metadata: [
                    "request": "\(requestID)", "status": "\(problem.status.code)",
                    "error": "\(problem.message)",
                ])
        }
        if case BlockReadError.corrupt = error { metrics.foundCorruptBlock() }
        let shown = path.map { String($0.prefix(200)) }
        let body =
            traits.contains(.pinningErrors)
            ? problem.pinningServiceBody
            : problem.body(
                dialect: traits.contains(.kuboErrors) ? .kubo : .cluster, instance: shown,
                requestID: requestID)
        var response = Response(
            status: problem.status, headers: [.contentType: APIField.json],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: body)))
        if traits.contains(.kuboErrors), problem.status == .notFound {
            // Kubo's client takes any 404 for an unknown command and discards the message.
            // Kubo itself responds with 500, but that would raise alerts for a mistyped CID.
            response.status = .badRequest
        }
        if problem.code == .unauthorized {
            response.headers[.wwwAuthenticate] = "Bearer"
            if Self.offersBasic(to: request) {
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
        response.headers[.acceptEncoding] = problem.acceptedEncodings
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
