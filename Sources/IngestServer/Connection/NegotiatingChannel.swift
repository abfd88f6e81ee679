import HummingbirdCore
import HummingbirdHTTP2
import Logging
import NIOCore
import NIOTLS
import ServiceLifecycle

/// Serves HTTP/2 or HTTP/1.1, as TLS negotiated.
///
/// Hummingbird's `HTTP2UpgradeChannel` gives both the same handlers and has no handshake timeout.
struct NegotiatingChannel: ServerChildChannel {
    enum Negotiated: Sendable {
        case http1(ClosingChannel.Connection)
        case http2(HTTP2Channel.Value)
    }

    struct Value: ServerChildChannelValue {
        let channel: any Channel
        let negotiated: EventLoopFuture<Negotiated>
    }

    let http1: ClosingChannel
    let http2: HTTP2Channel
    let handshakeTimeout: TimeAmount

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<Value> {
        channel.eventLoop.makeCompletedFuture {
            let handler = NIOTypedApplicationProtocolNegotiationHandler<Negotiated> {
                (result: ALPNResult) -> EventLoopFuture<Negotiated> in
                guard result == .negotiated("h2") else {
                    return http1.setup(channel: channel, logger: logger).map { .http1($0) }
                }
                return http2.setup(channel: channel, logger: logger).map { .http2($0) }
            }
            try channel.pipeline.syncOperations.addHandler(handler)
            let timeout = channel.eventLoop.scheduleTask(in: handshakeTimeout) {
                channel.close(promise: nil)
            }
            handler.protocolNegotiationResult.whenComplete { _ in timeout.cancel() }
            return Value(channel: channel, negotiated: handler.protocolNegotiationResult)
        }
    }

    func handle(value: Value, logger: Logger) async {
        do {
            let negotiated = try await withTaskCancellationOrGracefulShutdownHandler {
                try await value.negotiated.get()
            } onCancelOrGracefulShutdown: {
                value.channel.close(promise: nil)
            }
            switch negotiated {
            case .http1(let connection): await http1.handle(value: connection, logger: logger)
            case .http2(let connection): await http2.handle(value: connection, logger: logger)
            }
        } catch {
            logger.debug("TLS handshake failed", metadata: ["error": "\(error)"])
            value.channel.close(promise: nil)
        }
    }
}
