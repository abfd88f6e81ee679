import NIOCore
import NIOEmbedded
import NIOHTTP1
import Testing

@testable import PeerTransport

struct FlushCoalescerTests {
    /// Records the number of writes before each flush.
    private final class Recorder: ChannelOutboundHandler {
        typealias OutboundIn = HTTPClientRequestPart

        var flushes: [Int] = []
        private var writeCount = 0

        func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
            writeCount += 1
            promise?.succeed()
        }

        func flush(context: ChannelHandlerContext) {
            flushes.append(exchange(&writeCount, with: 0))
        }
    }

    private let recorder = Recorder()
    private let channel: EmbeddedChannel

    init() { channel = EmbeddedChannel(handlers: [recorder, FlushCoalescer()]) }

    @Test func smallPartsAreFlushedTogetherWithoutFurtherInput() {
        for _ in 0..<3 { send(byteCount: 40) }
        #expect(recorder.flushes.isEmpty)
        channel.embeddedEventLoop.run()
        #expect(recorder.flushes == [3])
    }

    @Test func aLargePartIsFlushedImmediatelyWithItsPredecessors() {
        for _ in 0..<2 {
            send(byteCount: 40)
            send(byteCount: FlushCoalescer.flushByteCount)
        }
        #expect(recorder.flushes == [2, 2])
        channel.embeddedEventLoop.run()
        #expect(recorder.flushes == [2, 2])
    }

    @Test func closingPerformsAPostponedFlush() {
        send(byteCount: 40)
        channel.close(promise: nil)
        #expect(recorder.flushes == [1])
        channel.embeddedEventLoop.run()
    }

    private func send(byteCount: Int) {
        let part = HTTPClientRequestPart.body(
            .byteBuffer(ByteBuffer(repeating: 0, count: byteCount)))
        channel.pipeline.syncOperations.writeAndFlush(NIOAny(part), promise: nil)
    }
}
