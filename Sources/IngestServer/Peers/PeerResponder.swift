import ClusterCore
import HTTPTypes
import Hummingbird
import IngestAPI
import Logging
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import ServiceLifecycle
import ShardPlanner
import ShardReading
import ShardStorage

/// Serves `PeerRequest`s. TLS proves that a caller knows the cluster secret, and its certificate
/// proves which peer it is.
package struct PeerResponder: HTTPResponder {
    package typealias Context = APIContext
    package typealias Reads = @Sendable (ByteBuffer) async throws -> [ByteBuffer]
    package typealias Writes = @Sendable (ByteBuffer) async throws -> ByteBuffer
    package typealias Forwarded = @Sendable (Request, RequestTarget, APIContext) async -> Response

    /// A connection keeps its largest ciphertext buffer, and each batch in progress has a connection.
    private static let pieceByteCount = 480 << 10
    private static let readRequestByteCountLimit = 1 << 20
    private static let writeByteCountLimit = 2 << 20
    /// Enough for half a million shards.
    private static let receiptByteCountLimit = 64 << 20

    private let peer: LocalPeer
    private let intake: ShardIntake
    private let reader: BlockReader
    private let reads: Reads
    private let info: @Sendable () -> ClusterInfo
    private let forwarded: Forwarded
    private let writes: Writes
    private let log: Logger
    private let proven = ProvenPeers()

    package init(
        peer: LocalPeer, intake: ShardIntake, reader: BlockReader, reads: @escaping Reads,
        info: @escaping @Sendable () -> ClusterInfo, forwarded: @escaping Forwarded,
        writes: @escaping Writes, log: Logger
    ) {
        self.peer = peer
        self.intake = intake
        self.reader = reader
        self.reads = reads
        self.info = info
        self.forwarded = forwarded
        self.writes = writes
        self.log = log
    }

    package func respond(to request: Request, context: APIContext) async throws -> Response {
        do {
            let caller = try await proven.peer(on: context.channel)
            let message = try PeerRequest(
                method: request.method.rawValue, target: request.head.path ?? "")
            try checkAvailability(of: message)
            if message.requiresMembership { try await checkMembership(of: caller) }
            return try await handle(message, request, context)
        } catch {
            return rejection(for: error)
        }
    }

    private func handle(
        _ message: PeerRequest, _ request: Request, _ context: APIContext
    ) async throws -> Response {
        switch message {
        case .clusterInfo:
            var info = self.info()
            // The first peer of a cluster responds before the state has its setting.
            let declared = peer.phase == .starting ? peer.settings.disks.failureDomain() : nil
            (info.stateFormat, info.failureDomain) = try await peer.driver.read { [id = peer.id] in
                let isFirst = $0.members.allSatisfy { $0.peer == id }
                let domain = isFirst ? declared ?? $0.failureDomain : $0.failureDomain
                return (UInt64($0.clusterVersion), domain.rawValue)
            }
            info.otherMembers = try await peer.driver.read { [id = peer.id] in
                $0.members.filter { $0.peer != id }.map(ClusterInfo.Member.init)
            }
            info.disk = peer.diskStatus
            info.isStarting = peer.phase == .starting
            info.clockLag = peer.clock.local.knownLagMilliseconds
            return try .json(info)
        case .links(let member):
            return try .json(await peer.liveness.connectionSurvey().links(of: member))
        case .finishRecovery:
            try await peer.finishRecovery()
            return Self.ok(ByteBuffer())
        case .saveRecord(let id, let index):
            try await intake.catchUp(to: index)
            try await peer.reconciler.recorder.save(id)
            return Self.ok(ByteBuffer())
        case .state: return try await state().paced(on: context.channel)
        case .audit(let position):
            let page = try await peer.driver.auditEntries(AuditQuery(after: position))
            return Self.ok(ByteBuffer(bytes: AuditEntry.encoded(page.entries)))
        case .appliedIndex:
            // The log is trimmed up to this index.
            let index = try await peer.driver.persist()
            return Self.ok(ByteBuffer(string: "\(index)"))
        case .signReceipt: return Self.ok(try await signature(request))
        case .block(let cid, let index): return Self.ok(try await block(cid, minimumIndex: index))
        case .read: return try await read(request)
        case .store(let transfer):
            let start = ContinuousClock.now
            let body = GatedBody(body: request.body, channel: context.channel)
            let holder = try PeerRequest.disk(in: request.head.path ?? "") ?? peer.id
            let receipt = try await store(transfer, body, on: holder, context)
            TransferMetrics.record(.receive, since: start)
            return try .json(receipt)
        case .write(let index):
            try await intake.catchUp(to: index)
            return Self.ok(
                try await writes(request.body.collect(upTo: Self.writeByteCountLimit)))
        case .forwarded(_, let text):
            let target = try RequestTarget(text)
            guard target.path.first == Array("uploads".utf8) else { throw PeerRequestError.unknown }
            return await forwarded(request, target, context)
        }
    }

    // MARK: Handlers

    private func store(
        _ transfer: ShardTransfer, _ body: GatedBody, on holder: PeerID, _ context: APIContext
    ) async throws -> SignedReceipt {
        let intake = try peer.transfers.router.intake(of: holder)
        let executor = EventLoopTaskExecutor(body.channel.eventLoop)
        guard transfer.framing == .stream else {
            return try await intake.take(transfer, body: body, on: executor)
        }
        // A stream lasts as long as the client takes to fill the shard. Shutdown does not wait for it.
        return try await cancelWhenGracefulShutdown {
            guard let continuation = transfer.continuation else {
                return try await intake.take(transfer, body: body, on: executor)
            }
            let request = PeerStreamRequest(body: body, context: context)
            return try await intake.take(transfer, at: continuation, from: request, on: executor)
        }
    }

    private func read(_ request: Request) async throws -> Response {
        let message = try await request.body.collect(upTo: Self.readRequestByteCountLimit)
        let buffers = try await reads(message)
        let body = ResponseBody(contentLength: buffers.byteCount) { writer in
            for slices in buffers.writes(ofAtMost: Self.pieceByteCount) {
                try await writer.write(contentsOf: slices)
            }
            try await writer.finish(nil)
        }
        return Response(status: .ok, body: body)
    }

    private func state() async throws -> Response {
        let file = try await peer.history.openSnapshot()
        let byteCount = try file.loadByteCount()
        let workers = peer.storage.workers
        let body = ResponseBody(contentLength: byteCount) { writer in
            for start in stride(from: 0, to: byteCount, by: Self.pieceByteCount) {
                let piece = try await workers.run {
                    try file.readAll(count: min(Self.pieceByteCount, byteCount - start), at: start)
                }
                try await writer.write(ByteBuffer(bytes: piece))
            }
            try await writer.finish(nil)
        }
        return Response(status: .ok, body: body)
    }

    private func signature(_ request: Request) async throws -> ByteBuffer {
        let bytes = try await request.body.collect(upTo: Self.receiptByteCountLimit)
        let receipt = try RootReceipt(parsing: String(buffer: bytes))
        try await intake.catchUp(to: LogIndex(rawValue: receipt.logIndex))
        return ByteBuffer(bytes: try await peer.receipts.sign(receipt))
    }

    /// Catches up before it reports a block as absent: its root may just have been committed.
    private func block(_ cid: CID, minimumIndex: LogIndex) async throws -> ByteBuffer {
        do {
            return try await reader.localBlock(cid)
        } catch BlockReadError.notFound {
            guard peer.isReady || minimumIndex <= peer.driver.position.applied else {
                throw Problem(.unavailable, "this server cannot catch up without quorum")
            }
            try await intake.catchUp(to: minimumIndex)
            try await peer.makeReadable()
            return try await reader.localBlock(cid)
        }
    }

    // MARK: Responses

    private static func ok(_ bytes: ByteBuffer) -> Response {
        Response(status: .ok, body: ResponseBody(byteBuffer: bytes))
    }

    private func rejection(for error: any Error) -> Response {
        // To another peer, 503 means that the whole daemon is unavailable.
        let problem = error is DiskOffline ? Problem(.internalError, "\(error)") : Problem(error)
        // A search for a block gets 404 from most peers.
        let level: Logger.Level = problem.status == .notFound ? .debug : .info
        log.log(level: level, "rejected a peer request", metadata: ["error": "\(problem.message)"])
        return Response(
            status: problem.status, headers: [.peerFailure: Self.kind(of: error).rawValue],
            body: ResponseBody(byteBuffer: ByteBuffer(string: problem.message + "\n")))
    }

    private static func kind(of error: any Error) -> PeerFailureKind {
        switch error {
        case BlockReadError.corrupt, is ShardFileError: .corrupt
        case let error as PosixIO.IOError where error.isDamage || error.isNotFound: .corrupt
        default: .other
        }
    }

    // MARK: Admission

    private func checkAvailability(of message: PeerRequest) throws {
        let phase = peer.phase
        if phase == .ready || message == .clusterInfo { return }
        if phase == .awaitingQuorum, message.isServedWithoutQuorum { return }
        throw Problem(.unavailable, "this server is still starting, or was removed; try again")
    }

    private func checkMembership(of caller: PeerID) async throws {
        var isMember = try await peer.driver.read(.committed) { $0.member(caller) != nil }
        if !isMember {
            // It may have joined a moment ago.
            isMember = try await peer.driver.read(.linearizable) { $0.member(caller) != nil }
        }
        guard isMember else {
            throw Problem(.forbidden, "server \(caller) is not a member of this cluster")
        }
    }
}

extension HTTPField.Name {
    fileprivate static let peerFailure = Self(PeerFailureKind.headerName)!
}

extension DiskOffline: CodedError {
    package var errorCode: ErrorCode { .unavailable }
}

extension PeerRequestError: CodedError {
    package var errorCode: ErrorCode { self == .unknown ? .pathUnknown : .badParameter }
}
