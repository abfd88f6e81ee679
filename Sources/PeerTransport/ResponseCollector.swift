import NIOCore
import NIOHTTP1
import PosixIO
import ShardStorage

/// Collects a response body of known length on the event loop and passes it on as one pooled buffer.
///
/// Body parts are slices of NIOSSL's plaintext buffer. If a task still holds one at the next read,
/// copy-on-write duplicates that whole buffer. Collecting here copies each byte exactly once.
final class ResponseCollector: ChannelInboundHandler {
    typealias InboundIn = HTTPClientResponsePart
    typealias InboundOut = HTTPClientResponsePart

    /// Shorter bodies fit into one TLS record, and longer ones are streamed.
    private static let byteCounts = (16 << 10)...(16 << 20)

    private var body: (space: AlignedBuffer, byteCount: Int)?

    static func add(to channel: any Channel) -> EventLoopFuture<Void> {
        channel.eventLoop.submit {
            // The default of at most 64 KiB per read costs a pass through the pipeline each.
            try channel.syncOptions?.setOption(
                .recvAllocator,
                value: AdaptiveRecvByteBufferAllocator(
                    minimum: 2048, initial: 16 << 10, maximum: 256 << 10))
            // A connection keeps a buffer for each of these reads, and one for all their plaintext.
            try channel.syncOptions?.setOption(.maxMessagesPerRead, value: 1)
            let pipeline = channel.pipeline.syncOperations
            let decoder = try pipeline.handler(type: ByteToMessageHandler<HTTPResponseDecoder>.self)
            try pipeline.addHandler(ResponseCollector(), position: .after(decoder))
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head):
            let length = head.headers.first(name: "content-length").flatMap { Int($0) }
            let isChunked = head.headers.contains(name: "transfer-encoding")
            if head.status == .ok, !isChunked, let length, Self.byteCounts.contains(length) {
                body = (AlignedBuffer.pooled(byteCount: length), 0)
            }
        case .body(let part):
            guard let (space, byteCount) = body else { break }
            // The decoder passes on no more than the declared length.
            precondition(byteCount + part.readableBytes <= space.byteCount, "the body is too long")
            part.withUnsafeReadableBytes {
                UnsafeMutableRawBufferPointer(rebasing: space.bytes[byteCount...]).copyMemory(
                    from: $0)
            }
            body = (space, byteCount + part.readableBytes)
            return
        case .end:
            guard let (space, byteCount) = body.take() else { break }
            let whole = ByteBuffer(sharing: space, byteCount: byteCount)
            context.fireChannelRead(wrapInboundOut(.body(whole)))
        }
        context.fireChannelRead(data)
    }
}
