import HTTPTypes
import HummingbirdCore
import NIOCore
import NIOEmbedded
import NIOSSL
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
        try await answer.paced(on: connection.channel).body.write(Writer(connection: connection))
        #expect(connection.mostUnderWay.load(ordering: .relaxed) == 1)
    }

    @Test(arguments: [false, true])
    func aGatherWriteIsSplitOnlyForTLS(isEncrypted: Bool) async throws {
        let connection = Connection()
        let channel = connection.channel
        if isEncrypted {
            let context = try NIOSSLContext(configuration: .makeClientConfiguration())
            try await channel.testingEventLoop.executeInContext {
                try channel.pipeline.syncOperations.addHandler(
                    NIOSSLClientHandler(context: context, serverHostname: nil))
            }
        }
        let blocks = (UInt8(0)..<2).map { ByteBuffer(repeating: $0, count: 1 << 20) }
        let response = Response(
            status: .ok, body: ResponseBody { try await $0.write(contentsOf: blocks) })
        try await response.paced(on: channel).body.write(Writer(connection: connection))

        let writes = connection.writes.withLock { $0 }
        #expect(writes.map { $0.byteCount >> 10 } == (isEncrypted ? [960, 960, 128] : [2048]))
        let isIntact = joined(writes.flatMap { $0 }) == joined(blocks)
        #expect(isIntact)
    }

    private func joined(_ buffers: [ByteBuffer]) -> ByteBuffer {
        buffers.reduce(into: ByteBuffer()) { $0.writeImmutableBuffer($1) }
    }
}

/// A connection that has what was written once its event loop comes to it.
private final class Connection: Sendable {
    let channel = NIOAsyncTestingChannel()
    let writes = Mutex<[[ByteBuffer]]>([])
    let underWay = Atomic(0)
    let mostUnderWay = Atomic(0)

    func write() {
        let count = underWay.add(1, ordering: .relaxed).newValue
        mostUnderWay.max(count, ordering: .relaxed)
        channel.eventLoop.execute { self.underWay.subtract(1, ordering: .relaxed) }
    }
}

private struct Writer: ResponseBodyWriter {
    let connection: Connection

    func write(_ buffer: ByteBuffer) { connection.write() }

    func write(contentsOf buffers: some Sequence<ByteBuffer>) {
        let buffers = Array(buffers)
        connection.writes.withLock { $0.append(buffers) }
        connection.write()
    }

    func finish(_ trailingHeaders: HTTPFields?) {}
}
