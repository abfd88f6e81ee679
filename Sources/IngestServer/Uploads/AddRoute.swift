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

/// `/add`, with or without a path, and `POST /api/v0/add`: one upload, from its first byte to its root.
struct AddRoute: Sendable {
    let maker: UploadMaker
    let slots: UploadSlots
    let metrics: DaemonMetrics

    func respond(to call: APICall, dialect: AnswerDialect) async throws -> Response {
        var parameters = try Self.parameters(of: call, dialect)
        parameters.terms = try UploadTerms(call.request.headers)
        var form = try form(of: call, parameters, followsKubo: dialect == .kubo)
        var keyed: UploadID?
        // Kubo's route can commit several roots.
        if dialect == .cluster, let key = try IdempotencyKey(call.request)?.addKey(for: call) {
            let id = try await maker.editor.nextUpload(for: .applyOnce(key))
            if let earlier = try await earlierResponse(of: id, parameters, call) { return earlier }
            (keyed, form.needsRecord) = (id, true)
        }
        if call.hasAddPath { try await refuseVersion(named: parameters.pin.name, by: call) }
        let (id, slot) = try await admit(call, as: keyed)
        var response =
            try await call.hasAddPath
            ? respondWithSummary(to: call, form, id, slot)
            : respondWithLines(to: call, form, id, slot, dialect)
        response.headers[.uploadID] = id.description
        response.headers[.contentType] = "application/json"
        return response
    }

