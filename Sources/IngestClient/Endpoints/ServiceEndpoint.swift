import AsyncHTTPClient
import IngestAPI
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization

/// The connections to one address of a service.
final class ServiceEndpoint: Sendable {
    enum Readiness {
        case ready
        /// It responds, and may still serve reads.
        case notReady
        case unreachable
    }

    private static let probeTimeout = TimeAmount.seconds(3)

    let http: HTTPClient
    let configuration: ServiceConfiguration
    /// Once the service has responded, the address is known to have the right scheme.
    private let hasResponded = Atomic(false)

    init(_ configuration: ServiceConfiguration) throws(ClientError) {
        self.configuration = configuration
        var settings = HTTPClient.Configuration(
            tlsConfiguration: try configuration.tlsConfiguration(),
            redirectConfiguration: .disallow,
            timeout: .init(
                connect: .seconds(10), read: TimeAmount(configuration.idleTimeout),
                write: TimeAmount(configuration.idleTimeout)))
        settings.httpVersion = .http1Only
        if let proxy = configuration.proxy {
            settings.proxy = .server(
                host: proxy.authority.host, port: proxy.port,
                authorization: proxy.user.map {
                    HTTPClient.Authorization.basic(username: $0, password: proxy.password)
                })
        }
        // A service that is not there is told at once; who waits for one says for how long.
        settings.connectionPool.retryConnectionEstablishment = false
        // Uploads at once, and as many again for what is asked beside them.
        settings.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 128
        let patience = min(configuration.idleTimeout.components.seconds, 2_000_000) * 1000
        settings.http1_1ConnectionDebugInitializer = { channel in
            // Answers carry whole datasets: large receives cost a third of small ones.
            channel.setOption(
                .recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 256 << 10)
            ).flatMap {
                // While a body waits for room, no other timer runs: neither for a network that is gone nor for
                // a service that does not read.
                channel.setOption(
                    ChannelOptions.Types.SocketOption(
                        level: .tcp, name: .init(rawValue: TCP_USER_TIMEOUT)),
                    value: .init(patience))
            }
        }
        http = HTTPClient(eventLoopGroupProvider: .singleton, configuration: settings)
    }

    var address: String { configuration.baseURL }

    /// Sends a request whose URL is a path, and waits for the head of the response.
    ///
    /// - Parameter acceptsFailure: Otherwise any status but success is thrown.
    func execute(_ request: HTTPClientRequest, deadline: NIODeadline, acceptsFailure: Bool)
        async throws -> HTTPClientResponse
    {
        var request = request
        request.url = address + request.url
        if let token = configuration.token {
            request.headers.replaceOrAdd(name: "Authorization", value: "Bearer \(token)")
        }
        do {
            let response = try await http.execute(request, deadline: deadline)
            hasResponded.store(true, ordering: .relaxed)
            if acceptsFailure
                || [.ok, .created, .accepted, .noContent, .partialContent].contains(response.status)
            {
                return response
            }
            throw try await refusal(response)
        } catch {
            if !hasResponded.load(ordering: .relaxed), await isPlainRequestToTLSPort(error) {
                throw ClientError.requiresTLS(address: address)
            }
            throw await explaining(translated(error))
        }
    }

    func probe() async -> Readiness {
        do {
            let response = try await http.execute(
                HTTPClientRequest(url: address + "/readyz"), timeout: Self.probeTimeout)
            // Reading the body keeps the connection for the request that follows.
            _ = try await response.body.collect(upTo: 1 << 16)
            return response.status == .ok ? .ready : .notReady
        } catch {
            // A request reports the cause if no other address works.
            return .unreachable
        }
    }
}
