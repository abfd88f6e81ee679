import PosixIO
import Synchronization

/// Bounds the connections of one listener, so that idle ones cannot lock other clients out.
final class ConnectionTable: Sendable {
    private let limit: Int
    /// Connections are served concurrently.
    private let connections = Mutex<[ObjectIdentifier: ClientConnection]>([:])

    init(limit: Int = DescriptorBudget.current.connectionCount) {
        self.limit = limit
    }

    /// At the limit, this closes the connection that has been idle longest, which is the new one if
    /// all others have a request in progress.
    func insert(_ connection: ClientConnection) {
        let evicted = connections.withLock { connections -> ClientConnection? in
            connections[ObjectIdentifier(connection)] = connection
            guard connections.count > limit else { return nil }
            var oldest = (connection: connection, since: ContinuousClock.now)
            for other in connections.values {
                if let since = other.idleSince, since < oldest.since { oldest = (other, since) }
            }
            return connections.removeValue(forKey: ObjectIdentifier(oldest.connection))
        }
        evicted?.close()
    }

    func remove(_ connection: ClientConnection) {
        connections.withLock { $0[ObjectIdentifier(connection)] = nil }
    }
}
