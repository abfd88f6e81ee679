import AsyncSupport
import Multiformats
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import PeerRuntime
import Synchronization

/// The lasting TLS connections to other peers. A call never waits for one: without an idle
/// connection, it opens another.
final class PeerConnectionPool: Sendable {
    struct Destination: Hashable, Sendable {
        /// `nil` accepts any peer of the cluster.
        let peer: PeerID?
        let host: String
        let port: Int

        /// - Parameter address: `host:port`, with an IPv6 address in brackets.
        init?(_ peer: PeerID?, at address: String) {
            guard let colon = address.lastIndex(of: ":"),
                let port = UInt16(address[address.index(after: colon)...])
            else { return nil }
            self.peer = peer
            host = address[..<colon].filter { !"[]".contains($0) }
            self.port = Int(port)
        }
    }

    private struct Connection: Sendable {
        let channel: any Channel
        let handler: NIOLoopBound<PeerCallHandler>
        let destination: Destination
    }

    private struct State {
        var open: [ObjectIdentifier: Connection] = [:]
        /// The most recently used is last, so that spare ones expire.
        var idle: [Destination: [Connection]] = [:]
    }

    /// For the first lookup of a host. The C library waits 5 s for each of up to three name servers.
    private static let lookupTimeout = Duration.seconds(15)

    private let credentials: PeerCredentials
    private let hosts: HostAddresses
    private let connectTimeout: Duration
    /// Connections open and close on several event loops.
    private let state = Mutex(State())
    /// By whether they check the server's name.
    private let contexts = Mutex<[Bool: NIOSSLContext]>([:])

    init(credentials: PeerCredentials, hosts: HostAddresses, connectTimeout: Duration) {
        self.hosts = hosts
        self.credentials = credentials
        self.connectTimeout = connectTimeout
    }

    deinit { fail(with: PeerCallError.closed) { _ in true } }

    /// - Throws: `OutgoingBodyError` for a failure of the call's body or sink.
    func perform(_ call: PeerCall, at destination: Destination) async throws -> PeerResponse {
        try await call.traced(to: destination) { try await send($0, to: destination) }
    }

    private func send(_ call: PeerCall, to destination: Destination) async throws -> PeerResponse {
        var call = call
        call.head.headers.replaceOrAdd(name: "host", value: "peer.ingestd.internal")
        let deadline = NIODeadline.now() + TimeAmount(call.timeout)
        while let idle = state.withLock({ $0.idle[destination]?.popLast() }) {
            do {
                let connection = idle.channel.eventLoop.makeSucceededFuture(idle)
                return try await perform(call, on: connection, deadline: deadline)
            } catch PeerCallError.stale {
                continue
            }
        }
        let addresses = try await hosts.addresses(
            of: destination.host, timeout: min(call.timeout, Self.lookupTimeout))
        let connection = try connect(to: destination, at: addresses, callTimeout: call.timeout)
        return try await perform(call, on: connection, deadline: deadline)
    }

    /// Fails the calls in progress to a peer, and closes its connections.
    func endCalls(to peer: PeerID) { fail(with: PeerCallError.markedDown) { $0.peer == peer } }

    private func fail(with error: any Error, where isAffected: (Destination) -> Bool) {
        for connection in state.withLock({ $0.open }).values
        where isAffected(connection.destination) {
            connection.channel.pipeline.fireErrorCaught(error)
        }
    }

    private func perform(
        _ call: PeerCall, on connection: EventLoopFuture<Connection>, deadline: NIODeadline
    ) async throws -> PeerResponse {
        let outcome = PeerCallHandler.Outcome()
        connection.whenComplete { result in
            switch result {
            case .failure(let error): outcome.resolve(.failure(Self.cause(ofFailedConnect: error)))
            case .success(let connection) where outcome.isDone:
                connection.channel.pipeline.fireErrorCaught(CancellationError())
            case .success(let connection):
                connection.handler.value.start(call, deadline: deadline, outcome: outcome) {
                    [weak self = self] in self?.release(connection)
                }
            }
        }
        do {
            return try await outcome.value(ifCancelled: CancellationError())
        } catch {
            connection.whenSuccess { $0.handler.value.cancel(outcome) }
            throw error
        }
    }

