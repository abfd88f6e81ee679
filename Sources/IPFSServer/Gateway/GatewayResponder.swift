import ClusterCore
import HTTPTypes
import Hummingbird
import IngestAPI
import IngestServer
import Logging
import NIOCore
import ShardReading
import Telemetry

/// The read-only listener: content and providers by CID, without tokens.
///
/// It has its own route table and resolves no pin names, so a caller must already know a CID. It
/// does not serve what is kept only so that a removal can be undone.
package struct GatewayResponder: HTTPResponder {
    package typealias Context = APIContext

    /// Requests above the rate wait for up to this long, because Kubo drops a provider after a 429.
    private static let delayLimit = Duration.seconds(30)

    private let table: RouteTable
    private let reader: BlockReader
    private let rates: RequestRates?
    private let phase: @Sendable () -> PeerPhase
    private let freshness: FreshnessGate?
    private let metrics: DaemonMetrics
    private let log: Logger

    /// - Parameter requestRate: Requests per second and client address; `nil` for no limit.
    package init(
        peer: LocalPeer, reader: BlockReader, address: ProviderAddress?, requestRate: Int?,
        listing: ListingFormat = .json
    ) {
        self.reader = reader
        metrics = DaemonMetrics()
        table = RouteTable(
            ContentRoute(reader: reader, metrics: metrics, defaultListing: listing).routes
                + ProviderRoutes(
                    localID: peer.id, reader: reader, address: address, hidesRemovedBlocks: true
                ).routes)
        rates = requestRate.map(RequestRates.init)
        phase = { peer.phase }
        let gate = FreshnessGate(driver: peer.driver) { try await peer.makeReadable() }
        freshness = peer.client == nil ? nil : gate
        log = peer.log
    }

    package func respond(to request: Request, context: APIContext) async throws -> Response {
        let start = ContinuousClock.now
        var label: String?
        var response: Response
        do {
            let target = try RequestTarget(request.head.path ?? "")
            let isPreflight = request.method == .options
            let match = try table.match(isPreflight ? .get : request.method, target.path)
            label = match.route.label
            let call = APICall(
                request: request, target: target, context: context, argument: match.argument,
                subpath: match.subpath)
            response = isPreflight ? Self.preflight : try await run(match.route, call)
        } catch  where ClientConnection.current?.isCancelled == true {
            response = Response(status: .clientClosedRequest)
        } catch {
            response = failure(Problem(error))
        }
        response.headers[.accessControlAllowOrigin] = "*"
        response.headers[.accessControlExposeHeaders] = "*"
        if request.method == .head { APIResponder.removeBody(of: &response) }
        // HTTP/2, whose streams have a parent channel, forbids this header.
        if context.channel.parent != nil { response.headers[.connection] = nil }
        metrics.responded(
            method: label == nil ? "other" : request.method.rawValue, route: label ?? "other",
            status: response.status.code, after: start.duration(to: .now))
        return response
    }

    private static var preflight: Response {
        Response(
            status: .noContent,
            headers: [
                .accessControlAllowMethods: "GET, HEAD, OPTIONS", .accessControlAllowHeaders: "*",
            ])
    }

    private func run(_ route: Route, _ call: APICall) async throws -> Response {
        let client = call.context.channel.remoteAddress?.ipAddress ?? "unknown"
        if let delay = try rates?.reserve(for: client, within: Self.delayLimit), delay > .zero {
            try await Task.sleep(for: delay)
        }
        try route.checkAvailability(in: phase())
        if route.pattern.hasRoot, try await reader.isRemoved(call.cid()) {
            throw BlockReadError.notFound(try call.cid())
        }
        guard let freshness else { return try await route.handler(call) }
        return try await freshness.run(route, call)
    }

    private func failure(_ problem: Problem) -> Response {
        var shown = problem
        if problem.code == .pathUnknown {
            shown = Problem(
                .pathUnknown, "this listener serves only /ipfs/CID and /routing/v1/providers/CID")
        } else if problem.status.code >= 500, problem.status != .notImplemented {
            // The details name files, peers and shards, and a shard's CID leads to its other blocks.
            log.error("gateway request failed", metadata: ["error": "\(problem.message)"])
            shown = Problem(
                problem.code, "the content cannot be read now; the daemon's log has details")
        }
        let body = shown.body(dialect: .cluster, instance: nil, requestID: nil)
        var response = Response(
            status: problem.status, headers: [.contentType: APIField.json],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: body)))
        response.headers[.allow] = problem.allowedMethods
        response.headers[.retryAfter] = problem.retryAfterSeconds.map { "\($0)" }
        response.headers[.contentRange] = problem.rangeByteCount.map { "bytes */\($0)" }
        return response
    }
}
