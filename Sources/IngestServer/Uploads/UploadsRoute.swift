import HTTPTypes
import Hummingbird
import Importer
import IngestAPI
import Multiformats
import PeerTransport
import Pinset
import ShardPlanner
import Telemetry
import UploadService

/// `/uploads`: uploads that are sent in pieces, by either protocol of `UploadDialect`.
struct UploadsRoute: Sendable {
    let uploads: OpenUploads
    let maker: UploadMaker
    let slots: UploadSlots
    let admission: WriteAdmission
    let metrics: DaemonMetrics

    // MARK: - Requests

    func limits() async throws -> Response {
        var fields = UploadDialect.limits(lease: uploads.leaseSeconds)
        // The other half of the slots stays free for other clients.
        fields[.uploadStreams] = "\(max(1, slots.limit / 2))"
        return Response(status: .noContent, headers: fields)
    }

    /// Checks that a `GET` with `Upload-Renew` may renew the lease. It precedes forwarding.
    ///
    /// - Returns: The upload, if the request renews its lease.
    func renewal(_ call: APICall) async throws -> UploadID? {
        guard call.request.headers[.uploadRenew].map(UploadFields.isTrue) == true else {
            return nil
        }
        let id = try Self.id(call.argument)
        try await checkControl(of: id, by: call.token)
        return id
    }

    /// `POST /uploads`.
    func open(_ call: APICall) async throws -> Response {
        let (request, context) = (call.request, call.context)
        let dialect = try UploadDialect(request)
        try dialect.checkOpening(request)
        var opening = try await opening(call, dialect)
        opening.author = call.token?.id
        let key = try IdempotencyKey(call.request)
        try await maker.checkLog()
        let given = try await key?.uploadID(for: call, maker: maker)
        let isLast = Self.isLast(request)
        opening.length = try Self.totalLength(request, at: 0, isLast: isLast)
        let isAppending =
            Self.hasContent(request) || isLast || dialect == .tus && opening.length == 0
        if let given, try await maker.record(of: given) != nil {
            try await checkControl(of: given, by: call.token)
        }
        if let text = opening.predecessor ?? opening.leader, !call.isForwarded {
            try await checkControl(of: Self.id(text), by: call.token)
        }
        var isKnown = false
        if let given, !isAppending, try await isWaiting(given) {
            // The client needs the ID to continue the upload elsewhere.
            return created(given, [:])
        }
        if let given, try await isOpened(given) {
            isKnown = true
            if let answer = try await elsewhere(given, request, context) { return answer }
            try await maker.checkIsSame(opening, as: given)
            if !isAppending {
                return try await created(given, standing(given, dialect, endsAtLength: false))
            }
        }
        // What is refused leaves no upload that nobody knows of.
        let owner = try await shareHolder(of: given, call)
        let slot = isAppending ? try dialect.admitting { try slots.take(owner: owner) } : nil
        let id: UploadID
        if let given, isKnown {
            // Its first request did not come to its end, or the answer to it did not.
            id = given
        } else {
            // What cannot fit is refused before its first byte.
            try await maker.checkRoom(for: opening)
            // Reading the inherited shards can outlast the connection. A repeated request finds it.
            let isLong = opening.predecessor != nil && given != nil
            let open = { @Sendable [opening] in
                try await uploads.open(opening, as: given ?? .random())
            }
            id = isLong ? try await Task(operation: open).value : try await open()
        }
        guard isAppending else {
            let progress = UploadResource.Progress(
                offset: 0, length: opening.length, metadata: opening.metadata)
            var fields = dialect.fields(progress, lease: uploads.leaseSeconds(opening))
            if opening.leader == nil, opening.predecessor == nil {
                fields[.uploadWarning] = try await maker.placementWarning(
                    for: id, byteCount: opening.length)
            }
            // The count is a hint, so one that is no number is ignored.
            if let blockCount = request.headers[.uploadBlocks].flatMap({ UInt($0) }),
                let warning = try await maker.scratchWarning(
                    for: id, blockCount: Int(clamping: blockCount))
            {
                fields[values: .uploadWarning].append(warning)
            }
            return created(id, fields)
        }
        let isFound = given != nil || dialect.knowsResumptionSupported(request)
        if dialect.knowsResumptionSupported(request) {
            let limit = UploadDialect.limitText(uploads.leaseSeconds(opening))
            context.tell(
                UploadDialect.resumptionSupported(Self.name(id, [.uploadLimit: limit])))
        }
        do {
            let response = try await using(id) {
                try await append(
                    request, context, to: $0, at: 0, isLast: isLast, dialect, admit: { slot })
            } orIfComplete: { upload in
                try upload.checkRoot(is: try Self.root(request))
                return completed(upload, dialect)
            }
            return Self.opened(id, response)
        } catch let error as UploadServiceError where error.offsets != nil {
            var problem = Problem(error)
            problem.upload = id
            throw problem
        } catch {
            if !isFound { await abandon(id, after: error) }
            throw error
        }
    }

