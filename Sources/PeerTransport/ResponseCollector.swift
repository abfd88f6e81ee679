import NIOCore
import NIOHTTP1

/// Collects a response body of known length on the event loop and passes it on as one buffer.
///
/// Body parts are slices of NIOSSL's plaintext buffer. If a task still holds one at the next read,
/// copy-on-write duplicates that whole buffer. Collecting here copies each byte exactly once.
final class ResponseCollector: ChannelInboundHandler {
    typealias InboundIn = HTTPClientResponsePart
    typealias InboundOut = HTTPClientResponsePart

    /// Shorter bodies fit into one TLS record, and longer ones are streamed.
    private static let byteCounts = (16 << 10)...(16 << 20)

    private var body: ByteBuffer?

    static func add(to channel: any Channel) -> EventLoopFuture<Void> {
        channel.eventLoop.submit {
            // The default of at most 64 KiB per read costs a pass through the pipeline each.
            try channel.syncOptions?.setOption(
                .recvAllocator,
                value: AdaptiveRecvByteBufferAllocator(
                    minimum: 2048, initial: 16 << 10, maximum: 256 << 10))
            try channel.syncOptions?.setOption(.maxMessagesPerRead, value: 3)
            let pipeline = channel.pipeline.syncOperations
            let decoder = try pipeline.handler(type: ByteToMessageHandler<HTTPResponseDecoder>.self)
            try pipeline.addHandler(ResponseCollector(), position: .after(decoder))
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head):
            let length = head.headers.first(name: "content-length").flatMap { Int($0) }
            if head.status == .ok, let length, Self.byteCounts.contains(length) {
                body = context.channel.allocator.buffer(capacity: length)
            }
        case .body(let part):
            if body?.writeImmutableBuffer(part) != nil { return }
        case .end:
            if let whole = body.take() { context.fireChannelRead(wrapInboundOut(.body(whole))) }
        }
        context.fireChannelRead(data)
    }
}
