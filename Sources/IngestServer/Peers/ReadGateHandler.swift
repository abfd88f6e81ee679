import Hummingbird
import NIOCore
import NIOHTTPTypes

/// Postpones the next socket read until the consumer of a `GatedBody` has released all its pieces.
///
/// The pieces are slices of NIOSSL's plaintext buffer. If one is still alive at the next read,
/// copy-on-write duplicates that whole buffer. The consumer runs on the event loop, so a read is
/// delayed only while it waits for a worker. The kernel keeps receiving in the meantime.
final class ReadGateHandler: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias OutboundIn = HTTPResponsePart

    /// The consumer has released this many bytes of the current body.
    struct Released: Sendable {
        let byteCount: Int
    }

    private var isReceiving = false
    private var deliveredByteCount = 0
    /// `nil` unless the body is read as a `GatedBody`.
    private var releasedByteCount: Int?
    private var isReadPending = false

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head: (isReceiving, deliveredByteCount, releasedByteCount) = (true, 0, nil)
        case .body(let piece): deliveredByteCount += piece.readableBytes
        case .end: isReceiving = false
        }
        context.fireChannelRead(data)
    }

    func read(context: ChannelHandlerContext) {
        isReadPending = isReceiving && (releasedByteCount ?? .max) < deliveredByteCount
        if !isReadPending { context.read() }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        // After an early response the rest of the body has no consumer.
        releasedByteCount = nil
        context.write(data, promise: promise)
        if isReadPending { read(context: context) }
    }

    func triggerUserOutboundEvent(
        context: ChannelHandlerContext, event: Any, promise: EventLoopPromise<Void>?
    ) {
        guard let released = event as? Released else {
            return context.triggerUserOutboundEvent(event, promise: promise)
        }
        releasedByteCount = released.byteCount
        if isReadPending { read(context: context) }
        promise?.succeed()
    }
}

/// A request body whose consumer releases each piece before it requests the next.
struct GatedBody: AsyncSequence, Sendable {
    let body: RequestBody
    let channel: any Channel

    func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(pieces: body.makeAsyncIterator(), channel: channel)
    }

    struct AsyncIterator: AsyncIteratorProtocol {
        var pieces: RequestBody.AsyncIterator
        let channel: any Channel
        var byteCount = 0

        mutating func next() async throws -> ByteBuffer? {
            channel.triggerUserOutboundEvent(
                ReadGateHandler.Released(byteCount: byteCount), promise: nil)
            let piece = try await pieces.next()
            byteCount += piece?.readableBytes ?? 0
            return piece
        }
    }
}