    /// The answer for what came with the request that has opened an upload.
    private static func opened(_ id: UploadID, _ response: Response) -> Response {
        var response = response
        if response.status == .noContent { response.status = .created }
        response.headers = name(id, response.headers)
        return response
    }

    /// Ends an upload whose client has not been told where it is; the request may be gone already.
    private func abandon(_ id: UploadID, after error: any Error) async {
        let task = Task {
            try await uploads.using(id) {
                try await $0.abort(
                    reason:
                        "the first request failed before the client got the upload URL: \(error)")
            }
        }
        do {
            try await task.value
        } catch {
            // It has ended already, or ends with its lease.
            maker.log.info(
                "cannot abort an upload after its first request failed",
                metadata: ["upload": "\(id)", "error": "\(error)"])
        }
    }

    /// Whether the same request has opened the upload before.
    private func isOpened(_ id: UploadID) async throws -> Bool {
        guard let record = try await maker.record(of: id) else { return false }
        if case .aborted(let reason, _) = record.coordinatorPhase {
            throw Problem(
                .uploadGone,
                "upload \(id), created with this Idempotency-Key, was aborted: \(reason); "
                    + "use another key")
        }
        return true
    }

    private func created(_ id: UploadID, _ fields: HTTPFields) -> Response {
        Response(status: .created, headers: Self.name(id, fields))
    }

    /// Tells where an upload is, besides what else is told.
    static func name(_ id: UploadID, _ fields: HTTPFields) -> HTTPFields {
        var fields = fields
        fields[.location] = APIPath.upload(id.description)
        fields[.uploadID] = id.description
        return fields
    }

    /// `PATCH /uploads/{id}`.
    func append(_ call: APICall) async throws -> Response {
        let (request, context) = (call.request, call.context)
        return try await here(call) { id, dialect in
            guard Self.type(of: request) == dialect.patchType || !dialect.requiresPatchType(request)
            else {
                throw Problem(.mediaTypeUnsupported, "Content-Type must be \(dialect.patchType)")
            }
            try Self.refuseCoding(request)
            guard let offset = request.headers[.uploadOffset].flatMap(UploadFields.byteCount)
            else {
                throw Problem(
                    .badRequest,
                    "Upload-Offset is missing or invalid; send a HEAD request to get the current offset"
                )
            }
            let owner = try await shareHolder(of: id, call)
            return try await using(id) {
                try await append(
                    request, context, to: $0, at: offset, isLast: Self.isLast(request), dialect,
                    // The last byte may be here: who only says so takes no place of others.
                    admit: {
                        Self.hasContent(request)
                            ? try dialect.admitting { try slots.take(owner: owner) } : nil
                    })
            } orIfComplete: { upload in
                guard offset == upload.length else { return nil }
                try await Self.expectNothing(of: request, context, behind: upload)
                try upload.checkRoot(is: try Self.root(request))
                return completed(upload, dialect)
            }
        }
    }

    /// Uses an upload that is open. One that is complete, or becomes so while this waits for it, is answered for
    /// otherwise; where that gives nothing, it is an error that it is complete.
    private func using<Result: Sendable>(
        _ id: UploadID, _ body: @Sendable (UploadResource) async throws -> Result,
        orIfComplete answer: (CompleteUpload) async throws -> Result?
    ) async throws -> Result {
        if let upload = try await maker.completed(id), let result = try await answer(upload) {
            try await maker.peer.driver.read { try $0.checkEarlierResult(of: id) }
            return result
        }
        do {
            return try await uploads.using(id, body)
        } catch let error as UploadServiceError where error.errorCode == .uploadComplete {
            guard let upload = try await maker.completed(id), let result = try await answer(upload)
            else { throw error }
            return result
        }
    }

