import Foundation
import Multiformats
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import PosixIO
import Testing

@testable import PeerRuntime
@testable import PeerTransport

struct PeerClientIdentityTests {
    @Test func aPeerAtTheAddressOfAnotherIsNotTakenForIt() async throws {
        let secret = ClusterSecret.random()
        let server = try PeerCredentials(
            secret: secret, identity: PeerIdentity(), addresses: ["127.0.0.1"])
        let context = try NIOSSLContext(configuration: server.serverConfiguration)
        let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let pipeline = channel.pipeline.syncOperations
                    try pipeline.addHandler(NIOSSLServerHandler(context: context))
                    try pipeline.configureHTTPServerPipeline()
                    try pipeline.addHandler(EmptyResponder())
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        defer { listener.close(promise: nil) }
        let address = "127.0.0.1:\(try #require(listener.localAddress?.port))"
        let client = PeerClient(
            credentials: try PeerCredentials(secret: secret, identity: PeerIdentity()),
            workers: try WorkerPool(name: "test", threadCount: 1))

        let path = NSTemporaryDirectory() + "ingestd-state-\(UUID())"
        try await client.saveState(of: server.peer, at: address, to: path)
        try FileManager.default.removeItem(atPath: path)

        let replaced = PeerIdentity().peer
        let error = await #expect(throws: PeerError.self) {
            try await client.saveState(of: replaced, at: address, to: path)
        }
        try FileManager.default.removeItem(atPath: path)
        #expect(error?.description.contains("now belongs to server \(server.peer)") == true)
    }
}

/// Responds to every request with status 200 and no body.
private final class EmptyResponder: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard case .end = unwrapInboundIn(data) else { return }
        let head = HTTPResponseHead(
            version: .http1_1, status: .ok, headers: ["Content-Length": "0"])
        context.write(wrapOutboundOut(.head(head)), promise: nil)
        context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
    }
}