    private func release(_ connection: Connection) {
        state.withLock { $0.idle[connection.destination, default: []].append(connection) }
    }

    // MARK: Connecting

    private func connect(
        to destination: Destination, at addresses: [SocketAddress], callTimeout: Duration
    ) throws
        -> EventLoopFuture<Connection>
    {
        let context = try context(checksName: destination.peer != nil)
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        // On the event loop, the connection is registered before its handshake can end it.
        return loop.flatSubmit {
            self.bootstrap(on: loop, for: destination.peer, context: context)
                .resolver(FixedResolver(addresses: addresses, loop: loop))
                .connectTimeout(TimeAmount(min(self.connectTimeout, callTimeout)))
                .connect(host: destination.host, port: destination.port)
                .flatMap { channel in ConnectionSilence.notice(on: channel).map { channel } }
                .flatMapThrowing { try self.register($0, to: destination) }
        }
    }

    private func bootstrap(on loop: any EventLoop, for peer: PeerID?, context: NIOSSLContext)
        -> ClientBootstrap
    {
        let deadline = NIODeadline.now() + TimeAmount(connectTimeout)
        // The default of at most 64 KiB per read costs a pass through the pipeline each.
        let buffers = AdaptiveRecvByteBufferAllocator(
            minimum: 2048, initial: 16 << 10, maximum: 256 << 10)
        return ClientBootstrap(group: loop)
            .channelOption(.recvAllocator, value: buffers)
            // A connection keeps a buffer for each of these reads, and one for all their plaintext.
            .channelOption(.maxMessagesPerRead, value: 1)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    // The certificate names the peer, whatever the address is.
                    let name = peer.map(PeerCredentials.serverName(of:))
                    let pipeline = channel.pipeline.syncOperations
                    try pipeline.addHandler(
                        NIOSSLClientHandler(context: context, serverHostname: name))
                    try pipeline.addHandler(HTTPRequestEncoder())
                    let decoder = HTTPResponseDecoder(informationalResponseStrategy: .forward)
                    try pipeline.addHandler(ByteToMessageHandler(decoder))
                    try pipeline.addHandler(
                        PeerCallHandler(expecting: peer, handshakeDeadline: deadline))
                }
            }
    }

    private func register(_ channel: any Channel, to destination: Destination) throws -> Connection
    {
        let handler = try channel.pipeline.syncOperations.handler(type: PeerCallHandler.self)
        let connection = Connection(
            channel: channel, handler: NIOLoopBound(handler, eventLoop: channel.eventLoop),
            destination: destination)
        let key = ObjectIdentifier(channel)
        state.withLock { $0.open[key] = connection }
        channel.closeFuture.whenComplete { [weak self] _ in
            self?.state.withLock { state in
                state.open[key] = nil
                state.idle[destination]?.removeAll { $0.channel === channel }
                if state.idle[destination]?.isEmpty == true { state.idle[destination] = nil }
            }
        }
        return connection
    }

    private func context(checksName: Bool) throws -> NIOSSLContext {
        try contexts.withLock { contexts in
            if let context = contexts[checksName] { return context }
            var configuration = credentials.clientConfiguration
            if !checksName { configuration.certificateVerification = .noHostnameVerification }
            let context = try NIOSSLContext(configuration: configuration)
            contexts[checksName] = context
            return context
        }
    }

    private static func cause(ofFailedConnect error: any Error) -> any Error {
        switch error {
        case ChannelError.connectTimeout: PeerCallError.connectTimeout
        case let error as NIOConnectionError: error.connectionErrors.first?.error ?? error
        default: error
        }
    }
}