    /// - Throws: When the body of a request at the end of a complete upload is not empty.
    private static func expectNothing(
        of request: Request, _ context: APIContext, behind upload: CompleteUpload
    ) async throws {
        guard hasContent(request) else { return }
        context.acceptBody()
        for try await piece in request.body where piece.readableBytes > 0 {
            throw Problem(
                .uploadComplete,
                "the upload is complete with \(upload.length) bytes; its root is \(upload.root)")
        }
    }

    /// `HEAD /uploads/{id}`: where the upload stands. Ends an append under way.
    func describe(_ call: APICall) async throws -> Response {
        try await here(call) { id, dialect in
            var response = Response(status: .ok)
            if try await !maker.isSingleRequest(id) {
                response.headers = try await standing(id, dialect, endsAtLength: dialect == .tus)
            }
            response.headers[.cacheControl] = "no-store"
            return response
        }
    }

    /// What is said of an upload that is not complete: its lease began when something was sent last.
    private func fields(
        _ id: UploadID, _ progress: UploadResource.Progress, _ dialect: UploadDialect
    ) async throws -> HTTPFields {
        let left = await uploads.leaseSeconds(of: id) - (try await maker.untouchedSeconds(id))
        return dialect.fields(progress, lease: max(0, left))
    }

    /// What is said of an upload, complete or not.
    private func standing(
        _ id: UploadID, _ dialect: UploadDialect, endsAtLength: Bool
    ) async throws -> HTTPFields {
        try await using(id) {
            let (progress, root) = try await $0.progress(endsAtLength: endsAtLength)
            guard let root else { return try await fields(id, progress, dialect) }
            return dialect.fields(CompleteUpload(progress, root.entry.cid))
        } orIfComplete: {
            dialect.fields($0)
        }
    }

    /// `DELETE /uploads/{id}`.
    func abort(_ call: APICall) async throws -> Response {
        let (id, reason) = (try Self.id(call.argument), "cancelled by the client")
        try await checkControl(of: id, by: call.token)
        if try await maker.discardIfWaiting(id, reason: reason) {
            return try UploadDialect(call.request).aborted
        }
        return try await here(call) { id, dialect in
            do {
                try await uploads.using(id) { try await $0.abort(reason: reason) }
            } catch UploadServiceError.complete where dialect == .tus {
                // Termination ends the upload resource. The pin has its own lifetime.
                try await maker.forget(id)
            }
            return dialect.aborted
        }
    }

    /// Answers a request for one upload, or lets the peer answer that takes the upload in.
    private func here(
        _ call: APICall, answer: (UploadID, UploadDialect) async throws -> Response
    ) async throws -> Response {
        let (request, context) = (call.request, call.context)
        let (dialect, id) = (try UploadDialect(request), try Self.id(call.argument))
        // An upload that arrives in the state after the routing below would not be forwarded.
        if !call.isForwarded, try await maker.record(of: id) == nil {
            _ = await maker.peer.driver.catchUp(within: .seconds(2))
        }
        try await checkControl(of: id, by: call.token)
        // The sender knows the upload, so a peer that has taken its coordinator's address, or has
        // not loaded its state yet, must not report it as missing.
        if call.isForwarded, try await maker.record(of: id)?.options.coordinator != maker.peer.id {
            throw UploadServiceError.coordinatorDown(id)
        }
        if let there = try await elsewhere(id, request, context) { return there }
        if dialect == .tus, try await maker.isSingleRequest(id) {
            throw Problem(.uploadGone, "upload \(id) was terminated or is not resumable")
        }
        return try await answer(id, dialect)
    }

    static func id(_ text: String) throws -> UploadID {
        guard let id = UploadID(text) else {
            throw Problem(
                .uploadNotFound,
                "upload '\(text.prefix(64))' not found; use the ID from the Upload-ID header")
        }
        return id
    }

    private func isWaiting(_ id: UploadID) async throws -> Bool {
        try await maker.peer.driver.read { $0.upload(id).flatMap($0.waitingSince) != nil }
    }

    /// The coordinator does not see the token of a forwarded request, so this precedes forwarding.
    func checkControl(of id: UploadID, by token: TokenRecord?) async throws {
        guard let token, try await !maker.mayControl(id, with: token) else { return }
        throw Problem(
            .uploadNotFound,
            "upload \(id) does not exist or belongs to another token; only its owner or an admin "
                + "can continue or abort it")
    }

    /// The owner whose share of the upload slots a request uses.
    private func shareHolder(of id: UploadID?, _ call: APICall) async throws -> String? {
        guard call.isForwarded, let id else {
            return try await maker.owners.shareHolder(call.token?.owner, author: call.token?.id)
        }
        let options = try await maker.record(of: id)?.options
        return try await maker.owners.shareHolder(options?.owner, author: options?.request?.author)
    }

