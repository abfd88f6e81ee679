import HTTPTypes
import NIOCore
import NIOHTTPTypes

/// Leaves a request body in the socket until the request's handler accepts it.
///
/// Otherwise each request that waits for memory or an upload slot would buffer megabytes outside
/// every budget.
final class BodyGateHandler: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias OutboundIn = HTTPResponsePart

    /// A body up to this size is never delayed.
    private static let freeByteCount = 16 << 10

    /// `nil` while the gate is open.
    private var unacceptedByteCount: Int?
    private var isReadPending = false

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head: unacceptedByteCount = 0
        case .body(let bytes): unacceptedByteCount? += bytes.readableBytes
        case .end: open(context)
        }
        context.fireChannelRead(data)
    }

    func read(context: ChannelHandlerContext) {
        isReadPending = unacceptedByteCount ?? 0 > Self.freeByteCount
        if !isReadPending { context.read() }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        // The rest of a refused body is read and discarded.
        open(context)
        context.write(data, promise: promise)
    }

    func triggerUserOutboundEvent(
        context: ChannelHandlerContext, event: Any, promise: EventLoopPromise<Void>?
    ) {
        if event is AcceptBody || event is DiscardBody { open(context) }
        context.triggerUserOutboundEvent(event, promise: promise)
    }

    private func open(_ context: ChannelHandlerContext) {
        unacceptedByteCount = nil
        if isReadPending { read(context: context) }
    }
}
