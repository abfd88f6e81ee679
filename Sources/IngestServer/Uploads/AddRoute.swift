import ClusterCore
import HTTPTypes
import Hummingbird
import ImportPipeline
import Importer
import IngestAPI
import Logging
import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import UploadService

extension HTTPField.Name {
    static let streamError = HTTPField.Name("X-Stream-Error")!
    static let uploadID = HTTPField.Name("Upload-ID")!
    static let requestID = HTTPField.Name("X-Request-ID")!
    static let trailer = HTTPField.Name("Trailer")!
}

/// `POST /add` and `POST /api/v0/add`: one upload, from its first byte to its root.
struct AddRoute: Sendable {
    let maker: UploadMaker
    let slots: UploadSlots
    let metrics: DaemonMetrics
    private var peer: LocalPeer { maker.peer }

    init(maker: UploadMaker, slots: UploadSlots, metrics: DaemonMetrics) {
        self.maker = maker
        self.slots = slots
        self.metrics = metrics
    }

    func respond(
        to request: Request, target: RequestTarget, context: APIContext, dialect: AnswerDialect
    ) async throws -> Response {
        let now = WallTime.now
        let parameters = try AddParameters(parsing: QueryString.parse(target.query), now: now)
        let options = try parameters.importOptions()
        let boundary = try MultipartBoundary(contentType: request.headers[.contentType])
        let isCompressed = try Self.isCompressed(request.headers[.contentEncoding])
        try await maker.checkLog()
        try await maker.checkRoom()
        let id = UploadID.random()
        let slot = try slots.take(for: id)
        let requestID = request.headers[.requestID]
        var log = maker.log
        log[metadataKey: "request"] = requestID.map { "\($0)" }
        let spool = ResponseSpool(scratch: peer.storage.scratch)
        let lines = AnswerLines(
            dialect: dialect, streams: parameters.streamsOutput,
            reportsCIDv1: parameters.reportsCIDv1, requestID: requestID, spool: spool)
        let length = request.headers[.contentLength].flatMap { Int($0) }
        let pinned = try maker.options(
            parameters, expectedByteCount: isCompressed ? nil : length)
        let session = try await UploadSession(
            peer: peer, client: maker.client, id: id, options: pinned,
            quota: try await maker.quota(pinned), intent: try await maker.intent(parameters),
            log: log, report: lines.add)
        let content: any UploadContent
        let body: UploadBody
        do {
            content = try makeContent(
                parameters.format, options, boundary, session,
                parameters.reportsProgress && parameters.streamsOutput
                    ? ProgressReport(lines.addProgress) : nil)
            body = UploadBody(request.body, isCompressed: isCompressed) { [metrics] count in
                metrics.received(count)
                slot.receive(count)
                spool.raiseLimit(forRequestBytes: count)
            }
        } catch {
            await session.abort(reason: "\(error)")
            throw error
        }
        context.acceptBody()
        let upload = AddRequest(
            body: body, content: content, session: session, lines: lines, slot: slot)
        var response = try await AddResponse(upload: upload, context: context).make(
            mayStartEarly: AddResponse.mayStartEarly(request.headers, parameters, dialect))
        response.headers[.uploadID] = id.description
        response.headers[.contentType] = "application/json"
        return response
    }

    private func makeContent(
        _ format: AddParameters.Format, _ options: ImportOptions, _ boundary: MultipartBoundary,
        _ session: UploadSession, _ progress: ProgressReport?
    ) throws -> any UploadContent {
        switch format {
        case .unixfs:
            FileTreeContent(
                boundary: boundary, pipeline: try maker.makePipeline(options, session),
                progress: progress)
        case .car:
            ArchiveContent(boundary: boundary, archive: maker.makeArchiveImport(session))
        }
    }

    private static func isCompressed(_ encoding: String?) throws -> Bool {
        switch encoding?.lowercased() {
        case nil, "identity": return false
        case "gzip", "x-gzip": return true
        default:
            throw Problem(
                .encodingUnsupported,
                "Content-Encoding '\(encoding ?? "")' is not supported; use gzip or send the body uncompressed"
            )
        }
    }
}
