import AsyncSupport
import Multiformats
import NIOCore
import NIOHTTP1
import NIOSSL
import NIOTLS
import PeerRuntime

/// Performs one call at a time on a connection to a peer, entirely on its event loop.
final class PeerCallHandler: ChannelDuplexHandler {
    typealias InboundIn = HTTPClientResponsePart
    typealias OutboundIn = Never
    typealias OutboundOut = HTTPClientRequestPart
    typealias Outcome = OneShot<PeerResponse, any Error>

    private struct Exchange {
        let call: PeerCall
        let outcome: Outcome
        /// Called before the outcome is resolved, if the connection can take another call.
        let release: () -> Void
        let deadline: NIODeadline
        var lastProgress = NIODeadline.now()
        var isSent = false
        var response: ResponseAssembler?
        var isReceived = false
        var drainedByteCount = 0
    }

    /// Ciphertext of this size is still in the processor's cache when the kernel copies it.
    private static let writeByteCount = 256 << 10
    /// The writes after which the event loop's other connections get their turn.
    private static let writesPerTurn = 4
    private static let sinkByteCount = 1 << 20
    private static let idleTimeout = TimeAmount.seconds(60)

    /// `nil` accepts any peer of the cluster.
    private let peer: PeerID?
    /// `nil` once the server has proved its identity.
    private var handshakeDeadline: NIODeadline?
    private var context: ChannelHandlerContext?
    private var exchange: Exchange?
    /// Why the connection has ended.
    private var failure: (any Error)?
    private var wasUsed = false
    private var timer: Scheduled<Void>?
    private var isWriting = false
    private var isInWriteLoop = false
    private var isDraining = false
    private var isReadPending = false

    init(expecting peer: PeerID?, handshakeDeadline: NIODeadline) {
        self.peer = peer
        self.handshakeDeadline = handshakeDeadline
    }

    // MARK: Calls

    /// - Parameter deadline: For the response's head.
    func start(
        _ call: PeerCall, deadline: NIODeadline, outcome: Outcome, release: @escaping () -> Void
    ) {
        if let failure { return outcome.resolve(.failure(wasUsed ? PeerCallError.stale : failure)) }
        precondition(exchange == nil, "the pool lends a connection to one call")
        wasUsed = true
        exchange = Exchange(call: call, outcome: outcome, release: release, deadline: deadline)
        setTimer()
        if handshakeDeadline == nil { sendHead() }
    }

    /// Closes the connection, unless that call has already ended.
    func cancel(_ outcome: Outcome) {
        if exchange?.outcome === outcome { abort(CancellationError()) }
    }

    /// Closes the socket without ending the TLS session, which would wait for the peer.
    private func abort(_ error: any Error) {
        // A peer that refuses a request may close the connection before all of its message is read.
        if exchange?.response?.isRefusal == true, let response = exchange?.response?.finish() {
            exchange?.outcome.resolve(.success(response))
        }
        end(with: error)
        // It is missing only after the channel has closed.
        let tls = try? context?.pipeline.syncOperations.context(
            handlerType: NIOSSLClientHandler.self)
        tls?.close(promise: nil)
    }

    private func end(with error: any Error) {
        failure = failure ?? error
        timer.take()?.cancel()
        exchange.take()?.outcome.resolve(.failure(error))
    }

    // MARK: Sending

    private func sendHead() {
        guard let context, let call = exchange?.call else { return }
        context.write(wrapOutboundOut(.head(call.head)), promise: nil)
        sendBody()
    }

    /// Encrypts the next pieces only once the socket has taken the previous ones. NIOSSL then reuses
    /// its ciphertext buffer instead of allocating another.
    private func sendBody() {
        guard !isInWriteLoop, let context else { return }
        isInWriteLoop = true
        defer { isInWriteLoop = false }
        for _ in 0..<Self.writesPerTurn {
            guard !isWriting, exchange?.isSent == false, exchange?.response?.isRefusal != true,
                let batch = takeBatch(context)
            else { return }
            send(batch, context)
        }
        context.eventLoop.assumeIsolated().execute { self.sendBody() }
    }

    private func takeBatch(_ context: ChannelHandlerContext) -> PieceQueue.Batch? {
        guard let body = exchange?.call.body else { return .last }
        let handler = NIOLoopBound(self, eventLoop: context.eventLoop)
        do {
            let batch = try body.take(byteCount: Self.writeByteCount) {
                handler.eventLoop.execute { handler.value.sendBody() }
            }
            // The peer can check the head meanwhile.
            if batch == nil { context.flush() }
            return batch
        } catch {
            // An orderly close lets the peer read all that was sent.
            end(with: OutgoingBodyError(cause: error))
            context.close(promise: nil)
            return nil
        }
    }

