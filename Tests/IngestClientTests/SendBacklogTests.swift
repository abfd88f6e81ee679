import NIOCore
import NIOPosix
import Testing

@testable import IngestClient

struct SendBacklogTests {
    @Test func itCountsWhatTheSocketHasNotAccepted() async throws {
        let group = MultiThreadedEventLoopGroup.singleton
        // The server never accepts the connection, so only the kernel's buffers fill.
        let server = try await ServerBootstrap(group: group)
            .serverChannelOption(.autoRead, value: false).bind(host: "127.0.0.1", port: 0).get()
        let channel = try await ClientBootstrap(group: group)
            .channelOption(.socketOption(.so_sndbuf), value: 64 << 10)
            .connect(to: try #require(server.localAddress)).get()
        let backlog = SendBacklog()
        backlog.watch(channel)
        #expect(await backlog.byteCount == 0)

        channel.writeAndFlush(ByteBuffer(repeating: 0, count: 16 << 20), promise: nil)
        #expect((8 << 20..<16 << 20).contains(await backlog.byteCount))

        try await channel.close()
        #expect(await backlog.byteCount == 0)
        try await server.close()
    }
}