    /// What the peer that takes an open upload in says of it, which alone knows the offset; `nil` when that is this
    /// one, or does not answer: the rest is known here, too.
    func toldElsewhere(
        _ request: Request, _ text: String, _ context: APIContext
    ) async throws -> Response? {
        guard let id = UploadID(text), try await maker.record(of: id)?.isWritable == true else {
            return nil
        }
        let answer = try? await elsewhere(id, request, context)
        return answer?.status == .notFound ? nil : answer
    }

    /// The answer of the peer that takes an upload in; `nil` when that is this one.
    private func elsewhere(
        _ id: UploadID, _ request: Request, _ context: APIContext
    ) async throws -> Response? {
        // Forwarding relays HTTP as it is, so it needs the HTTP transport itself.
        guard let client = maker.client as? PeerClient,
            let other = try await otherCoordinator(of: id)
        else {
            return nil
        }
        let forwarded = ForwardedRequest(
            upload: id, request: request, context: context, admission: admission)
        return try await forwarded.send(to: other, by: client)
    }

    private func otherCoordinator(of id: UploadID) async throws -> PeerRecord? {
        try await maker.peer.driver.read { [own = maker.peer.id] state in
            guard let upload = state.upload(id), !upload.isFenced, upload.options.coordinator != own
            else { return nil }
            if state.waitingSince(upload) != nil { throw UploadServiceError.coordinatorDown(id) }
            return state.peer(upload.options.coordinator)
        }
    }

    // MARK: - Appending

    private func append(
        _ request: Request, _ context: APIContext, to resource: UploadResource, at offset: Int,
        isLast: Bool, _ dialect: UploadDialect, admit: @escaping @Sendable () throws -> UploadSlot?
    ) async throws -> Response {
        let length = try Self.totalLength(request, at: offset, isLast: isLast)
        let wantedRoot = try Self.root(request)
        let (activity, id) = (slots.activity, resource.id)
        let body = UploadBody(request.body, isCompressed: false) { [metrics] count in
            metrics.received(count)
            activity.note(.received(byteCount: count), of: id)
        }
        var isCut = true
        var isComplete = false
        defer {
            if isComplete {
                activity.forget(id)
            } else {
                activity.note(.ended(isCut: isCut), of: id)
            }
        }
        let tellsOffsets = dialect.knowsResumptionSupported(request)
        let (progress, root) = try await resource.append(
            body, at: offset, byteCount: request.headers[.contentLength].flatMap { Int($0) },
            length: length, isLast: isLast, endsAtLength: dialect == .tus, wantedRoot: wantedRoot,
            from: UploadResource.Sender(
                admit: admit,
                accept: {
                    activity.note(.began(offset: offset), of: id)
                    context.acceptBody()
                },
                wasWhole: {
                    activity.note(.bodyEnded, of: id)
                    guard let trailers = await context.trailers() else { return false }
                    try Safeguard.check(trailers: trailers)
                    return true
                },
                acknowledged: { offset in
                    guard tellsOffsets else { return }
                    context.tell(UploadDialect.resumptionSupported([.uploadOffset: "\(offset)"]))
                },
                interrupt: { context.channel.close(promise: nil) }))
        isCut = false
        isComplete = root != nil
        guard let root else {
            return Response(
                status: .noContent, headers: try await fields(resource.id, progress, dialect))
        }
        var line: [UInt8] = []
        AddedOutput.appendLine(
            name: root.entry.path, cid: root.entry.cid, size: root.entry.cumulativeByteCount,
            reuse: root.reuse, otherRoots: root.siblings.map(\.cid), dataset: root.dataset,
            edit: root.edit, disks: root.disks, warning: root.warning,
            compression: root.compression, unpacked: root.unpacked,
            to: &line)
        return dialect.response(
            CompleteUpload(progress, root.entry.cid), line: line)
    }

    /// An upload was complete before: the answer did not reach the client.
    private func completed(_ upload: CompleteUpload, _ dialect: UploadDialect) -> Response {
        dialect.response(
            upload,
            line: AddedOutput.line(
                ofCompleted: upload.root, dataset: upload.dataset, edit: upload.edit))
    }

    // MARK: - Opening

