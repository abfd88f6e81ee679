import Pinset
import PosixIO
import Synchronization

/// The connections on which each token has a request in progress, on all of this peer's listeners.
final class TokenRequests: Sendable {
    private let limit: Int
    /// By the token's digest. Requests begin and end concurrently.
    private let connections = Mutex<[[UInt8]: [ObjectIdentifier: ClientConnection]]>([:])

    /// - Parameter limit: Concurrent requests of one token without the admin scope.
    init(limit: Int = DescriptorBudget.current.connectionCount / 2) {
        self.limit = limit
    }

    var digests: [[UInt8]] { connections.withLock { Array($0.keys) } }

    /// Counts the connection's current request until its response has been written.
    func admit(_ token: TokenRecord, on connection: ClientConnection) throws {
        let (digest, key) = (token.digest, ObjectIdentifier(connection))
        let isAdmitted = connections.withLock { connections in
            guard token.isAdmin || connections[digest]?.count ?? 0 < limit else { return false }
            connections[digest, default: [:]][key] = connection
            return true
        }
        guard isAdmitted else {
            throw Problem(
                .tooManyRequests,
                "this token has \(limit) requests in progress, which is the limit; retry later",
                retryAfterSeconds: 1)
        }
        connection.whenIdle { self.remove(key, of: digest) }
    }

    func closeConnections(of digest: [UInt8]) {
        for connection in connections.withLock({ $0[digest] ?? [:] }).values { connection.close() }
    }

    private func remove(_ key: ObjectIdentifier, of digest: [UInt8]) {
        connections.withLock { connections in
            connections[digest]?[key] = nil
            if connections[digest]?.isEmpty == true { connections[digest] = nil }
        }
    }
}
