import NIOCore
import NIOHTTP1

/// Sends the small parts of a request together.
///
/// AsyncHTTPClient flushes every part, which costs a system call here and a wake-up on the other
/// peer. This handler postpones a flush until the event loop has run the tasks that are already
/// queued, unless enough bytes are waiting.
final class FlushCoalescer: ChannelOutboundHandler {
    typealias OutboundIn = HTTPClientRequestPart
    typealias OutboundOut = HTTPClientRequestPart

    /// Ciphertext of this size is still in the processor's cache when the kernel copies it.
    static let flushByteCount = 256 << 10
    /// Above the size of a piece. With the default of 64 KiB, every piece suspends the producer even
    /// if the socket accepts it immediately.
    private static let waterMark = ChannelOptions.Types.WriteBufferWaterMark(
        low: 512 << 10, high: 1 << 20)

    private var unflushedByteCount = 0
    private var isFlushPending = false

    static func add(to channel: any Channel) -> EventLoopFuture<Void> {
        channel.eventLoop.submit {
            try channel.syncOptions?.setOption(.writeBufferWaterMark, value: waterMark)
            let pipeline = channel.pipeline.syncOperations
            let encoder = try pipeline.handler(type: HTTPRequestEncoder.self)
            try pipeline.addHandler(FlushCoalescer(), position: .after(encoder))
        }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        if case .body(let part) = unwrapOutboundIn(data) {
            unflushedByteCount += part.readableBytes
        }
        context.write(data, promise: promise)
    }

    func flush(context: ChannelHandlerContext) {
        guard unflushedByteCount < Self.flushByteCount else { return flushNow(context) }
        guard !isFlushPending else { return }
        isFlushPending = true
        context.eventLoop.assumeIsolated().execute {
            if self.isFlushPending { self.flushNow(context) }
        }
    }

    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        if isFlushPending { flushNow(context) }
        context.close(mode: mode, promise: promise)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        if isFlushPending { flushNow(context) }
    }

    private func flushNow(_ context: ChannelHandlerContext) {
        unflushedByteCount = 0
        isFlushPending = false
        context.flush()
    }
}
