import IngestAPI
import NIOCore
import NIOHTTPTypes

/// A client has paused within a request's body for longer than the idle timeout.
struct IdleTimeout: CodedError, Equatable {
    let seconds: Int64

    var errorCode: ErrorCode { .bodyCut }
    var description: String {
        "the client sent nothing for \(seconds) s, which is the daemon's api.idle-timeout; raise that "
            + "setting for a producer that pauses"
    }
}

/// Closes a connection whose client sends nothing for a while, although somebody waits for a request or for the rest of
/// one.
///
/// Hummingbird's own timeout also counts the time in which the service takes nothing in, because a disk or another peer
/// is slow: for that alone it would end an upload.
final class SilentClientHandler: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias InboundOut = HTTPRequestPart
    typealias OutboundIn = HTTPResponsePart
    typealias OutboundOut = HTTPResponsePart

    /// How long the handler of a request has to report an `IdleTimeout`.
    static let responseTime = TimeAmount.seconds(10)

    private let patience: TimeAmount
    /// Since when something is wanted, and nothing has come.
    private var silence: NIODeadline?
    private var isRequestWhole = false
    private var unansweredCount = 0
    private var nextLook: Scheduled<Void>?

    init(patience: TimeAmount) {
        self.patience = patience
    }

    func handlerAdded(context: ChannelHandlerContext) {
        look(context, at: context.eventLoop.now + patience)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        nextLook?.cancel()
        nextLook = nil
    }

    func read(context: ChannelHandlerContext) {
        if silence == nil { silence = context.eventLoop.now }
        context.read()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        silence = nil
        switch unwrapInboundIn(data) {
        case .head:
            unansweredCount += 1
            isRequestWhole = false
        case .body: break
        case .end: isRequestWhole = true
        }
        context.fireChannelRead(data)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        if case .end = unwrapOutboundIn(data) {
            unansweredCount = max(0, unansweredCount - 1)
            // The next request is waited for from here on.
            if silence != nil { silence = context.eventLoop.now }
        }
        context.write(data, promise: promise)
    }

    private func look(_ context: ChannelHandlerContext, at time: NIODeadline) {
        nextLook = context.eventLoop.assumeIsolated().scheduleTask(deadline: time) {
            let now = context.eventLoop.now
            // While its request is answered, a client has nothing to say.
            let isAnswering = self.isRequestWhole && self.unansweredCount > 0
            let end = isAnswering ? nil : self.silence.map { $0 + self.patience }
            guard let end, end <= now else {
                return self.look(context, at: end ?? now + self.patience)
            }
            self.expire(context)
        }
    }

    /// Closes the channel, not the context, so that later handlers can finish their writes.
    private func expire(_ context: ChannelHandlerContext) {
        guard unansweredCount > 0 else { return context.channel.close(promise: nil) }
        nextLook = context.eventLoop.assumeIsolated().scheduleTask(in: Self.responseTime) {
            context.channel.close(promise: nil)
        }
        context.fireErrorCaught(IdleTimeout(seconds: patience.nanoseconds / 1_000_000_000))
    }
}
