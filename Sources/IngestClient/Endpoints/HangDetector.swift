import AsyncHTTPClient
import NIOCore
import Synchronization

/// Ends the connections to a server that hangs, so that their requests can use another address.
///
/// Silence alone proves nothing, because a commit can take minutes. A silent connection is therefore
/// closed only if its server does not respond to a probe either, while another server does.
final class HangDetector: Sendable {
    private enum ProbeResult { case responded, timedOut, failed }

    private struct State {
        weak var http: HTTPClient?
        /// Unstructured, because all silent connections share it.
        var probe: Task<Bool, Never>?
    }

    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        private let detector: HangDetector
        private var isSilent = false

        init(_ detector: HangDetector) { self.detector = detector }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            isSilent = false
            context.fireChannelRead(data)
        }

        func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
            guard event is IdleStateHandler.IdleStateEvent else {
                return context.fireUserInboundEventTriggered(event)
            }
            isSilent = true
            let verdict = context.eventLoop.makeFutureWithTask { [detector] in
                await detector.isServerHung()
            }
            verdict.assumeIsolated().whenSuccess { [self] isHung in
                guard isHung, isSilent, context.channel.isActive else { return }
                context.fireErrorCaught(
                    ClientError.connectionLost(
                        address: detector.address, reason: "the server has stopped responding"))
                context.close(promise: nil)
            }
        }
    }

    private static let silence = TimeAmount.seconds(15)
    /// Shorter than `silence`, so that a probe does not cause another one.
    private static let probeTimeout = TimeAmount.seconds(10)

    private let address: String
    private let alternatives: [String]
    private let state = Mutex(State())

    init(_ configuration: ServiceConfiguration) {
        address = configuration.baseURL
        alternatives = configuration.alternatives
    }

    func sendProbes(with http: HTTPClient) { state.withLock { $0.http = http } }

    func watch(_ channel: any Channel) -> EventLoopFuture<Void> {
        channel.eventLoop.submit {
            try channel.pipeline.syncOperations.addHandlers(
                [IdleStateHandler(allTimeout: Self.silence), Handler(self)], position: .first)
        }
    }

    private func isServerHung() async -> Bool {
        let probe = state.withLock { state in
            let probe = state.probe ?? Task { await self.probeServers() }
            state.probe = probe
            return probe
        }
        return await probe.value
    }

    private func probeServers() async -> Bool {
        defer { state.withLock { $0.probe = nil } }
        // A daemon that is stopping refuses connections while it completes its requests.
        guard await probe(address) == .timedOut else { return false }
        for other in alternatives where await probe(other) == .responded { return true }
        return false
    }

    private func probe(_ address: String) async -> ProbeResult {
        var request = HTTPClientRequest(url: address + "/livez")
        // Otherwise the probes would keep an unused connection open forever.
        request.headers.add(name: "Connection", value: "close")
        do {
            _ = try await state.withLock(\.http)?.execute(request, timeout: Self.probeTimeout)
            return .responded
        } catch {
            let timeouts: [HTTPClientError?] = [
                .deadlineExceeded, .connectTimeout, .tlsHandshakeTimeout,
                .getConnectionFromPoolTimeout,
            ]
            return timeouts.contains(error as? HTTPClientError) ? .timedOut : .failed
        }
    }
}
