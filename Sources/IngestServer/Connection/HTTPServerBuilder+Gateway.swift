import Hummingbird
import HummingbirdCore
import HummingbirdHTTP2
import HummingbirdTLS
import NIOCore
import NIOSSL

extension HTTPServerBuilder {
    /// The server of the read-only listener. With TLS it also offers HTTP/2, which Kubo requires.
    package static func gateway(
        tls: TLSConfiguration?, idleTimeout: Duration
    ) throws -> HTTPServerBuilder {
        guard var tls else {
            return try .ingest(tls: nil, idleTimeout: idleTimeout, isPeerPort: false)
        }
        tls.applicationProtocols = ["h2", "http/1.1"]
        let timeout = TimeAmount(idleTimeout)
        let http1 = HTTP1Channel.Configuration(additionalChannelHandlers: [
            SilentClientHandler(patience: timeout),
            StalledReaderHandler(patience: timeout), PipelinedRequestsHandler(),
            MalformedRequestHandler(), UnreadBodyHandler(),
        ])
        let http2 = HTTP2Channel.Configuration(
            idleTimeout: idleTimeout, gracefulCloseTimeout: .seconds(30),
            streamConfiguration: .init(additionalChannelHandlers: [
                StalledReaderHandler(patience: timeout), UnreadBodyHandler(),
            ]))
        let negotiating = HTTPServerBuilder { responder in
            SupervisedChannel(responder: responder) { responder in
                NegotiatingChannel(
                    http1: ClosingChannel(
                        http: HTTP1Channel(responder: responder, configuration: http1)),
                    http2: HTTP2Channel(responder: responder, configuration: http2),
                    handshakeTimeout: min(timeout, .seconds(30)))
            }
        }
        return try .tls(negotiating, tlsConfiguration: tls)
    }
}
