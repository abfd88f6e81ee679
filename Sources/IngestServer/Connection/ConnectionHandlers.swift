import HTTPTypes
import IngestAPI
import NIOCore
import NIOHTTP1
import NIOHTTPTypes

/// Sets how a connection reads: while a long body comes, long and fixed receive buffers instead of the adaptive ones,
/// which stop at 64 KiB and cost a wake-up each. At other times a connection holds no such buffer: there may be
/// thousands that only wait.
final class ReceiveTuningHandler: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias InboundOut = HTTPRequestPart

    private static let receiveByteCount = 256 << 10
    private static let messagesPerRead: UInt = 4
    /// Of the body, before the buffers become long.
    private static let shortByteCount = 64 << 10

    private var bodyByteCount = 0
    private var isLong = false

    func handlerAdded(context: ChannelHandlerContext) {
        // Defaults serve as well, only slower, so a channel that refuses an option is no failure.
        try? context.channel.syncOptions?.setOption(
            .maxMessagesPerRead, value: Self.messagesPerRead)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head: bodyByteCount = 0
        case .body(let bytes):
            bodyByteCount += bytes.readableBytes
            if !isLong, bodyByteCount > Self.shortByteCount {
                isLong = true
                receive(
                    by: FixedSizeRecvByteBufferAllocator(capacity: Self.receiveByteCount), context)
            }
        case .end:
            if isLong {
                isLong = false
                receive(by: AdaptiveRecvByteBufferAllocator(), context)
            }
        }
        context.fireChannelRead(data)
    }

    private func receive(
        by allocator: any RecvByteBufferAllocator, _ context: ChannelHandlerContext
    ) {
        try? context.channel.syncOptions?.setOption(.recvAllocator, value: allocator)
    }
}

/// Holds back what a client sends ahead of its answers: the handlers behind it see one request at a
/// time, and an error in a later request waits until the answers before it are written.
final class PipelinedRequestsHandler: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias InboundOut = HTTPRequestPart
    typealias OutboundIn = HTTPResponsePart
    typealias OutboundOut = HTTPResponsePart

    private var isReceived = true
    private var isAnswered = true
    /// At most what one read brings, since none is made meanwhile.
    private var held = CircularBuffer<HTTPRequestPart>()
    private var heldError: (any Error)?
    private var isReadWanted = false

    /// The request was received whole, and its answer is not written yet.
    private var mustWait: Bool { isReceived && !isAnswered }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let part = unwrapInboundIn(data)
        if mustWait { held.append(part) } else { pass(part, context) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard mustWait, error is HTTPParserError else { return context.fireErrorCaught(error) }
        heldError = error
    }

    func read(context: ChannelHandlerContext) {
        if mustWait { isReadWanted = true } else { context.read() }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        let part = unwrapOutboundIn(data)
        context.write(data, promise: promise)
        guard case .end = part else { return }
        isAnswered = true
        if isReceived { goOn(context) }
    }

    private func pass(_ part: HTTPRequestPart, _ context: ChannelHandlerContext) {
        switch part {
        case .head: (isReceived, isAnswered) = (false, false)
        case .body: break
        case .end: isReceived = true
        }
        context.fireChannelRead(wrapInboundOut(part))
    }

    private func goOn(_ context: ChannelHandlerContext) {
        let isHolding = !held.isEmpty
        while !mustWait, !held.isEmpty { pass(held.removeFirst(), context) }
        if isHolding { context.fireChannelReadComplete() }
        guard !mustWait else { return }
        if let error = heldError {
            heldError = nil
            context.fireErrorCaught(error)
        }
        if isReadWanted {
            isReadWanted = false
            context.read()
        }
    }
}

/// A request handler is ready for the body: a client that asked to be told may send it.
struct AcceptBody: Sendable {}

/// Something to tell while the body of a request is still coming.
struct TellInterim: Sendable {
    let head: HTTPResponse
}

