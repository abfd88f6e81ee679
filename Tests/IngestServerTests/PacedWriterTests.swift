import HTTPTypes
import HummingbirdCore
import NIOCore
import NIOPosix
import Synchronization
import Testing

@testable import IngestServer

/// How far an answer runs ahead of its connection.
struct PacedWriterTests {
    @Test func eachPieceWaitsUntilTheOneBeforeHasReachedTheConnection() async throws {
        let connection = Connection()
        let answer = Response(
            status: .ok,
            body: ResponseBody { writer in
                for _ in 0..<1000 { try await writer.write(ByteBuffer(string: "piece")) }
                try await writer.finish(nil)
            })
        try await answer.paced(on: connection.eventLoop).body.write(Writer(connection: connection))
        #expect(connection.mostUnderWay.load(ordering: .relaxed) == 1)
    }
}

/// A connection that has what was written once its event loop comes to it.
private final class Connection: Sendable {
    let eventLoop = MultiThreadedEventLoopGroup.singleton.next()
    let underWay = Atomic(0)
    let mostUnderWay = Atomic(0)

    func write() {
        let count = underWay.add(1, ordering: .relaxed).newValue
        mostUnderWay.max(count, ordering: .relaxed)
        eventLoop.execute { self.underWay.subtract(1, ordering: .relaxed) }
    }
}

private struct Writer: ResponseBodyWriter {
    let connection: Connection

    func write(_ buffer: ByteBuffer) { connection.write() }

    func finish(_ trailingHeaders: HTTPFields?) {}
}
