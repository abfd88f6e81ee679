import ClusterCore
import Foundation
import Multiformats
import NIOCore
import NIOHTTP1
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// Calls other peers on their peer ports.
///
/// Each peer has connections of its own, on which its certificate must name that very peer.
package final class PeerClient: PeerNetwork {
    /// An answer may take this long.
    private static let patience = Duration.seconds(30)
    private static let answerByteCountLimit = 1 << 20

    package let hosts = HostAddresses()
    private let credentials: PeerCredentials
    private let workers: WorkerPool
    private let silent = Mutex(SilentPeers())
    private let connections: PeerConnectionPool
    private let connectTimeout: Duration

    package init(credentials: PeerCredentials, workers: WorkerPool, timers: Timers = Timers()) {
        connectTimeout = timers.connect
        connections = PeerConnectionPool(
            credentials: credentials, hosts: hosts, connectTimeout: timers.connect)
        self.credentials = credentials
        self.workers = workers
    }

    /// Whether a peer kept somebody waiting in vain a moment ago: better ask another one first.
    package func isSilent(_ peer: PeerID) -> Bool {
        silent.withLock { $0.contains(peer, at: .now) }
    }

    /// Resolves the host of a peer's address in the background.
    package func refreshHost(of address: String) {
        guard let destination = PeerConnectionPool.Destination(nil, at: address) else { return }
        hosts.refresh(destination.host)
    }

    package func endCalls(to peer: PeerID) { connections.endCalls(to: peer) }

    package func send<Body: AsyncSequence & Sendable>(
        _ transfer: ShardTransfer, body: Body, to peer: PeerRecord
    ) async throws -> SignedReceipt where Body.Element == ByteBuffer {
        let start = ContinuousClock.now
        let bytes = try await PieceQueue.delivering(body) { pieces in
            try await call(
                .store(transfer), on: peer, timeout: Self.transferPatience,
                limit: Self.answerByteCountLimit
            ) { $0.setBody(pieces, byteCount: nil) }
        }
        TransferMetrics.record(.send, since: start)
        do {
            return try JSONDecoder().decode(SignedReceipt.self, from: Data(bytes.readableBytesView))
        } catch {
            throw PeerError.badReceipt(peer.peer, "cannot parse it: \(error)")
        }
    }

    package func read(
        _ request: ByteBuffer, limit: Int, from peer: PeerRecord
    ) async throws -> ByteBuffer {
        try await call(.read, on: peer, timeout: Self.patience, limit: limit) {
            $0.setBody(request)
        }
    }

    /// What a peer signs of a root, if it agrees.
    package func signature(under statement: String, of peer: PeerRecord) async throws -> [UInt8] {
        let bytes = try await call(.signReceipt, on: peer, timeout: Self.patience, limit: 64) {
            $0.setBody(ByteBuffer(string: statement))
        }
        return Array(buffer: bytes)
    }

    /// A block as the peer has it, not verified; `nil` when it has none.
    ///
    /// - Parameter minimumIndex: What the peer must have applied before it says that it has none.
    package func block(
        _ cid: CID, minimumIndex: LogIndex, limit: Int, from peer: PeerRecord
    ) async throws -> ByteBuffer? {
        do {
            return try await call(
                .block(cid, minimumIndex: minimumIndex), on: peer,
                timeout: Self.patience, limit: limit)
        } catch PeerError.refused(_, 404, _) {
            return nil
        }
    }

    /// What the peer has applied and saved of the log.
    package func appliedIndex(
        of peer: PeerRecord, within patience: Duration
    ) async throws -> LogIndex {
        let bytes = try await call(
            .appliedIndex, on: peer, timeout: patience, limit: 64)
        guard let number = UInt64(String(buffer: bytes)) else {
            throw PeerError.refused(
                peer.peer, status: 200, message: "the response is not a log index")
        }
        return LogIndex(rawValue: number)
    }

    /// A member's cluster info, which it serves even without quorum.
    package func clusterInfo(of peer: PeerRecord, timeout: Duration) async throws -> ClusterInfo {
        let bytes = try await call(
            .clusterInfo, on: peer, timeout: timeout, limit: Self.answerByteCountLimit)
        return try JSONDecoder().decode(ClusterInfo.self, from: Data(bytes.readableBytesView))
    }

    package func links(of member: PeerID, from peer: PeerRecord, timeout: Duration) async throws
        -> [PeerLink]
    {
        let bytes = try await call(
            .links(of: member), on: peer, timeout: timeout, limit: Self.answerByteCountLimit)
        return try JSONDecoder().decode([PeerLink].self, from: Data(bytes.readableBytesView))
    }

    package func finishRecovery(on peer: PeerRecord) async throws {
        _ = try await call(.finishRecovery, on: peer, timeout: Self.patience, limit: 64)
    }

    package func saveRecord(_ id: UploadID, asOf index: LogIndex, on peer: PeerRecord) async throws
    {
        _ = try await call(
            .saveRecord(id, minimumIndex: index), on: peer, timeout: Self.patience, limit: 64)
    }

    /// A transfer of a whole state may take this long.
    private static let statePatience = Duration.seconds(3600)

    /// Brings the state of a peer, as the lines of a snapshot, into a new file. The snapshot is not
    /// checked.
    package func saveState(of peer: PeerID, at address: String, to path: String) async throws {
        let file = try FileDescriptor(path, for: .create, permissions: 0o600)
        var call = PeerCall(.state, timeout: Self.statePatience, responseByteLimit: 0)
        // The peer writes its snapshot before it responds.
        call.stallTimeout = .seconds(600)
        call.sink = { [workers] bytes, offset in
            try await workers.run {
                try bytes.withUnsafeReadableBytes { try file.writeAll($0, at: offset) }
            }
        }
        _ = try await perform(call, on: peer, holder: peer, at: address)
        try await workers.run { try file.synchronize() }
    }

    package func auditEntries(after position: AuditPosition, of peer: PeerID, at address: String)
        async throws -> [AuditEntry]
    {
        let call = PeerCall(
            .audit(after: position), timeout: Self.patience,
            responseByteLimit: 16 * AuditQuery.pageByteLimit)
        let bytes = try await perform(call, on: peer, holder: peer, at: address)
        return try AuditEntry.list(decoding: Array(buffer: bytes))
    }

    /// What the peer at an address tells of its cluster, for who does not know yet which peer it is. That
    /// it knows the secret is certain.
    package func clusterInfo(at address: String) async throws -> ClusterInfo {
        guard let destination = PeerConnectionPool.Destination(nil, at: address) else {
            throw PeerError.notJoined(address, cause: "the address has no port")
        }
        let connections = PeerConnectionPool(
            credentials: credentials, hosts: hosts, connectTimeout: max(.seconds(3), connectTimeout)
        )
        let call = PeerCall(
            .clusterInfo, timeout: .seconds(10), responseByteLimit: Self.answerByteCountLimit)
        do {
            let response = try await connections.perform(call, at: destination)
            guard response.status == 200 else {
                throw PeerError.notJoined(
                    address, cause: "\(response.status) \(String(buffer: response.body))")
            }
            return try JSONDecoder().decode(
                ClusterInfo.self, from: Data(response.body.readableBytesView))
        } catch let error as PeerError {
            throw error
        } catch {
            if Task.isCancelled { throw CancellationError() }
            throw PeerError.notJoined(address, cause: Self.cause(of: error))
        }
    }

    /// Replaces the errors of the TLS library, which list its source files.
    private static func cause(of error: any Error) -> String {
        let cause = String(describing: error)
        let plain = [
            ("CERTIFICATE_VERIFY_FAILED", "its certificate was not issued with this secret"),
            ("UNKNOWN_CA", "it does not trust this secret"),
            ("SSL", "the TLS connection failed"),
        ]
        return plain.first { cause.contains($0.0) }?.1 ?? cause
    }

    /// Passes a client's request on to another peer. The client may pause for as long as it likes.
    ///
    /// - Parameter body: Its `byteCount` is `nil` if the client has not declared it.
    /// - Returns: The response, whatever its status is.
    package func forward(
        _ method: HTTPMethod, _ target: String, headers: HTTPHeaders,
        body: (pieces: PieceQueue, byteCount: Int?)?, to peer: PeerRecord
    ) async throws -> PeerResponse {
        guard let address = peer.addresses.first,
            let destination = PeerConnectionPool.Destination(peer.peer, at: address)
        else { throw PeerError.noAddress(peer.peer) }
        var call = PeerCall(
            method, target, timeout: Self.transferPatience,
            responseByteLimit: Self.answerByteCountLimit)
        call.head.headers.add(contentsOf: headers)
        call.stallTimeout = nil
        if let body { call.setBody(body.pieces, byteCount: body.byteCount) }
        do {
            return try await connections.perform(call, at: destination)
        } catch {
            let cause = (error as? OutgoingBodyError)?.cause ?? error
            throw PeerError.unreachable(peer.peer, cause: Self.cause(of: cause))
        }
    }

    /// One request may take this long where its bytes have to pass, however slow the way is. One that stands still ends
    /// sooner.
    private static let transferPatience = Duration.seconds(86_400)

    // MARK: Calls

    /// - Parameter peer: A member, or one of its disks.
    func call(
        _ message: PeerRequest, on peer: PeerRecord, timeout: Duration, limit: Int,
        configure: (inout PeerCall) -> Void = { _ in }
    ) async throws -> ByteBuffer {
        guard let address = peer.addresses.first else { throw PeerError.noAddress(peer.peer) }
        var call = PeerCall(message, timeout: timeout, responseByteLimit: limit)
        call.head.uri = message.target(on: peer)
        configure(&call)
        return try await perform(call, on: peer.owner, holder: peer.peer, at: address)
    }

    /// - Returns: The body of a response with status 200.
    private func perform(_ call: PeerCall, on peer: PeerID, holder: PeerID, at address: String)
        async throws -> ByteBuffer
    {
        guard let destination = PeerConnectionPool.Destination(peer, at: address) else {
            throw PeerError.noAddress(peer)
        }
        let response: PeerResponse
        do {
            response = try await connections.perform(call, at: destination)
        } catch let error as OutgoingBodyError {
            throw error.cause
        } catch {
            if Task.isCancelled { throw CancellationError() }
            // A hung disk must not count against the other disks of its daemon.
            let culprit = SilentPeers.isStalledRequest(error) ? holder : peer
            if SilentPeers.isSilence(error) { silent.withLock { $0.insert(culprit, at: .now) } }
            throw PeerError.unreachable(culprit, cause: Self.cause(of: error))
        }
        silent.withLock { for responder in [peer, holder] { $0.remove(responder) } }
        guard response.status == 200 else { throw Self.failure(response, of: holder) }
        return response.body
    }

    private static func failure(_ response: PeerResponse, of peer: PeerID) -> PeerError {
        let message = String(buffer: response.body).trimmingCharacters(in: .whitespacesAndNewlines)
        let header = response.headers.first(name: PeerFailureKind.headerName)
        switch PeerFailureKind(header: header) {
        case .corrupt: return .corrupt(peer, message: message)
        case .other: return .refused(peer, status: response.status, message: message)
        }
    }
}
