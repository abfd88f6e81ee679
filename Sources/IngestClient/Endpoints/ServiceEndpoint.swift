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

    let configuration: ServiceConfiguration
    let backlog = SendBacklog()
    /// Once the service has responded, the address is known to have the right scheme.
    private let hasResponded = Atomic(false)

    /// The last one is in use, with the CAs of that text. The others may still have requests.
    private let clients: Mutex<(all: [HTTPClient], authorities: String?)>

    init(_ configuration: ServiceConfiguration) throws(ClientError) {
        self.configuration = configuration
        clients = Mutex(([try Self.makeClient(configuration, backlog)], configuration.caFile?.text))
    }

    var http: HTTPClient { clients.withLock { $0.all[$0.all.count - 1] } }

    /// Closes all connections.
    func shutDown() async {
        // Only connections still in use make this fail, and those end with the process.
        for client in clients.withLock({ $0.all }) { try? await client.shutdown() }
    }

    /// Follows a rotation of the CA, during which the operator replaces the client's file.
    ///
    /// - Returns: Whether `error` is an untrusted certificate, and `used` no longer has the current CAs.
    private func reloadAuthorities(after error: any Error, of used: HTTPClient) -> Bool {
        guard case ClientError.insecure = translated(error), let text = configuration.reloadCAFile()
        else {
            return false
        }
        var reloaded = configuration
        reloaded.caFile?.text = text
        return clients.withLock { clients in
            // The file may be in the middle of its replacement. The original error then stands.
            if text != clients.authorities, let client = try? Self.makeClient(reloaded, backlog) {
                clients = (clients.all + [client], text)
            }
            return clients.all.last !== used
        }
    }

    private static func makeClient(_ configuration: ServiceConfiguration, _ backlog: SendBacklog)
        throws(ClientError) -> HTTPClient
    {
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
        let hangs =
            configuration.alternatives.isEmpty ? nil : HangDetector(configuration)
        settings.http1_1ConnectionDebugInitializer = { channel in
            backlog.watch(channel)
            // Answers carry whole datasets: large receives cost a third of small ones.
            return channel.setOption(
                .recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 256 << 10)
            ).flatMap {
                // While a body waits for room, no other timer runs: neither for a network that is gone nor for
                // a service that does not read.
                channel.setOption(
                    ChannelOptions.Types.SocketOption(
                        level: .tcp, name: .init(rawValue: TCP_USER_TIMEOUT)),
                    value: .init(patience))
            }.flatMap {
                hangs?.watch(channel) ?? channel.eventLoop.makeSucceededVoidFuture()
            }
        }
        let http = HTTPClient(eventLoopGroupProvider: .singleton, configuration: settings)
        hangs?.sendProbes(with: http)
        return http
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
        let http = http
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
            if reloadAuthorities(after: error, of: http) {
                throw ClientError.unreachable(address: address, reason: "it has a new CA")
            }
            throw await explaining(translated(error))
        }
    }

    func probe() async -> Readiness {
        let http = http
        do {
            let response = try await http.execute(
                HTTPClientRequest(url: address + "/readyz"), timeout: Self.probeTimeout)
            // Reading the body keeps the connection for the request that follows.
            _ = try await response.body.collect(upTo: 1 << 16)
            return response.status == .ok ? .ready : .notReady
        } catch {
            if reloadAuthorities(after: error, of: http) { return await probe() }
            // A request reports the cause if no other address works.
            return .unreachable
        }
    }
}
