import AsyncHTTPClient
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
    private struct Line {
        let address: String
        let calling: HTTPClient
        /// For what a peer has to prepare for long.
        let waiting: HTTPClient
        /// For requests that were passed on: without limits to how long nothing comes.
        let forwarding: HTTPClient

        func shutdown() {
            for http in [calling, waiting, forwarding] { http.shutdown { _ in } }
        }
    }

    /// An answer may take this long.
    private static let patience = Duration.seconds(30)
    private static let answerByteCountLimit = 1 << 20

    private let credentials: PeerCredentials
    private let workers: WorkerPool
    private let lines = Mutex<[PeerID: Line]>([:])
    private let silent = Mutex(SilentPeers())
    private let connections = PeerConnections()
    private let connectTimeout: TimeAmount

    package init(credentials: PeerCredentials, workers: WorkerPool, timers: Timers = Timers()) {
        connectTimeout = TimeAmount(timers.connect)
        self.credentials = credentials
        self.workers = workers
    }

    deinit {
        // Nobody waits for it: only calls under way could make it fail, and they keep this alive.
        for line in lines.withLock({ $0.values }) { line.shutdown() }
    }

    /// Whether a peer kept somebody waiting in vain a moment ago: better ask another one first.
    package func isSilent(_ peer: PeerID) -> Bool {
        silent.withLock { $0.contains(peer, at: .now) }
    }

    package func endCalls(to peer: PeerID) { connections.fail(peer) }

    package func send<Body: AsyncSequence & Sendable>(
        _ transfer: ShardTransfer, body: Body, to peer: PeerRecord
    ) async throws -> SignedReceipt where Body.Element == ByteBuffer {
        let start = ContinuousClock.now
        let bytes = try await call(
            .store(transfer), on: peer, body: .stream(OutgoingBody(base: body), length: .unknown),
            timeout: Self.transferPatience, limit: Self.answerByteCountLimit)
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
        try await call(.read, on: peer, body: .bytes(request), timeout: Self.patience, limit: limit)
    }

    /// What a peer signs of a root, if it agrees.
    package func signature(under statement: String, of peer: PeerRecord) async throws -> [UInt8] {
        let bytes = try await call(
            .signReceipt, on: peer,
            body: .bytes(ByteBuffer(string: statement)), timeout: Self.patience, limit: 64)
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
        try await stream(
            .state, on: peer, at: address, timeout: Self.statePatience, mayPause: true
        ) { body in
            let file = try FileDescriptor(path, for: .create, permissions: 0o600)
            var position = 0
            for try await piece in body {
                let bytes = Array(buffer: piece)
                try await workers.run { [position] in try file.writeAll(bytes, at: position) }
                position += bytes.count
            }
            try await workers.run { try file.synchronize() }
        }
    }

    package func auditEntries(after position: AuditPosition, of peer: PeerID, at address: String)
        async throws -> [AuditEntry]
    {
        try await stream(.audit(after: position), on: peer, at: address, timeout: Self.patience) {
            let bytes = try await $0.collect(upTo: 16 * AuditQuery.pageByteLimit)
            return try AuditEntry.list(decoding: Array(buffer: bytes))
        }
    }

    /// What the peer at an address tells of its cluster, for who does not know yet which peer it is. That
    /// it knows the secret is certain.
    package func clusterInfo(at address: String) async throws -> ClusterInfo {
        var settings = HTTPClient.Configuration()
        settings.tlsConfiguration = credentials.clientConfiguration
        settings.tlsConfiguration?.certificateVerification = .noHostnameVerification
        settings.httpVersion = .http1Only
        settings.redirectConfiguration = .disallow
        settings.timeout = .init(connect: max(.seconds(3), connectTimeout))
        let http = HTTPClient(eventLoopGroupProvider: .singleton, configuration: settings)
        defer { http.shutdown { _ in } }
        do {
            let response = try await http.execute(
                HTTPClientRequest(url: "https://\(address)" + PeerRequest.clusterInfo.target),
                timeout: .seconds(10))
            let bytes = try await response.body.collect(upTo: Self.answerByteCountLimit)
            guard response.status == .ok else {
                throw PeerError.notJoined(
                    address, cause: "\(response.status.code) \(String(buffer: bytes))")
            }
            return try JSONDecoder().decode(ClusterInfo.self, from: Data(bytes.readableBytesView))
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

    /// What a peer answers to a request that was passed on.
    package struct Answer: Sendable {
        package let status: Int
        package let headers: HTTPHeaders
        /// At most a mebibyte.
        package let body: ByteBuffer
    }

    /// Passes a client's request on to another peer.
    ///
    /// - Returns: Its answer, whatever it is.
    package func forward(
        _ request: HTTPClientRequest, path: String, to peer: PeerRecord
    ) async throws -> Answer {
        guard let address = peer.addresses.first else { throw PeerError.noAddress(peer.peer) }
        let (line, base) = try route(to: peer.peer, at: address)
        var request = request
        request.url = base + path
        do {
            let response = try await line.forwarding.execute(
                request, timeout: TimeAmount(Self.transferPatience))
            let body =
                response.status.code < 300
                ? try await response.body.collect(upTo: Self.answerByteCountLimit)
                : await Self.refusal(response)
            return Answer(
                status: Int(response.status.code), headers: response.headers, body: body)
        } catch {
            throw PeerError.unreachable(peer.peer, cause: Self.cause(of: error))
        }
    }

    /// One request may take this long where its bytes have to pass, however slow the way is. One that stands still ends
    /// sooner.
    private static let transferPatience = Duration.seconds(86_400)

    // MARK: Calls

    func call(
        _ message: PeerRequest, on peer: PeerRecord,
        body: HTTPClientRequest.Body? = nil, timeout: Duration, limit: Int
    ) async throws -> ByteBuffer {
        guard let address = peer.addresses.first else { throw PeerError.noAddress(peer.peer) }
        return try await stream(
            message, on: peer.owner, for: peer, at: address, body: body, timeout: timeout
        ) { try await $0.collect(upTo: limit) }
    }

    /// - Parameters:
    ///   - record: The peer's own, or that of one of its disks.
    ///   - mayPause: The peer has much to do before it answers.
    ///   - take: Reads the answer, unless it is a refusal.
    private func stream<Result>(
        _ message: PeerRequest, on peer: PeerID, for record: PeerRecord? = nil, at address: String,
        body: HTTPClientRequest.Body? = nil, timeout: Duration, mayPause: Bool = false,
        take: (HTTPClientResponse.Body) async throws -> Result
    ) async throws -> Result {
        let (line, base) = try route(to: peer, at: address)
        let holder = record?.peer ?? peer
        var request = HTTPClientRequest(
            url: base + (record.map(message.target(on:)) ?? message.target))
        request.method = HTTPMethod(rawValue: message.method)
        request.body = body
        do {
            let response = try await (mayPause ? line.waiting : line.calling)
                .execute(request, timeout: TimeAmount(timeout))
            silent.withLock { for responder in [peer, holder] { $0.remove(responder) } }
            guard response.status == .ok else { throw await Self.failure(response, of: holder) }
            return try await take(response.body)
        } catch let error as OutgoingBodyError {
            throw error.cause
        } catch let error as PeerError {
            throw error
        } catch let error as PosixIO.IOError {
            throw error
        } catch {
            if Task.isCancelled { throw CancellationError() }
            // A hung disk must not count against the other disks of its daemon.
            let culprit = SilentPeers.isStalledRequest(error) ? holder : peer
            if SilentPeers.isSilence(error) { silent.withLock { $0.insert(culprit, at: .now) } }
            throw PeerError.unreachable(culprit, cause: Self.cause(of: error))
        }
    }

    private static func failure(_ response: HTTPClientResponse, of peer: PeerID) async -> PeerError
    {
        let status = Int(response.status.code)
        let message = String(buffer: await refusal(response))
            .trimmingCharacters(in: .whitespacesAndNewlines)
        let header = response.headers.first(name: PeerFailureKind.headerName)
        switch PeerFailureKind(header: header, status: status, message: message) {
        case .corrupt: return .corrupt(peer, message: message)
        case .other: return .refused(peer, status: status, message: message)
        }
    }

    /// What a refusal says. Its end may lack: see `EarlyRefusalHandler`.
    private static func refusal(_ response: HTTPClientResponse) async -> ByteBuffer {
        var bytes = ByteBuffer()
        do {
            for try await var part in response.body
            where bytes.readableBytes + part.readableBytes <= answerByteCountLimit {
                bytes.writeBuffer(&part)
            }
        } catch {
            // The connection was ended on purpose, or by what the status tells of.
        }
        return bytes
    }

    /// The connections to a peer, and what its URLs begin with.
    private func route(to peer: PeerID, at address: String) throws -> (Line, base: String) {
        guard let colon = address.lastIndex(of: ":") else { throw PeerError.noAddress(peer) }
        let port = address[address.index(after: colon)...]
        return (
            line(to: peer, at: address, host: address[..<colon].filter { !"[]".contains($0) }),
            "https://\(PeerCredentials.serverName(of: peer)):\(port)"
        )
    }

    /// The connections to a peer; new ones when it has moved.
    private func line(to peer: PeerID, at address: String, host: String) -> Line {
        let (line, old) = lines.withLock { lines -> (Line, Line?) in
            let known = lines[peer]
            if let known, known.address == address { return (known, nil) }
            var settings = HTTPClient.Configuration()
            settings.tlsConfiguration = credentials.clientConfiguration
            // The certificate names the peer, whatever the address is.
            settings.dnsOverride = [PeerCredentials.serverName(of: peer): host]
            settings.httpVersion = .http1Only
            settings.redirectConfiguration = .disallow
            settings.timeout = .init(connect: connectTimeout)
            // More than all uploads and reads take at once: what waited for a connection would fail as if
            // the peer did not answer.
            settings.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 4096
            settings.connectionPool.retryConnectionEstablishment = false
            settings.http1_1ConnectionDebugInitializer = { [connections] channel in
                connections.insert(channel, to: peer)
                return ServerIdentityCheck.expect(peer, on: channel).flatMap {
                    ConnectionSilence.notice(on: channel)
                }.flatMap {
                    FlushCoalescer.add(to: channel)
                }.flatMap {
                    EarlyRefusalHandler.add(to: channel)
                }.flatMap {
                    ResponseCollector.add(to: channel)
                }
            }
            // How long a client of ours pauses is its own affair.
            let forwarding = HTTPClient(eventLoopGroupProvider: .singleton, configuration: settings)
            // A peer that lost power says nothing more.
            settings.timeout.read = .seconds(30)
            settings.timeout.write = .seconds(30)
            let calling = HTTPClient(eventLoopGroupProvider: .singleton, configuration: settings)
            settings.timeout.read = .minutes(10)
            let waiting = HTTPClient(eventLoopGroupProvider: .singleton, configuration: settings)
            let line = Line(
                address: address, calling: calling, waiting: waiting, forwarding: forwarding)
            lines[peer] = line
            return (line, known)
        }
        old?.shutdown()
        return line
    }
}
