import Hummingbird
import HummingbirdCore
import HummingbirdTLS
import NIOCore
import NIOSSL

extension HTTPServerBuilder {
    /// The HTTP/1.1 server of the API port or the peer port.
    package static func ingest(
        tls: TLSConfiguration?, idleTimeout: Duration, isPeerPort: Bool
    ) throws -> HTTPServerBuilder {
        let timeout = TimeAmount.seconds(idleTimeout.components.seconds)
        let handlers: @Sendable () -> [any RemovableChannelHandler] = {
            var handlers: [any RemovableChannelHandler] = [
                ReceiveTuningHandler(), SilentClientHandler(patience: timeout),
                StalledReaderHandler(patience: timeout), PipelinedRequestsHandler(),
                MalformedRequestHandler(), InterimHandler(), UnreadBodyHandler(),
            ]
            if isPeerPort {
                handlers.append(SilenceHandler())
                handlers.append(ReadGateHandler())
            } else {
                if tls != nil { handlers.append(PlaintextCopyHandler()) }
                handlers.append(BodyGateHandler())
            }
            return handlers
        }
        let http = HTTPServerBuilder { responder in
            SupervisedChannel(responder: responder) { responder in
                ClosingChannel(
                    http: HTTP1Channel(
                        responder: responder,
                        configuration: .init(additionalChannelHandlers: handlers())))
            }
        }
        guard let tls else { return http }
        return try .tls(http, tlsConfiguration: tls)
    }
}
