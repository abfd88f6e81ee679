import ClusterCore
import EditService
import HTTPTypes
import Hummingbird
import ImportPipeline
import Importer
import IngestAPI
import Logging
import Multiformats
import NIOCore
import PeerRuntime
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

    func respond(to call: APICall, dialect: AnswerDialect) async throws -> Response {
        let (request, context, items) = (call.request, call.context, try call.query())
        let parameters =
            try dialect == .kubo
            ? AddParameters(parsingKubo: items, now: .now)
            : AddParameters(parsing: items, now: .now)
        var form = try form(of: call, parameters, followsKubo: dialect == .kubo)
        var keyed: UploadID?
        // Kubo's route can commit several roots.
        if dialect == .cluster, let key = try IdempotencyKey(request)?.addKey(for: call) {
            let id = try await maker.editor.nextUpload(for: .applyOnce(key))
            if let earlier = try await earlierResponse(of: id, parameters, call) { return earlier }
            (keyed, form.needsRecord) = (id, true)
        }
        let (id, slot) = try await admit(call, as: keyed)
        let spool = ResponseSpool(scratch: maker.peer.storage.scratch)
        let lines = AnswerLines(
            dialect: dialect, streams: parameters.streamsOutput,
            reportsCIDv1: parameters.reportsCIDv1, cidBase: parameters.cidBase,
            requestID: request.headers[.requestID], spool: spool)
        form.report = lines.add
        if parameters.reportsProgress, parameters.streamsOutput {
            form.progress = ProgressReport(lines.addProgress)
        }
        let body = try body(of: request, slot) { spool.raiseLimit(forRequestBytes: $0) }
        let opened = try await SingleRequestUpload(id, form, maker: maker)
        context.acceptBody()
        let upload = AddRequest(body: body, upload: opened, lines: lines, slot: slot)
        var response = try await AddResponse(
            upload: upload, context: context, driver: maker.peer.driver
        ).make(
            mayStartEarly: AddResponse.mayStartEarly(request.headers, parameters, dialect))
        response.headers[.uploadID] = id.description
        response.headers[.contentType] = "application/json"
        return response
    }

    /// `POST /api/v0/dag/import`.
    func importDAG(_ call: APICall) async throws -> Response {
        let parameters = try DAGImportParameters(parsing: call.query(), now: .now)
        let form = try form(of: call, parameters.add, followsKubo: true)
        let (id, slot) = try await admit(call)
        defer { withExtendedLifetime(slot) {} }
        let body = try body(of: call.request, slot) { _ in }
        let upload = try await SingleRequestUpload(id, form, maker: maker)
        call.context.acceptBody()
        let result: UploadResult
        do {
            while let piece = try await body.next() { try await upload.take(piece) }
            result = try await upload.finish()
        } catch {
            let error = upload.abortError ?? error
            await upload.abort(reason: Problem(error).message)
            throw error
        }
        var lines = ([result.entry] + result.siblings).map {
            #"{"Root":{"Cid":{"/":"\#($0.cid)"},"PinErrorMsg":""}}"#
        }
        if parameters.reportsStats, let archive = result.archive {
            let (count, byteCount) = (archive.blockCount, archive.blockByteCount)
            lines.append(#"{"Stats":{"BlockCount":\#(count),"BlockBytesCount":\#(byteCount)}}"#)
        }
        return Response(
            status: .ok, headers: [.contentType: "application/json", .uploadID: id.description],
            body: ResponseBody(byteBuffer: ByteBuffer(string: lines.joined(separator: "\n") + "\n"))
        )
    }

    /// The last line of an add that has been committed, without the sizes.
    private func earlierResponse(of id: UploadID, _ parameters: AddParameters, _ call: APICall)
        async throws -> Response?
    {
        let line = try await maker.peer.driver.read { [token = call.token] state -> [UInt8]? in
            guard let upload = state.upload(id), case .committed(let root, _) = upload.phase else {
                return nil
            }
            guard token?.admits(name: upload.options.name) != false else {
                throw Problem(
                    .forbidden, "this Idempotency-Key belongs to an add that the token may not see")
            }
            return AddedOutput.line(
                ofCompleted: root, dataset: state.addedVersion(of: id),
                edit: parameters.target == nil ? nil : state.editDocument(of: id), isNamed: true)
        }
        guard let line else { return nil }
        let body = parameters.streamsOutput ? line : Array("[".utf8) + line + Array("]\n".utf8)
        return Response(
            status: .ok, headers: [.contentType: "application/json", .uploadID: id.description],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: body)))
    }

    private func admit(_ call: APICall, as given: UploadID? = nil) async throws -> (
        UploadID, UploadSlot
    ) {
        try await maker.checkLog()
        try await maker.checkRoom()
        let id = given ?? .random()
        let owner = try await maker.owners.shareHolder(call.token?.owner, author: call.token?.id)
        return (id, try slots.take(for: id, owner: owner))
    }

    private func form(
        of call: APICall, _ parameters: AddParameters, followsKubo: Bool
    ) throws -> SingleRequestUpload.Request {
        let request = call.request
        var log = maker.log
        log[metadataKey: "request"] = request.headers[.requestID].map { "\($0)" }
        let type = request.headers[.contentType]
        let isBare = parameters.format == .tar && type?.lowercased().hasPrefix("multipart/") != true
        let boundary = isBare ? nil : try MultipartBoundary(contentType: type)
        var form = SingleRequestUpload.Request(parameters, boundary: boundary, log: log)
        form.followsKubo = followsKubo
        // Kubo's JavaScript client sends unnamed content from browsers too.
        form.isFromBrowser = !followsKubo && request.headers[.origin] != nil
        form.author = call.token?.id
        if try !Self.isCompressed(request.headers[.contentEncoding]) {
            form.expectedByteCount = request.headers[.contentLength].flatMap { Int($0) }
        }
        return form
    }

    private func body(
        of request: Request, _ slot: UploadSlot, received: @escaping (Int) -> Void
    ) throws -> UploadBody {
        let isCompressed = try Self.isCompressed(request.headers[.contentEncoding])
        return UploadBody(request.body, isCompressed: isCompressed) { [metrics] count in
            metrics.received(count)
            slot.receive(count)
            received(count)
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
