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
import Telemetry
import UploadService

extension HTTPField.Name {
    static let streamError = HTTPField.Name("X-Stream-Error")!
    static let uploadID = HTTPField.Name("Upload-ID")!
    static let trailer = HTTPField.Name("Trailer")!
}

/// `POST /add` and `POST /api/v0/add`: one upload, from its first byte to its root.
struct AddRoute: Sendable {
    let maker: UploadMaker
    let slots: UploadSlots
    let metrics: DaemonMetrics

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
        let boundary = try MultipartBoundary(contentType: request.headers[.contentType])
        let isCompressed = try Self.isCompressed(request.headers[.contentEncoding])
        try await maker.checkLog()
        try await maker.checkRoom()
        let id = UploadID.random()
        let slot = try slots.take(for: id)
        let requestID = request.headers[.requestID]
        var log = maker.log
        log[metadataKey: "request"] = requestID.map { "\($0)" }
        let spool = ResponseSpool(scratch: maker.peer.storage.scratch)
        let lines = AnswerLines(
            dialect: dialect, streams: parameters.streamsOutput,
            reportsCIDv1: parameters.reportsCIDv1, requestID: requestID, spool: spool)
        let length = request.headers[.contentLength].flatMap { Int($0) }
        let reportsProgress = parameters.reportsProgress && parameters.streamsOutput
        let opened = try await maker.openSingleRequest(
            id, parameters, boundary: boundary, expectedByteCount: isCompressed ? nil : length,
            log: log, progress: reportsProgress ? ProgressReport(lines.addProgress) : nil,
            report: lines.add)
        let body = UploadBody(request.body, isCompressed: isCompressed) { [metrics] count in
            metrics.received(count)
            slot.receive(count)
            spool.raiseLimit(forRequestBytes: count)
        }
        context.acceptBody()
        let upload = AddRequest(body: body, upload: opened, lines: lines, slot: slot)
        var response = try await AddResponse(upload: upload, context: context).make(
            mayStartEarly: AddResponse.mayStartEarly(request.headers, parameters, dialect))
        response.headers[.uploadID] = id.description
        response.headers[.contentType] = "application/json"
        return response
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