/// Sends answers before the answer. `Expect: 100-continue` has one when the handler of the request asks
/// for the body, and not before, so that a request which is refused by its head alone never sends one.
final class InterimHandler: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias OutboundIn = HTTPResponsePart
    typealias OutboundOut = HTTPResponsePart

    private var isExpected = false
    /// A request has come that is not answered yet.
    private var isOpen = false

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let request):
            isOpen = true
            isExpected = request.headerFields[.expect]?.lowercased() == "100-continue"
        case .body:
            isExpected = false
        case .end:
            // The body is empty. Without a 100, botocore misreads the connection's next response.
            if isExpected { tell(HTTPResponse(status: .continue), context) }
            isExpected = false
        }
        context.fireChannelRead(data)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        var data = data
        if isExpected, case .head(var response) = unwrapOutboundIn(data) {
            // The client withholds the body, so its next request would be read as that body.
            response.headerFields[.connection] = "close"
            data = wrapOutboundOut(.head(response))
        }
        isExpected = false
        isOpen = false
        context.write(data, promise: promise)
    }

    func triggerUserOutboundEvent(
        context: ChannelHandlerContext, event: Any, promise: EventLoopPromise<Void>?
    ) {
        switch event {
        case is AcceptBody:
            if isExpected { tell(HTTPResponse(status: .continue), context) }
            isExpected = false
        case let interim as TellInterim:
            if isOpen { tell(interim.head, context) }
        default: return context.triggerUserOutboundEvent(event, promise: promise)
        }
        promise?.succeed()
    }

    private func tell(_ head: HTTPResponse, _ context: ChannelHandlerContext) {
        context.writeAndFlush(wrapOutboundOut(.head(head)), promise: nil)
    }
}

/// Asks whether the body of the request under way has come to its end. Whoever reads a body sees a
/// connection that broke end just as well.
struct AskForEnd: Sendable {
    /// Its trailers, or `nil` if it has not.
    let answer: EventLoopPromise<HTTPFields?>
}

/// The request handler will not read the rest of the body, although its response is incomplete.
struct DiscardBody: Sendable {}

/// Bounds what a client may go on sending after its request has been answered.
///
/// A client that sends a long body and only then reads needs some patience, or the reset of the
/// connection takes the answer with it. One that never stops is cut off.
final class UnreadBodyHandler: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias OutboundIn = HTTPResponsePart

    private static let byteCountLimit = 256 << 20
    private static let patience = TimeAmount.seconds(30)

    private var isRequestOpen = false
    private var trailers = HTTPFields()
    private var unreadByteCount: Int?
    private var deadline: Scheduled<Void>?

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head:
            isRequestOpen = true
        case .body(let bytes):
            if let count = unreadByteCount {
                unreadByteCount = count + bytes.readableBytes
                if count + bytes.readableBytes > Self.byteCountLimit { context.close(promise: nil) }
                return  // nobody reads it any more
            }
        case .end(let fields):
            isRequestOpen = false
            trailers = fields ?? [:]
            forget()
        }
        context.fireChannelRead(data)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        if case .end = unwrapOutboundIn(data) { startDiscarding(context) }
        context.write(data, promise: promise)
        // Whoever read the body may have stopped reading for want of room.
        if unreadByteCount != nil { context.read() }
    }

    func triggerUserOutboundEvent(
        context: ChannelHandlerContext, event: Any, promise: EventLoopPromise<Void>?
    ) {
        switch event {
        case let question as AskForEnd:
            question.answer.succeed(isRequestOpen ? nil : trailers)
        case is DiscardBody:
            startDiscarding(context)
            if unreadByteCount != nil { context.read() }
        default: return context.triggerUserOutboundEvent(event, promise: promise)
        }
        promise?.succeed()
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        context.fireChannelReadComplete()
        if unreadByteCount != nil { context.read() }
    }

    func channelInactive(context: ChannelHandlerContext) {
        forget()
        context.fireChannelInactive()
    }

    private func startDiscarding(_ context: ChannelHandlerContext) {
        guard isRequestOpen, unreadByteCount == nil else { return }
        unreadByteCount = 0
        let channel = context.channel
        deadline = context.eventLoop.scheduleTask(in: Self.patience) { channel.close(promise: nil) }
    }

    private func forget() {
        unreadByteCount = nil
        deadline?.cancel()
        deadline = nil
    }
}

