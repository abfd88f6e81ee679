import Glibc
import IngestAPI
import NIOCore
import NIOPosix
import NIOSSL

extension ServiceEndpoint {
    /// Replaces "not trusted" by the cause, if that is the date of the server's certificate.
    ///
    /// The TLS library reports no cause, so this begins a second handshake. It sends no request.
    func explaining(_ error: any Error) async -> any Error {
        guard case ClientError.insecure = error, configuration.proxy == nil,
            // Without the certificate, the original error is all that is known.
            let certificate = try? await loadCertificate()
        else { return error }
        let now = time(nil)
        func date(_ seconds: time_t) -> WallTime { WallTime(seconds: Int64(seconds)) }
        if certificate.notValidAfter < now {
            return ClientError.badServerCertificate(
                address: address, reason: "expired at \(date(certificate.notValidAfter))",
                remedy:
                    "renew it on the server with ingestd tls renew, or check this machine's clock")
        }
        guard certificate.notValidBefore > now else { return error }
        return ClientError.badServerCertificate(
            address: address, reason: "is not valid before \(date(certificate.notValidBefore))",
            remedy: "check the clocks of this machine and of the server")
    }

    private func loadCertificate() async throws -> NIOSSLCertificate {
        let (host, port) = (configuration.authority.host, configuration.authority.port ?? 443)
        let context = try NIOSSLContext(configuration: configuration.tlsConfiguration())
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let presented = loop.makePromise(of: NIOSSLCertificate.self)
        // A promise keeps its first result.
        let timeout = loop.scheduleTask(in: .seconds(3)) { presented.fail(ChannelError.eof) }
        let connection = ClientBootstrap(group: loop).channelInitializer { channel in
            channel.eventLoop.makeCompletedFuture {
                let handler = try NIOSSLClientHandler(
                    context: context,
                    serverHostname: Authority.addressBytes(host) == nil ? host : nil
                ) {
                    (
                        chain: [NIOSSLCertificate],
                        verdict: EventLoopPromise<NIOSSLVerificationResult>
                    ) in
                    if let first = chain.first { presented.succeed(first) }
                    verdict.succeed(.failed)
                }
                try channel.pipeline.syncOperations.addHandler(handler)
            }
        }.connect(host: host, port: port)
        connection.cascadeFailure(to: presented)
        defer {
            timeout.cancel()
            connection.whenSuccess { $0.close(promise: nil) }
        }
        return try await presented.futureResult.get()
    }
}
