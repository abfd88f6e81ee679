import NIOCore

/// Reports a client as disconnected once it has stopped sending and nothing is written to it.
///
/// A closed socket looks like a half-closed one until a write fails, and a client such as `nc -N`
/// half-closes its socket and then waits for the response.
final class HalfCloseHandler: ChannelDuplexHandler {
    typealias InboundIn = NIOAny
    typealias OutboundIn = NIOAny

    static let timeout = TimeAmount.seconds(5)

    private let onDisconnect: () -> Void
    private var hasWritten = false
    private var nextCheck: Scheduled<Void>?

    init(onDisconnect: @escaping () -> Void) {
        self.onDisconnect = onDisconnect
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed, nextCheck == nil { scheduleCheck(context) }
        context.fireUserInboundEventTriggered(event)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        hasWritten = true
        context.write(data, promise: promise)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        nextCheck?.cancel()
    }

    private func scheduleCheck(_ context: ChannelHandlerContext) {
        hasWritten = false
        nextCheck = context.eventLoop.assumeIsolated().scheduleTask(in: Self.timeout) {
            // A slow reader also stops the writes.
            guard self.hasWritten || !context.channel.isWritable else { return self.onDisconnect() }
            self.scheduleCheck(context)
        }
    }
}
