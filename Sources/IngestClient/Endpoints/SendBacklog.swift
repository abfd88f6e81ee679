import Glibc
import NIOCore
import Synchronization

/// The bytes that some connections have accepted, and that their sockets have not.
///
/// The HTTP client takes a body that is in memory all at once, so only this shows how fast it leaves.
final class SendBacklog: Sendable {
    private struct Connection {
        let channel: any Channel
        /// Whether its handshake, which no queue has delayed, was as fast as in a local network.
        let isNear: EventLoopFuture<Bool>
    }

    private static let nearRoundTripMicroseconds: UInt32 = 5000
    /// A receiver that does not read has at most a delayed acknowledgement outstanding.
    private static let queuedPacketCount: UInt32 = 4

    private let connections = Mutex<[ObjectIdentifier: Connection]>([:])

    func watch(_ channel: any Channel) {
        let id = ObjectIdentifier(channel)
        // A peer on this host has no link, and may be a tunnel to a distant server.
        let crossesLink = channel.localAddress?.ipAddress != channel.remoteAddress?.ipAddress
        let isNear = Self.test(channel) {
            crossesLink && $0.tcpi_rtt < Self.nearRoundTripMicroseconds
        }
        connections.withLock { $0[id] = Connection(channel: channel, isNear: isNear) }
        channel.closeFuture.whenComplete { _ in self.connections.withLock { $0[id] = nil } }
    }

    var byteCount: Int {
        get async {
            var total = 0
            for channel in connections.withLock({ $0.values.map(\.channel) }) {
                // Only a closed channel fails, and it sends nothing more.
                total += (try? await channel.getOption(.bufferedWritableBytes).get()) ?? 0
            }
            return total
        }
    }

    /// Whether packets queue on the way to a server that is near. Further connections would then
    /// only share the same link.
    var fillsShortLink: Bool {
        get async {
            for connection in connections.withLock({ Array($0.values) }) {
                let isQueuing = Self.test(connection.channel) {
                    $0.tcpi_unacked >= Self.queuedPacketCount
                }
                // These futures do not fail.
                if case (true, true)? = try? await connection.isNear.and(isQueuing).get() {
                    return true
                }
            }
            return false
        }
    }

    /// `false` for a connection that is closed, or does not use TCP.
    private static func test(
        _ channel: any Channel, _ condition: @escaping @Sendable (tcp_info) -> Bool
    ) -> EventLoopFuture<Bool> {
        guard let socket = channel as? any SocketOptionProvider else {
            return channel.eventLoop.makeSucceededFuture(false)
        }
        return socket.getTCPInfo().map(condition).recover { _ in false }
    }
}
