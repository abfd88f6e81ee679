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
import ServiceLifecycle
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
    /// A request that has an upload slot, and whose body has not been read.
    private struct Admitted {
        let call: APICall
        let form: SingleRequestUpload.Request
        let declared: DeclaredContent
        let id: UploadID
        let slot: UploadSlot
    }

    let maker: UploadMaker
    let slots: UploadSlots
    let metrics: DaemonMetrics
    let refusals: RefusalDetails

    func respond(to call: APICall, dialect: AnswerDialect) async throws -> Response {
        var parameters = try Self.parameters(of: call, dialect)
        let headers = call.request.headers
        parameters.terms = try UploadTerms(headers)
        // Kubo's clients expect Kubo's CIDs.
        if dialect == .cluster {
            parameters = try await maker.inheritingCIDOptions(
                parameters, query: call.query(), by: call.token)
        }
        if parameters.target?.isFile != true { try Safeguard.check(call, honouring: .tree) }
        let condition = try EntryCondition(
            ifMatch: headers[.ifMatch], ifNoneMatch: headers[.ifNoneMatch])
        parameters.target?.condition = condition
        let declared = try DeclaredContent(headers: headers)
        var form = try form(of: call, parameters, followsKubo: dialect == .kubo)
        form.isVerified = !declared.isEmpty
        // Kubo's route can commit several roots.
        guard dialect == .cluster, let key = try IdempotencyKey(call.request)?.addKey(for: call)
        else { return try await add(form, declared, of: call, as: nil, dialect) }
        let id = try await maker.editor.nextUpload(for: .applyOnce(key))
        if let earlier = try await earlierResponse(of: id, parameters, call) { return earlier }
        form.needsRecord = true
        do {
            return try await add(form, declared, of: call, as: id, dialect)
        } catch  where Problem(error).status.kind == .clientError {
            // An earlier attempt that has succeeded meanwhile can be the reason for the refusal.
            guard let earlier = try await earlierResponse(of: id, parameters, call) else {
                throw error
            }
            return earlier
        }
    }

    private func add(
        _ form: SingleRequestUpload.Request, _ declared: DeclaredContent, of call: APICall,
        as keyed: UploadID?, _ dialect: AnswerDialect
    ) async throws -> Response {
        if call.hasAddPath { try await refuseVersion(named: form.parameters.pin.name, by: call) }
        let (id, slot) = try await admit(call, as: keyed)
        let admitted = Admitted(call: call, form: form, declared: declared, id: id, slot: slot)
        var response =
            try await call.hasAddPath
            ? respondWithSummary(to: admitted) : respondWithLines(to: admitted, dialect)
        response.headers[.uploadID] = id.description
        response.headers[.contentType] = "application/json"
        return response
    }

    /// `POST /api/v0/dag/import`.
    func importDAG(_ call: APICall) async throws -> Response {
        let parameters = try DAGImportParameters(parsing: call.query(), now: .now)
        let declared = try DeclaredContent(headers: call.request.headers)
        let form = try form(of: call, parameters.add, followsKubo: true)
        let (id, slot) = try await admit(call)
        let result = try await store(
            Admitted(call: call, form: form, declared: declared, id: id, slot: slot)
        ).result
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

    private func respondWithSummary(to admitted: Admitted) async throws -> Response {
        let (call, parameters) = (admitted.call, admitted.form.parameters)
        let (result, isGzip) = try await store(admitted)
        guard let edit = result.edit, let target = parameters.target else {
            preconditionFailure("a path is a target")
        }
        var summary: AddSummary
        do {
            summary = try await maker.peer.driver.read(.applied) {
                try AddSummary(edit, at: target.path, owner: call.token?.owner, in: $0)
            }
        } catch {
            throw Problem(afterPossibleCommit: error)
        }
        summary.count(result, receivedByteCount: admitted.declared.byteCount)
        if target.isFile, !isGzip, try Self.isCompressed(call.request.headers[.contentEncoding]) {
            summary.warnIfNamedAsGzip(target.path)
        }
        var response = try Response.json(summary)
        response.headers[.location] = summary.url
        return response
    }

    private func respondWithLines(to admitted: Admitted, _ dialect: AnswerDialect) async throws
        -> Response
    {
        let call = admitted.call
        let (request, parameters) = (call.request, admitted.form.parameters)
        let spool = ResponseSpool(scratch: maker.peer.storage.scratch)
        let lines = AnswerLines(
            dialect: dialect, streams: parameters.streamsOutput,
            reportsCIDv1: parameters.reportsCIDv1, cidBase: parameters.cidBase,
            requestID: request.headers[.requestID], spool: spool)
        var form = admitted.form
        form.report = lines.add
        if parameters.reportsProgress, parameters.streamsOutput {
            form.progress = ProgressReport(lines.addProgress)
        }
        let mayStartEarly = try AddResponse.mayStartEarly(
            request.headers, parameters, dialect, query: call.query())
        let body = try body(of: admitted) { spool.raiseLimit(forRequestBytes: $0) }
        let opened = try await SingleRequestUpload(admitted.id, form, maker: maker)
        call.context.acceptBody()
        return try await AddResponse(
            upload: AddRequest(body: body, upload: opened, lines: lines, slot: admitted.slot),
            context: call.context, refusals: refusals,
            actor: AuditActor.current.first ?? AuditActor(),
            repeatsProgress: parameters.reportsProgress && dialect == .cluster
        ).make(mayStartEarly: mayStartEarly)
    }

    /// Receives the whole body and commits it, or leaves nothing.
    ///
    /// - Returns: Also whether the decoded body begins like a gzip file.
    private func store(_ admitted: Admitted) async throws -> (result: UploadResult, isGzip: Bool) {
        defer { withExtendedLifetime(admitted.slot) {} }
        let body = try body(of: admitted) { _ in }
        let upload = try await SingleRequestUpload(admitted.id, admitted.form, maker: maker)
        admitted.call.context.acceptBody()
        var start: [UInt8] = []
        var isCommitting = false
        do {
            while let piece = try await body.next() {
                start += piece.readableBytesView.prefix(2 - start.count)
                try await upload.take(piece)
            }
            isCommitting = true
            return (try await upload.finish(), start == [0x1F, 0x8B])
        } catch {
            let error = upload.abortError ?? error
            await upload.abort(reason: Problem(error).message)
            guard isCommitting, await !isAborted(admitted.id) else { throw error }
            throw Problem(afterPossibleCommit: error)
        }
    }

    private func isAborted(_ id: UploadID) async -> Bool {
        // If the state cannot be read, the outcome is unknown.
        guard case .aborted = try? await maker.record(of: id)?.phase else { return false }
        return true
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
            do {
                try state.checkEarlierResult(of: id)
            } catch {
                throw Problem(afterPossibleCommit: error)
            }
            if call.hasAddPath, let edit = state.editDocument(of: id),
                let path = parameters.target?.path
            {
                var summary = try AddSummary(edit, at: path, owner: token?.owner, in: state)
                let notice =
                    "this is the result of an earlier request with the same Idempotency-Key; "
                    + "the body was ignored, so use a new key for new content"
                summary.warning = summary.warning.map { "\(notice); \($0)" } ?? notice
                return try JSONBody.encode(summary) + [10]
            }
            return AddedOutput.line(
                ofCompleted: root, dataset: state.addedVersion(of: id),
                edit: parameters.target == nil ? nil : state.editDocument(of: id))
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
        guard PipedFile.isSent(by: call.request.head) else {
            return (id, try slots.take(for: id, owner: owner))
        }
        let slot = try await slots.take(for: id, owner: owner) {
            call.context.channel.isActive && !Task.isShuttingDownGracefully
        }
        // The cluster may have become read-only during the wait.
        try await maker.checkRoom()
        return (id, slot)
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
        form.makePartVerifier = { try DeclaredContent($0) }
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

    /// The body fails at its end if it differs from what its sender has declared.
    private func body(of admitted: Admitted, received: @escaping (Int) -> Void) throws -> UploadBody
    {
        let (call, declared) = (admitted.call, admitted.declared)
        let isCompressed = try Self.isCompressed(call.request.headers[.contentEncoding])
        let pieces = call.request.body.map { piece in
            piece.withUnsafeReadableBytes(declared.append)
            return piece
        }
        // A broken connection also ends the body, and only a form marks its own end.
        let needsEnd = call.hasAddPath && admitted.form.boundary == nil
        return UploadBody(pieces, isCompressed: isCompressed) {
            [metrics, slot = admitted.slot] count in
            metrics.received(count)
            slot.receive(count)
            received(count)
        } ended: {
            let trailers = await call.context.trailers()
            guard trailers != nil || !needsEnd else {
                throw Problem(
                    .badRequest,
                    "the connection closed after \(ByteCountText.text(declared.byteCount)), so nothing was stored; "
                        + "send the request again")
            }
            try declared.verify(trailers: trailers ?? [:])
        }
    }

    private static func isCompressed(_ encoding: String?) throws -> Bool {
        switch encoding?.lowercased() {
        case nil, "identity": return false
        case "gzip", "x-gzip": return true
        default:
            var problem = Problem(
                .encodingUnsupported,
                "Content-Encoding '\(encoding ?? "")' is not supported; use gzip or send the body uncompressed"
            )
            problem.acceptedEncodings = "gzip"
            throw problem
        }
    }
}

extension APICall {
    /// Whether the request is to `/add/NAME/PATH`.
    fileprivate var hasAddPath: Bool { !argument.isEmpty }
}