    private func send(_ batch: PieceQueue.Batch, _ context: ChannelHandlerContext) {
        var parts = batch.pieces.map { HTTPClientRequestPart.body(.byteBuffer($0)) }
        if batch.isLast { parts.append(.end(nil)) }
        guard let last = parts.popLast() else { preconditionFailure("a batch is never empty") }
        isWriting = true
        exchange?.isSent = batch.isLast
        for part in parts { context.write(wrapOutboundOut(part), promise: nil) }
        context.writeAndFlush(wrapOutboundOut(last)).assumeIsolated().whenComplete { result in
            self.isWriting = false
            if case .failure(let error) = result { return self.abort(error) }
            self.exchange?.lastProgress = .now()
            self.sendBody()
        }
    }

    // MARK: Receiving

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard let limit = exchange?.call.responseByteLimit else {
            return abort(PeerCallError.closed)
        }
        exchange?.lastProgress = .now()
        switch unwrapInboundIn(data) {
        case .head(let head) where head.status.code < 200:
            let offset = head.headers.first(name: ShardTransfer.Continuation.offsetHeader)
            if let offset = offset.flatMap({ Int($0) }) {
                exchange?.call.body?.confirm(upTo: offset)
            }
        case .head(let head):
            let isDrained = exchange?.call.sink != nil && head.status == .ok
            exchange?.response = ResponseAssembler(head, byteLimit: isDrained ? nil : limit)
        case .body(let part):
            do { try exchange?.response?.append(part) } catch { return abort(error) }
        case .end: exchange?.isReceived = true
        }
        deliver(context)
    }

    /// Passes the body to the call's sink, and completes the call once that has all of it.
    private func deliver(_ context: ChannelHandlerContext) {
        guard !isDraining, let byteCount = exchange?.response?.byteCount else { return }
        let isReceived = exchange?.isReceived == true
        if let sink = exchange?.call.sink, exchange?.response?.head.status == .ok,
            byteCount >= (isReceived ? 1 : Self.sinkByteCount)
        {
            drain(to: sink, context)
        } else if isReceived {
            complete()
        }
    }

    private func drain(to sink: @escaping PeerCall.Sink, _ context: ChannelHandlerContext) {
        guard let bytes = exchange?.response?.drain(), let offset = exchange?.drainedByteCount
        else { return }
        exchange?.drainedByteCount += bytes.readableBytes
        isDraining = true
        let stored = context.eventLoop.makeFutureWithTask { try await sink(bytes, offset) }
        stored.assumeIsolated().whenComplete { result in
            self.isDraining = false
            if case .failure(let error) = result {
                return self.abort(OutgoingBodyError(cause: error))
            }
            self.exchange?.lastProgress = .now()
            self.deliver(context)
            if self.isReadPending, self.failure == nil { self.read(context: context) }
        }
    }

    func read(context: ChannelHandlerContext) {
        isReadPending = isDraining
        if !isReadPending { context.read() }
    }

    private func complete() {
        guard var done = exchange.take(), let response = done.response?.finish() else { return }
        if done.isSent, !isWriting, failure == nil, done.response?.head.isKeepAlive == true {
            setTimer()
            done.release()
        } else {
            abort(PeerCallError.closed)
        }
        done.outcome.resolve(.success(response))
    }

    // MARK: Timeouts

    /// When the present wait fails, and how.
    private var expiry: (deadline: NIODeadline, error: PeerCallError) {
        guard let exchange else { return (.now() + Self.idleTimeout, .closed) }
        if let handshakeDeadline, handshakeDeadline < exchange.deadline {
            return (handshakeDeadline, .connectTimeout)
        }
        let deadline = exchange.response == nil ? exchange.deadline : .distantFuture
        guard let timeout = exchange.call.stallTimeout else { return (deadline, .responseTimeout) }
        // The producer of a confirmed body may be waiting for another receiver.
        let isConfirmed = exchange.call.body?.confirmationByteCount != nil
        let isBlocked = isDraining || !exchange.isSent && (isWriting || isConfirmed)
        let stall = (isBlocked ? .now() : exchange.lastProgress) + TimeAmount(timeout)
        return stall < deadline ? (stall, .stalled) : (deadline, .responseTimeout)
    }

    private func setTimer() {
        timer?.cancel()
        timer = context?.eventLoop.assumeIsolated().scheduleTask(deadline: expiry.deadline) {
            let (deadline, error) = self.expiry
            if self.exchange == nil || deadline <= .now() {
                self.abort(error)
            } else {
                self.setTimer()
            }
        }
    }

    // MARK: Connection

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case TLSUserEvent.handshakeCompleted = event else { return }
        do {
            if let peer { try ServerIdentityCheck.expect(peer, on: context.pipeline) }
            handshakeDeadline = nil
            sendHead()
        } catch {
            abort(error)
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        noteFailure(error as? NIOSSLError == .uncleanShutdown ? PeerCallError.closed : error)
    }

    func channelInactive(context: ChannelHandlerContext) { noteFailure(PeerCallError.closed) }

    /// A complete response still goes to its sink.
    private func noteFailure(_ error: any Error) {
        if exchange?.isReceived == true { failure = failure ?? error } else { abort(error) }
    }
}