    /// `POST /api/v0/dag/import`.
    func importDAG(_ call: APICall) async throws -> Response {
        let parameters = try DAGImportParameters(parsing: call.query(), now: .now)
        let form = try form(of: call, parameters.add, followsKubo: true)
        let (id, slot) = try await admit(call)
        let result = try await store(call, form, id, slot).result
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

    private static func parameters(of call: APICall, _ dialect: AnswerDialect) throws
        -> AddParameters
    {
        let items = try call.query()
        if dialect == .kubo { return try AddParameters(parsingKubo: items, now: .now) }
        guard call.hasAddPath else { return try AddParameters(parsing: items, now: .now) }
        // `RequestTarget` drops empty segments.
        let path = (call.request.head.path ?? "").utf8.prefix { $0 != UInt8(ascii: "?") }
        return try AddParameters(
            path: path, isPut: call.request.method == .put, query: items, now: .now)
    }

    /// As for `ingest-cli put`, `NAME@VERSION` does not create a dataset.
    private func refuseVersion(named name: String, by call: APICall) async throws {
        guard name.utf8.contains(UInt8(ascii: "@")) else { return }
        try await maker.peer.driver.read { [token = call.token] state in
            func isDataset(_ name: String) -> Bool {
                token?.admits(name: name) != false
                    && state.dataset(nil, orNamed: name, owner: token?.owner)?.isRemoved == false
            }
            guard !isDataset(name) else { return }
            try DatasetLocation.refuseVersion(in: name, isDataset: isDataset)
        }
    }

    private func respondWithSummary(
        to call: APICall, _ form: SingleRequestUpload.Request, _ id: UploadID, _ slot: UploadSlot
    ) async throws -> Response {
        let (result, byteCount) = try await store(call, form, id, slot)
        guard let edit = result.edit else { preconditionFailure("a path is a target") }
        var summary = try await maker.peer.driver.read(.applied) {
            try AddSummary(edit, owner: call.token?.owner, in: $0)
        }
        summary.count(result, receivedByteCount: byteCount)
        return try .json(summary)
    }

    private func respondWithLines(
        to call: APICall, _ form: SingleRequestUpload.Request, _ id: UploadID, _ slot: UploadSlot,
        _ dialect: AnswerDialect
    ) async throws -> Response {
        let (request, parameters) = (call.request, form.parameters)
        let spool = ResponseSpool(scratch: maker.peer.storage.scratch)
        let lines = AnswerLines(
            dialect: dialect, streams: parameters.streamsOutput,
            reportsCIDv1: parameters.reportsCIDv1, cidBase: parameters.cidBase,
            requestID: request.headers[.requestID], spool: spool)
        var form = form
        form.report = lines.add
        if parameters.reportsProgress, parameters.streamsOutput {
            form.progress = ProgressReport(lines.addProgress)
        }
        let mayStartEarly = try AddResponse.mayStartEarly(
            request.headers, parameters, dialect, query: call.query())
        let body = try body(of: request, slot) { spool.raiseLimit(forRequestBytes: $0) }
        let opened = try await SingleRequestUpload(id, form, maker: maker)
        call.context.acceptBody()
        return try await AddResponse(
            upload: AddRequest(body: body, upload: opened, lines: lines, slot: slot),
            context: call.context, driver: maker.peer.driver,
            repeatsProgress: parameters.reportsProgress && dialect == .cluster
        ).make(mayStartEarly: mayStartEarly)
    }

    /// Receives the whole body and commits it, or leaves nothing.
    private func store(
        _ call: APICall, _ form: SingleRequestUpload.Request, _ id: UploadID, _ slot: UploadSlot
    ) async throws -> (result: UploadResult, receivedByteCount: Int) {
        defer { withExtendedLifetime(slot) {} }
        var byteCount = 0
        // The released routes ignore these headers.
        let checksums = try call.hasAddPath ? BodyChecksum.declared(in: call.request.headers) : []
        let body = try body(of: call.request, slot, checksums: checksums) { byteCount += $0 }
        let upload = try await SingleRequestUpload(id, form, maker: maker)
        call.context.acceptBody()
        do {
            while let piece = try await body.next() { try await upload.take(piece) }
            // A broken connection also ends the body, and only a form marks its own end.
            if form.boundary == nil, await !call.context.bodyWasWhole() {
                throw Problem(
                    .badRequest,
                    "the connection closed after \(byteCount) bytes, so nothing was stored; "
                        + "send the request again")
            }
            for checksum in checksums { try checksum.verify() }
            let result = try await upload.finish()
            return (result, byteCount)
        } catch {
            let error = upload.abortError ?? error
            await upload.abort(reason: Problem(error).message)
            throw error
        }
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
            try state.checkEarlierResult(of: id)
            if call.hasAddPath, let edit = state.editDocument(of: id) {
                var summary = try AddSummary(edit, owner: token?.owner, in: state)
                let notice =
                    "this is the result of an earlier request with the same Idempotency-Key; "
                    + "the body was ignored, so use a new key for new content"
                summary.warning = summary.warning.map { "\(notice); \($0)" } ?? notice
                return try JSONBody.encode(summary) + [10]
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
        let boundary = try Self.boundary(of: call, parameters)
        var form = SingleRequestUpload.Request(parameters, boundary: boundary, log: log)
        form.followsKubo = followsKubo
        form.isPlainForm = call.hasAddPath
        // Kubo's JavaScript client sends unnamed content from browsers too.
        form.isFromBrowser = !followsKubo && request.headers[.origin] != nil
        form.author = call.token?.id
        if try !Self.isCompressed(request.headers[.contentEncoding]) {
            form.expectedByteCount = request.headers[.contentLength].flatMap { Int($0) }
        }
        return form
    }

    /// `nil` if the body is a file or an archive without a form.
    private static func boundary(of call: APICall, _ parameters: AddParameters) throws
        -> MultipartBoundary?
    {
        let headers = call.request.headers
        let type = headers[.contentType]?.lowercased() ?? ""
        if call.request.method == .put {
            guard headers[.contentRange] == nil else {
                throw Problem(
                    .badRequest,
                    "a PUT stores a whole file, so omit Content-Range; /uploads can resume")
            }
            guard type.hasPrefix("multipart/form-data") else { return nil }
            throw Problem(
                .mediaTypeUnsupported, "the body of a PUT is the file itself; send a form with POST"
            )
        }
        if !type.hasPrefix("multipart/") {
            if parameters.format == .tar { return nil }
            guard !call.hasAddPath else {
                throw Problem(
                    .mediaTypeUnsupported,
                    "a POST takes a multipart form (curl -F); send a single file with PUT (curl -T)"
                )
            }
        }
        return try MultipartBoundary(contentType: headers[.contentType])
    }

    private func body(
        of request: Request, _ slot: UploadSlot, checksums: [BodyChecksum] = [],
        received: @escaping (Int) -> Void
    ) throws -> UploadBody {
        let isCompressed = try Self.isCompressed(request.headers[.contentEncoding])
        let pieces = request.body.map { piece in
            for checksum in checksums { checksum.append(piece) }
            return piece
        }
        return UploadBody(pieces, isCompressed: isCompressed) { [metrics] count in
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

extension APICall {
    /// Whether the request is to `/add/NAME/PATH`.
    fileprivate var hasAddPath: Bool { !argument.isEmpty }
}
