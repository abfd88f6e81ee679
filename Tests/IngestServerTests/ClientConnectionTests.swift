import HTTPTypes
import IngestAPI
import NIOCore
import NIOEmbedded
import NIOHTTP1
import NIOHTTPTypes
import Pinset
import Testing

@testable import IngestServer

@Suite(.timeLimit(.minutes(10))) struct ClientConnectionTests {
    /// Whether each channel has been closed by now.
    private func areClosed(_ channels: [EmbeddedChannel]) -> [Bool] {
        channels.map { !$0.isActive }
    }

    private func connect() throws -> EmbeddedChannel {
        let channel = EmbeddedChannel()
        try channel.connect(to: SocketAddress(unixDomainSocketPath: "/client")).wait()
        return channel
    }

    @Test func aDisconnectCancelsARead() async throws {
        let channel = NIOAsyncTestingChannel()
        let connection = ClientConnection(channel)
        await connection.serve {
            ClientConnection.current?.beginRequest(isCancellable: true)
            channel.close(promise: nil)
            // The iteration ends only when the task is cancelled.
            let (work, continuation) = AsyncStream.makeStream(of: Void.self)
            for await _ in work {}
            continuation.finish()
        }
        #expect(connection.isCancelled)
    }

    @Test func aDisconnectDoesNotCancelAWrite() throws {
        let connection = ClientConnection(try connect())
        connection.beginRequest(isCancellable: false)
        connection.noteDisconnect()
        #expect(!connection.isCancelled)
        connection.allowCancellation()
        #expect(connection.isCancelled)
    }

    @Test func aHalfClosedClientIsGoneOnlyWhenNothingIsWrittenToIt() throws {
        var isGone = false
        let channel = EmbeddedChannel(handler: HalfCloseHandler { isGone = true })
        channel.embeddedEventLoop.advanceTime(by: .hours(1))
        channel.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        try channel.writeOutbound(ByteBuffer(string: "response"))
        channel.embeddedEventLoop.advanceTime(by: HalfCloseHandler.timeout)
        #expect(!isGone)
        channel.embeddedEventLoop.advanceTime(by: HalfCloseHandler.timeout)
        #expect(isGone)
    }

    @Test func aNewConnectionReplacesTheLongestIdleOneOrIsRefused() throws {
        let table = ConnectionTable(limit: 3)
        let channels = try (0..<5).map { _ in try connect() }
        let connections = channels.map { ClientConnection($0) }
        connections[0].beginRequest(isCancellable: true)
        for connection in connections[..<4] { table.insert(connection) }
        #expect(areClosed(channels) == [false, true, false, false, false])
        for connection in connections[2..<4] { connection.beginRequest(isCancellable: true) }
        table.insert(connections[4])
        #expect(areClosed(channels) == [false, true, false, false, true])
    }

    @Test func aTokenHasAShareOfTheConnectionsAndLosesThemWhenRevoked() throws {
        let requests = TokenRequests(limit: 1)
        let (token, other) = (TokenRecord("a", scopes: [.read]), TokenRecord("b", scopes: [.read]))
        let channels = try (0..<3).map { _ in try connect() }
        let connections = channels.map { ClientConnection($0) }
        for connection in connections { connection.beginRequest(isCancellable: true) }
        try requests.admit(token, on: connections[0])
        #expect(throws: Problem.self) { try requests.admit(token, on: connections[1]) }
        try requests.admit(other, on: connections[2])
        connections[0].endRequest()
        try requests.admit(token, on: connections[1])
        requests.closeConnections(of: token.digest)
        #expect(areClosed(channels) == [false, true, false])
    }

    @Test func anOverlongURLIsReportedWithItsLimit() throws {
        let channel = EmbeddedChannel(handler: MalformedRequestHandler())
        channel.pipeline.fireErrorCaught(HTTPParserError.headerOverflow)
        var text = ""
        while let part = try channel.readOutbound(as: HTTPResponsePart.self) {
            if case .body(let bytes) = part { text += String(buffer: bytes) }
        }
        #expect(text.contains("64 KiB for the URL"))
    }
}
