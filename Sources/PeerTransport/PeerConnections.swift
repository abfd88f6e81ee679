import Multiformats
import NIOCore
import Synchronization

/// The open connections to each peer, so that their requests can be ended from outside.
final class PeerConnections: Sendable {
    private struct MarkedDown: Error, CustomStringConvertible {
        var description: String { "it is marked down" }
    }

    /// Connections open and close on several event loops.
    private let channels = Mutex<[PeerID: [ObjectIdentifier: any Channel]]>([:])

    func insert(_ channel: any Channel, to peer: PeerID) {
        let key = ObjectIdentifier(channel)
        channels.withLock { $0[peer, default: [:]][key] = channel }
        channel.closeFuture.whenComplete { _ in
            self.channels.withLock { $0[peer]?[key] = nil }
        }
    }

    /// The HTTP client then fails each request and closes its connection. Closing alone would first
    /// wait for the peer to end the TLS session.
    func fail(_ peer: PeerID) {
        for channel in channels.withLock({ $0[peer] ?? [:] }).values {
            channel.pipeline.fireErrorCaught(MarkedDown())
        }
    }
}
