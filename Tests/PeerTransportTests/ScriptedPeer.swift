import Multiformats
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import Synchronization

@testable import PeerRuntime
@testable import PeerTransport

/// A peer port on loopback whose behaviour the request's path selects.
///
/// - `/echo` responds with the request's body, and `/bytes/N` with so many bytes.
/// - `/refuse` responds to the head with 503, and reads no more.
/// - `/hang` never responds, and `/freeze` also reads no more.
/// - `/cut` closes the connection within its response.
final class ScriptedPeer: Sendable {
    let destination: PeerConnectionPool.Destination
    /// Yields the path of each request when its head has arrived.
    let requests: AsyncStream<String>
    private let secret = ClusterSecret.random()
    private let listener: any Channel
    private let accepted = Accepted()

    private final class Accepted: Sendable {
        let channels = Mutex<[any Channel]>([])
    }

    init() async throws {
        let credentials = try PeerCredentials(secret: secret, identity: PeerIdentity())
        let context = try NIOSSLContext(configuration: credentials.serverConfiguration)
        let (requests, arrivals) = AsyncStream.makeStream(of: String.self)
        self.requests = requests
        listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { [accepted] channel in
                accepted.channels.withLock { $0.append(channel) }
                return channel.eventLoop.makeCompletedFuture {
                    let pipeline = channel.pipeline.syncOperations
                    try pipeline.addHandler(NIOSSLServerHandler(context: context))
                    try pipeline.configureHTTPServerPipeline(withPipeliningAssistance: false)
                    try pipeline.addHandler(Script(arrivals: arrivals))
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        destination = PeerConnectionPool.Destination(
            credentials.peer, at: "127.0.0.1:\(listener.localAddress!.port!)")!
    }

    deinit {
        listener.close(promise: nil)
        for channel in accepted.channels.withLock({ $0 }) { channel.close(promise: nil) }
    }

    var connectionCount: Int { accepted.channels.withLock { $0.count } }

    func makePool(hosts: HostAddresses = HostAddresses()) throws -> PeerConnectionPool {
        PeerConnectionPool(
            credentials: try PeerCredentials(secret: secret, identity: PeerIdentity()),
            hosts: hosts, connectTimeout: .seconds(120))
    }

    /// Returns once the other side has acknowledged it.
    func closeConnections() async throws {
        for channel in accepted.channels.withLock({ $0 }) { try await channel.close() }
    }

    func waitUntilConnectionsAreClosed() async throws {
        for channel in accepted.channels.withLock({ $0 }) { try await channel.closeFuture.get() }
    }

    static func bytes(_ count: Int) -> ByteBuffer {
        var bytes = ByteBuffer()
        for number in 0..<UInt32(count / 4) { bytes.writeInteger(number) }
        return bytes
    }

    private final class Script: ChannelInboundHandler {
        typealias InboundIn = HTTPServerRequestPart
        typealias OutboundOut = HTTPServerResponsePart

        private let arrivals: AsyncStream<String>.Continuation
        private var path = ""
        private var body = ByteBuffer()

        init(arrivals: AsyncStream<String>.Continuation) { self.arrivals = arrivals }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            switch unwrapInboundIn(data) {
            case .head(let head):
                path = head.uri
                body = ByteBuffer()
                if path == "/refuse" { respond(.serviceUnavailable, .init(string: "no"), context) }
                if path == "/refuse" || path == "/freeze" {
                    _ = context.channel.setOption(.autoRead, value: false)
                }
                arrivals.yield(path)
            case .body(let part): body.writeImmutableBuffer(part)
            case .end where path == "/echo": respond(.ok, body, context)
            case .end where path.hasPrefix("/bytes/"):
                respond(.ok, bytes(Int(path.dropFirst("/bytes/".count))!), context)
            case .end where path == "/cut":
                let head = HTTPResponseHead(
                    version: .http1_1, status: .ok, headers: ["Content-Length": "20000"])
                context.write(wrapOutboundOut(.head(head)), promise: nil)
                context.writeAndFlush(wrapOutboundOut(.body(.byteBuffer(bytes(8)))), promise: nil)
                context.close(promise: nil)
            case .end: break
            }
        }

        func errorCaught(context: ChannelHandlerContext, error: any Error) {
            context.close(promise: nil)
        }

        private func respond(
            _ status: HTTPResponseStatus, _ bytes: ByteBuffer, _ context: ChannelHandlerContext
        ) {
            let head = HTTPResponseHead(
                version: .http1_1, status: status,
                headers: ["Content-Length": "\(bytes.readableBytes)"])
            context.write(wrapOutboundOut(.head(head)), promise: nil)
            context.write(wrapOutboundOut(.body(.byteBuffer(bytes))), promise: nil)
            context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
        }
    }
}
