import AsyncHTTPClient
import Foundation
import NIOCore
import NIOPosix
import Synchronization

/// The connections of an `EtcdClient`. With a resolver, they go to the address of a member that has
/// responded last, and its name is resolved again only after a failure.
package final class EtcdRoutes: Sendable {
    /// Returns the IP addresses of a host, at least one.
    package typealias Resolver =
        @Sendable (_ host: String, _ timeout: Duration) async throws -> [String]

    /// The HTTP client accepts no resolver, so each address has clients with a fixed mapping.
    private final class Route: Sendable {
        private let calling: HTTPClient
        /// Without a read timeout.
        private let watching: HTTPClient

        init(_ settings: HTTPClient.Configuration) {
            var settings = settings
            calling = HTTPClient(eventLoopGroupProvider: .singleton, configuration: settings)
            settings.timeout.read = nil
            watching = HTTPClient(eventLoopGroupProvider: .singleton, configuration: settings)
        }

        deinit {
            // Only calls in progress could make this fail, and they keep the route alive.
            for http in [calling, watching] { http.shutdown { _ in } }
        }

        func execute(_ request: HTTPClientRequest, timeout: Duration?) async throws
            -> HTTPClientResponse
        {
            guard let timeout else {
                return try await watching.execute(request, deadline: .distantFuture)
            }
            return try await calling.execute(request, timeout: TimeAmount(timeout))
        }
    }

    private struct Host {
        /// By address. Those of previous addresses stay, because responses may still be streaming.
        var routes: [String: Route] = [:]
        var working: String?
        var lastFailed: String?
    }

    private static let watchLookupTimeout = Duration.seconds(5)

    private let settings: HTTPClient.Configuration
    private let resolver: Resolver?
    /// For IP addresses, and for all hosts if there is no resolver.
    private let direct: Route
    /// By name; shared by concurrent calls.
    private let hosts = Mutex<[String: Host]>([:])

    init(settings: HTTPClient.Configuration, resolver: Resolver?) {
        self.settings = settings
        self.resolver = resolver
        direct = Route(settings)
    }

    /// - Parameter timeout: `nil` for a watch.
    /// - Throws: `EtcdError`, unless the task is cancelled.
    func execute(_ request: HTTPClientRequest, timeout: Duration?) async throws
        -> HTTPClientResponse
    {
        do {
            guard let resolver, let host = Self.hostName(in: request.url) else {
                return try await direct.execute(request, timeout: timeout)
            }
            let addresses = try await addresses(of: host, from: resolver, timeout: timeout)
            return try await execute(request, at: addresses, of: host, timeout: timeout)
        } catch {
            if Task.isCancelled { throw CancellationError() }
            if error is EtcdError { throw error }
            let cause = EtcdError.cause(of: error)
            throw Self.neverConnected(error)
                ? EtcdError.unreachable(cause: cause) : EtcdError.noAnswer(cause: cause)
        }
    }

    private func addresses(of host: String, from resolver: Resolver, timeout: Duration?)
        async throws -> [String]
    {
        let known = hosts.withLock { $0[host, default: Host()] }
        if let working = known.working { return [working] }
        do {
            let all = try await resolver(host, timeout ?? Self.watchLookupTimeout)
            // An address that drops packets uses up a whole call, so the next call starts behind it.
            let start = all.firstIndex { $0 == known.lastFailed }.map { $0 + 1 } ?? 0
            return Array(all[start...] + all[..<start])
        } catch {
            throw EtcdError.unreachable(cause: "\(error)")
        }
    }

    private func execute(
        _ request: HTTPClientRequest, at addresses: [String], of host: String, timeout: Duration?
    ) async throws -> HTTPClientResponse {
        var failure: any Error = EtcdError.unreachable(cause: "\(host) has no address")
        for address in addresses {
            do {
                let response = try await route(to: address, of: host)
                    .execute(request, timeout: timeout)
                hosts.withLock { $0[host]?.working = address }
                return response
            } catch {
                if Task.isCancelled { throw error }
                hosts.withLock {
                    $0[host]?.working = nil
                    $0[host]?.lastFailed = address
                }
                guard Self.isRefusal(error) else { throw error }
                failure = error
            }
        }
        throw failure
    }

    private func route(to address: String, of host: String) -> Route {
        hosts.withLock { hosts in
            if let route = hosts[host]?.routes[address] { return route }
            var settings = settings
            settings.dnsOverride[host] = address
            let route = Route(settings)
            hosts[host, default: Host()].routes[address] = route
            return route
        }
    }

    /// `nil` for a URL with an IP address.
    package static func hostName(in url: String) -> String? {
        guard let host = URL(string: url)?.host else { return nil }
        // What does not parse is a name.
        return (try? SocketAddress(ipAddress: host, port: 0)) == nil ? host : nil
    }

    /// Whether an error says that no byte of the request can have been sent.
    private static func neverConnected(_ error: any Error) -> Bool {
        if isRefusal(error) { return true }
        guard let error = error as? HTTPClientError else { return false }
        return error == .connectTimeout || error == .getConnectionFromPoolTimeout
    }

    /// Whether a connection has failed without a timeout.
    private static func isRefusal(_ error: any Error) -> Bool {
        if error is NIOConnectionError { return true }
        guard let code = (error as? IOError)?.errnoCode else { return false }
        return [ECONNREFUSED, EHOSTUNREACH, ENETUNREACH, EADDRNOTAVAIL, EAFNOSUPPORT].contains(code)
    }
}
