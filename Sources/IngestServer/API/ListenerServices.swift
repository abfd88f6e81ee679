import ClusterCore
import HTTPTypes
import Hummingbird
import ImportPipeline
import IngestAPI
import Logging
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardReading
import Telemetry
import UploadService

/// The API's access rules, limits and read path, for a listener that speaks another protocol.
package final class ListenerServices: Sendable {
    package let maker: UploadMaker
    package let reader: BlockReader
    package let slots: UploadSlots
    package let slabs: SlabPool
    /// `nil` without tokens.
    let access: AccessControl?
    /// Applies only without tokens.
    let localUsers: LocalUsers
    let rates: RequestRates?
    /// Applies only without tokens, except for its CORS policy.
    let pages: PageGuard
    let editor: ClaimEditor
    let phase: @Sendable () -> PeerPhase
    package let admission: WriteAdmission
    package let metrics: DaemonMetrics
    let requestLog: RequestLog
    let refusals: RefusalDetails

    init(
        maker: UploadMaker, reader: BlockReader, slots: UploadSlots, slabs: SlabPool,
        access: AccessControl?, rates: RequestRates?, pages: PageGuard, editor: ClaimEditor,
        phase: @escaping @Sendable () -> PeerPhase, admission: WriteAdmission,
        metrics: DaemonMetrics, requestLog: RequestLog, refusals: RefusalDetails
    ) {
        self.maker = maker
        self.reader = reader
        self.slots = slots
        self.slabs = slabs
        self.access = access
        localUsers = LocalUsers(workers: maker.peer.storage.workers)
        self.rates = rates
        self.pages = pages
        self.editor = editor
        self.phase = phase
        self.admission = admission
        self.metrics = metrics
        self.requestLog = requestLog
        self.refusals = refusals
    }

    package var requiresTokens: Bool { access != nil }

    /// The response to a preflight from an allowed origin; `nil` for any other request.
    package func preflight(_ request: Request) -> Response? { pages.cors.preflight(request.head) }

    /// The digest of the token with this ID. `admit` checks whether the token is valid.
    package func digest(ofToken id: String) async throws -> [UInt8]? {
        try await access?.digest(ofToken: id)
    }

    /// Applies the rules that a route with these scopes has. The caller filters by dataset.
    ///
    /// - Parameters:
    ///   - digest: Of the token that the client has proved to have; `nil` without tokens.
    ///   - isHostKnown: The listener's own settings allow the request's host name.
    ///   - actor: Gets the token once that is verified, even if it is refused.
    package func admit(
        _ request: Request, digest: [UInt8]?, scopes: Set<AccessScope>, isHostKnown: Bool,
        context: APIContext, actor: inout AuditActor
    ) async throws -> TokenRecord? {
        let route = Route(request.method, "/", scopes: scopes, traits: .filtersByToken) { _ in
            preconditionFailure("this route only describes access")
        }
        var token: TokenRecord?
        if let access {
            let checked = try await access.check(digest: digest ?? [], for: route) {
                actor.identify(as: $0)
            }
            if let connection = ClientConnection.current {
                try access.requests.admit(checked, on: connection)
            }
            token = checked
        } else {
            try pages.check(request.head, isHostKnown: isHostKnown)
            try await localUsers.admit(context)
        }
        try rates?.take(from: actor.client)
        try route.checkAvailability(in: phase())
        return token
    }

    /// Asks for a request's body.
    package func body(of request: Request, context: APIContext) -> BodyPieces {
        context.acceptBody()
        return BodyPieces(
            iterator: request.body.makeAsyncIterator(), context: context, metrics: metrics)
    }

    /// Changes a dataset's metadata as `dataset set` does. The caller checks permissions.
    ///
    /// - Parameter value: `nil` removes the entry.
    package func setMetadata(
        _ key: String, to value: String?, of dataset: Dataset, by token: TokenRecord?
    ) async throws {
        var change = DatasetChange()
        if let value {
            change.pin.metadata = PinMetadata([key: value])
        } else {
            change.pin.removedMetadataKeys = [key]
        }
        try await editor.perform(
            .changeDataset(dataset.id, change), on: dataset, growingBy: change.pin,
            by: PinCaller(token: token?.owner, isAdmin: token?.isAdmin ?? true))
    }

    /// A range of a file, from verified blocks. A missing top block throws; a block that is
    /// missing below it aborts the body.
    package func body(ofFile cid: CID, in dataset: DatasetReader, range: Range<Int>) async throws
        -> ResponseBody
    {
        let content = Content(cid: cid, block: try await dataset.block(cid), dataset: dataset)
        return try await content.body(of: range, reader: reader, metrics: metrics)
    }

    /// Prepares a response for the connection, and records it in the metrics and the audit log.
    ///
    /// - Parameters:
    ///   - label: The call's name in the metrics; `nil` if the request was not understood.
    ///   - path: What the request has written, if its own path does not name that.
    package func finish(
        _ response: Response, to request: Request, context: APIContext, label: String?,
        path: String?, by actor: AuditActor, id: String, start: ContinuousClock.Instant
    ) -> Response {
        var response = response
        if ClientConnection.current?.isCancelled == true {
            response = Response(status: .clientClosedRequest)
        }
        ClientConnection.current?.markIfLast(&response)
        pages.cors.addHeaders(to: &response.headers, for: request.head)
        let status = response.status.code
        if request.method == .head { APIResponder.removeBody(of: &response) }
        if request.method == .get, response.body.contentLength ?? 0 > 256 << 10 {
            response = response.paced(on: context.channel)
        }
        // The query can hold a signature.
        requestLog.record(
            "\(label ?? request.method.rawValue) "
                + (path ?? request.head.path ?? "").prefix { $0 != "?" }.prefix(4096),
            isWrite: ![.get, .head, .options].contains(request.method), status: status, by: actor,
            id: id)
        metrics.responded(
            method: label == nil ? "other" : request.method.rawValue, route: label ?? "other",
            status: status, after: start.duration(to: .now))
        return response
    }

    /// Logs one of several keys that the current request has changed.
    package func logWrite(_ what: String, id: String) {
        requestLog.record(
            what, isWrite: true, status: 200, by: AuditActor.current.first ?? AuditActor(), id: id)
    }

    /// The API's code and message for an error.
    package func describe(_ error: any Error) -> (code: ErrorCode, message: String) {
        if case BlockReadError.corrupt = error { metrics.foundCorruptBlock() }
        let problem = Problem(error)
        return (problem.code, problem.message)
    }

    /// Adds the idle uploads and drafts to the message of a refusal for space or quota.
    package func namingIdleData(in message: String, code: ErrorCode, for actor: AuditActor) async
        -> String
    {
        await refusals.namingIdleData(in: message, code: code, for: actor)
    }

    /// The media type that the gateway gives a file with this name.
    package static func mediaType(ofFileNamed name: [UInt8]) -> String { FileType.named(name) }
}

/// A request's body, as it arrives.
package struct BodyPieces {
    fileprivate var iterator: RequestBody.AsyncIterator
    fileprivate let context: APIContext
    fileprivate let metrics: DaemonMetrics

    /// - Returns: `nil` at the end of the body.
    /// - Throws: If the connection closes before that.
    package mutating func next() async throws -> ByteBuffer? {
        guard let piece = try await iterator.next() else {
            guard let trailers = await context.trailers() else { throw ChannelError.inputClosed }
            try Safeguard.check(trailers: trailers)
            return nil
        }
        metrics.received(piece.readableBytes)
        return piece
    }
}