    private func opening(_ call: APICall, _ dialect: UploadDialect) async throws -> UploadOpening {
        let request = call.request
        try Self.refuseCoding(request)
        let now = WallTime.now
        var items = try QueryString.parse(call.target.query)
        if !items.contains(where: { $0.name == "filename" }),
            let name = try dialect.filename(request)
        {
            items.append(QueryItem(name: "filename", value: name))
        }
        var parameters = try UploadParameters(parsing: items, now: now)
        parameters.add.terms = try UploadTerms(request.headers)
        parameters.add = try await maker.inheritingCIDOptions(
            parameters.add, query: items, by: call.token)
        _ = try parameters.add.importOptions()
        var boundary: String?
        if parameters.format == .multipart {
            let found = try MultipartBoundary(contentType: request.headers[.contentType])
            boundary = String(decoding: found.bytes, as: UTF8.self)
        }
        var opening = UploadOpening(
            query: QueryString.encode(parameters.add.queryItems), filename: parameters.filename,
            boundary: boundary, openedAt: now, length: try Self.length(request),
            metadata: dialect == .tus ? request.headers[.uploadMetadata] : nil,
            lease: try Self.lease(request))
        opening.terms = parameters.add.terms
        opening.predecessor = try request.headers[.uploadContinues].map { "\(try Self.id($0))" }
        opening.leader = try request.headers[.uploadJoins].map { "\(try Self.id($0))" }
        if opening.leader != nil, request.headers[.uploadRepeatable] == "?1" {
            opening.isRepeatable = true
        }
        let isPlainCAR = parameters.format == .car && parameters.add.base == nil
        guard opening.leader == nil || isPlainCAR && opening.predecessor == nil else {
            throw Problem(
                .badRequest, "Upload-Joins requires format=car, without base or Upload-Continues")
        }
        let isPartialCAR = parameters.format == .car && parameters.add.base != nil
        guard !opening.holdsBase || isPartialCAR && opening.predecessor == nil else {
            throw Problem(
                .badRequest,
                "\(UploadTerms.holdHeader) requires format=car and base, without Upload-Continues")
        }
        return opening
    }

    // MARK: - Header fields

    private static func hasContent(_ request: Request) -> Bool {
        request.headers[.transferEncoding] != nil
            || request.headers[.contentLength].map { $0 != "0" } ?? false
    }

    private static func type(of request: Request) -> String? {
        request.headers[.contentType]?.split(separator: ";").first?
            .trimmingCharacters(in: .whitespaces).lowercased()
    }

    private static func isLast(_ request: Request) -> Bool {
        request.headers[.uploadComplete].map(UploadFields.isTrue) ?? false
    }

    private static func length(_ request: Request) throws -> Int? {
        guard let text = request.headers[.uploadLength] else { return nil }
        guard let length = UploadFields.byteCount(text) else {
            throw Problem(.badRequest, "Upload-Length must be a number of bytes")
        }
        return length
    }

    /// What the client has found that the upload makes.
    private static func root(_ request: Request) throws -> CID? {
        try request.headers[.uploadRoot].map { try CID($0) }
    }

    private static func lease(_ request: Request) throws -> Int64? {
        guard let text = request.headers[.uploadLease] else { return nil }
        guard let seconds = UploadFields.byteCount(text), seconds > 0 else {
            throw Problem(.badRequest, "Upload-Lease must be a positive number of seconds")
        }
        return Int64(seconds)
    }

    /// The length of the whole upload, where a request that appends tells it.
    private static func totalLength(
        _ request: Request, at offset: Int, isLast: Bool
    ) throws -> Int? {
        let length = try length(request)
        guard isLast, let rest = request.headers[.contentLength].flatMap({ Int($0) }) else {
            return length
        }
        let (total, overflows) = offset.addingReportingOverflow(rest)
        guard !overflows, length == nil || length == total else {
            throw Problem(
                .lengthMismatch, "Upload-Length does not equal the offset plus Content-Length")
        }
        return total
    }

    private static func refuseCoding(_ request: Request) throws {
        guard let coding = request.headers[.contentEncoding], coding.lowercased() != "identity"
        else { return }
        var problem = Problem(
            .encodingUnsupported,
            "resumable uploads do not support Content-Encoding '\(coding)'; send the body unencoded"
        )
        problem.acceptedEncodings = "identity"
        throw problem
    }
}

extension CompleteUpload {
    fileprivate init(_ progress: UploadResource.Progress, _ root: CID) {
        self.init(root: root, length: progress.offset, metadata: progress.metadata)
    }
}