/// Closes a connection whose client takes nothing of what is written for a while: an answer that is
/// not read would hold what it reads from for ever.
///
/// A client that does take it gets all of it: whoever closes before that waits. The server does when it stops, and
/// `SilentClientHandler`, as soon as the last part is handed over.
final class StalledReaderHandler: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias OutboundIn = HTTPResponsePart
    typealias OutboundOut = HTTPResponsePart

    private let patience: TimeAmount
    private var unwrittenCount = 0
    private var deadline: Scheduled<Void>?
    /// Told when the connection closes that somebody has asked to close.
    private var closing: EventLoopPromise<Void>?
    /// Whether only its way out is to be closed.
    private var mode = CloseMode.all

    init(patience: TimeAmount) {
        self.patience = patience
    }

    /// A client that is still sending its body is not stalled: it may read only afterwards.
    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if unwrittenCount > 0, closing == nil, case .body = unwrapInboundIn(data) {
            restart(context)
        }
        context.fireChannelRead(data)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        unwrittenCount += 1
        if unwrittenCount == 1 { restart(context) }
        let promise = promise ?? context.eventLoop.makePromise()
        promise.futureResult.assumeIsolated().whenComplete { _ in
            self.unwrittenCount -= 1
            self.restart(context)
        }
        context.write(data, promise: promise)
    }

    func close(
        context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?
    ) {
        guard mode != .input, unwrittenCount > 0 else {
            return context.close(mode: mode, promise: promise)
        }
        if closing == nil || mode == .all { self.mode = mode }
        let closing = closing ?? context.eventLoop.makePromise()
        self.closing = closing
        closing.futureResult.cascade(to: promise)
    }

    /// Something was taken, or there is something to take.
    private func restart(_ context: ChannelHandlerContext) {
        deadline?.cancel()
        deadline = nil
        guard unwrittenCount > 0 else {
            if closing != nil { close(context, mode) }
            return
        }
        expire(context, in: patience)
    }

    /// A write completes only when much of the kernel's buffer is free, which takes a slow reader
    /// long. So the kernel is asked when it has last sent new data.
    private func expire(_ context: ChannelHandlerContext, in delay: TimeAmount) {
        deadline = context.eventLoop.assumeIsolated().scheduleTask(in: delay) {
            guard let socket = context.channel as? any SocketOptionProvider else {
                return self.close(context, .all)
            }
            socket.getTCPInfo().assumeIsolated().whenComplete { result in
                // A socket that cannot be examined has failed.
                guard let info = try? result.get(), info.tcpi_retransmits == 0,
                    case let idle = TimeAmount.milliseconds(Int64(info.tcpi_last_data_sent)),
                    idle < self.patience
                else { return self.close(context, .all) }
                self.expire(context, in: self.patience - idle)
            }
        }
    }

    private func close(_ context: ChannelHandlerContext, _ mode: CloseMode) {
        let promise = closing
        closing = nil
        context.close(mode: mode, promise: promise)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        deadline?.cancel()
        deadline = nil
    }
}

/// Answers what is not HTTP with an error in JSON, like every other error, and closes.
///
/// Inside a body the error goes to whoever reads the body, who answers it.
final class MalformedRequestHandler: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias OutboundIn = HTTPResponsePart
    typealias OutboundOut = HTTPResponsePart

    private var isRequestOpen = false

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head: isRequestOpen = true
        case .body: break
        case .end: isRequestOpen = false
        }
        context.fireChannelRead(data)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard error is HTTPParserError, !isRequestOpen else {
            return context.fireErrorCaught(error)
        }
        let message =
            switch error as? HTTPParserError {
            case .headerOverflow?:
                "the request's URL or headers are too long; the limits are 64 KiB for the URL and for "
                    + "each header, 128 KiB in total, and 256 headers"
            case .invalidURL?:
                "the request is not valid HTTP/1.1 (\(error)); percent-encode the spaces and "
                    + "non-ASCII characters in its path and query, as in Gr%C3%B6%C3%9Fe"
            default:
                "the request is not valid HTTP/1.1 (\(error)); check the client and the URL scheme"
            }
        let problem = Problem(.badRequest, message)
        let body = ByteBuffer(bytes: problem.body(dialect: .cluster, instance: nil, requestID: nil))
        let head = HTTPResponse(
            status: problem.status,
            headerFields: [
                .contentType: APIField.json, .connection: "close",
                .contentLength: String(body.readableBytes),
            ])
        context.write(wrapOutboundOut(.head(head)), promise: nil)
        context.write(wrapOutboundOut(.body(body)), promise: nil)
        let channel = context.channel
        context.writeAndFlush(wrapOutboundOut(.end(nil))).whenComplete { _ in
            channel.close(promise: nil)
        }
    }
}
