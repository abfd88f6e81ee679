import AsyncHTTPClient
import IngestAPI
import NIOCore
import NIOHTTP1
import NIOSSL

extension ServiceEndpoint {
    func refusal(_ response: HTTPClientResponse) async throws -> ClientError {
        var bytes: [UInt8] = []
        do {
            bytes = Array(try await response.body.collect(upTo: 1 << 20).readableBytesView)
        } catch  where response.status.code == 413 {
            // A proxy may reset the connection right after the status, which is all that matters.
        }
        // A body in another format comes from a proxy or another server.
        if let document = try? JSONBody.decode(ErrorDocument.self, from: bytes) {
            return .refused(document)
        }
        let status = response.status
        if status.code == 413 { return .bodyTooLarge(address: address) }
        if Self.passingStatuses.contains(status) {
            return .connectionLost(address: address, reason: "a proxy returned \(status)")
        }
        // nginx and Go servers respond to plain HTTP on a TLS port with 400.
        if status.code == 400, !configuration.usesTLS, await acceptsTLS() {
            return .requiresTLS(address: address)
        }
        let redirect = response.headers.first(name: "Location").map { " to \($0)" } ?? ""
        return .notUnderstood(address: address, what: "HTTP status \(status)\(redirect)")
    }

    /// A TLS port closes a plain connection without a response, which looks like a network failure.
    /// Two probes without credentials tell the cases apart.
    func isPlainRequestToTLSPort(_ error: any Error) async -> Bool {
        let isClosed = error as? HTTPClientError == .remoteConnectionClosed
        guard !configuration.usesTLS,
            isClosed || error is IOError || error is ChannelError || error is HTTPParserError,
            await probeFailure(address) != nil
        else { return false }
        return await acceptsTLS()
    }

    private func acceptsTLS() async -> Bool {
        guard let error = await probeFailure("https\(address.dropFirst(4))") else { return true }
        return error is NIOSSLExtraError || "\(error)".contains("CERTIFICATE_VERIFY_FAILED")
    }

    private func probeFailure(_ baseURL: String) async -> (any Error)? {
        do {
            _ = try await http.execute(
                HTTPClientRequest(url: baseURL + "/livez"), timeout: .seconds(5))
            return nil
        } catch {
            return error
        }
    }

    /// The address, and the forward proxy that may be the cause of a connection failure.
    private var route: String {
        guard let proxy = configuration.proxy else { return address }
        return "\(address) through HTTPS_PROXY \(proxy.authority.host):\(proxy.port)"
    }

    /// What a proxy says for itself, and what may be otherwise in a moment.
    private static let passingStatuses: [HTTPResponseStatus] = [
        .requestTimeout, .custom(code: 425, reasonPhrase: ""), .tooManyRequests,
        .internalServerError, .badGateway, .serviceUnavailable, .gatewayTimeout,
    ]

    /// The reason of a `connectionLost` that is no timeout.
    static let closed = "closed by the server"
    /// The reason of a `connectionLost` before which no request was sent.
    static let cutHandshake = "closed by the server during the TLS handshake"

    private static func shortReason(_ error: NIOSSLError) -> String {
        let text = "\(error)"
        return text.contains("CERTIFICATE_VERIFY_FAILED")
            ? "the server certificate is not trusted" : text
    }

    /// What the transport throws, in our words; other errors as they are.
    func translated(_ error: any Error) -> any Error {
        switch error {
        case is ClientError, is CancellationError:
            return error
        case let error as HTTPClientError:
            switch error {
            case .cancelled: return CancellationError()
            case .proxyAuthenticationRequired:
                return ClientError.proxyAuthentication(address: route)
            case .invalidProxyResponse:
                return ClientError.unreachable(
                    address: route, reason: "the proxy did not open a tunnel")
            case .connectTimeout, .httpProxyHandshakeTimeout:
                return ClientError.unreachable(address: route, reason: "timed out after 10 s")
            case .readTimeout, .writeTimeout:
                let seconds = configuration.idleTimeout.components.seconds
                return ClientError.connectionLost(
                    address: address, reason: "no data was transferred for \(seconds) s")
            case .remoteConnectionClosed, .bodyLengthMismatch:
                return ClientError.connectionLost(
                    address: address, reason: Self.closed)
            default:
                return ClientError.connectionLost(
                    address: address, reason: error.shortDescription)
            }
        case NIOSSLError.uncleanShutdown:
            return ClientError.connectionLost(address: address, reason: Self.closed)
        case NIOSSLError.handshakeFailed(.sslError([.eofDuringHandshake])):
            return ClientError.connectionLost(address: address, reason: Self.cutHandshake)
        case let error as NIOSSLError where "\(error)".contains("WRONG_VERSION_NUMBER"):
            return ClientError.badAddress(address, reason: "this port does not use TLS")
        case let error as HTTPParserError where error != .invalidEOFState:
            return ClientError.notUnderstood(address: address, what: "invalid HTTP (\(error))")
        case let error as NIOSSLExtraError where error == .failedToValidateHostname:
            return ClientError.badServerCertificate(
                address: address, reason: "does not match the host name",
                remedy:
                    "use a name that it lists, or add this one on the server with ingestd tls renew"
            )
        case _ where configuration.caFile == nil && "\(error)".contains("unknownError([])"):
            // The TLS library's error arrives within that of the connection attempts.
            return ClientError.insecure(
                address: address, reason: "this system has no CA certificates")
        case let error as NIOSSLError:
            return ClientError.insecure(address: address, reason: Self.shortReason(error))
        default:
            let text = "\(error)"
            let isRefused = text.lowercased().contains("connection refused")
            if isRefused || String(describing: type(of: error)).contains("Connection") {
                return ClientError.unreachable(
                    address: route, reason: isRefused ? "connection refused" : text)
            }
            return ClientError.connectionLost(address: address, reason: text)
        }
    }
}
