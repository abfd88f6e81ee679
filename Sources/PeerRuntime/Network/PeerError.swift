import Multiformats

/// Why another peer did not do what it was asked for.
package enum PeerError: Error, CustomStringConvertible {
    case noAddress(PeerID)
    case unreachable(PeerID, cause: String)
    case refused(PeerID, status: Int, message: String)
    /// The peer reports that the requested data is corrupt on its disk.
    case corrupt(PeerID, message: String)
    case badReceipt(PeerID, String)
    /// The peer to join through.
    case notJoined(String, cause: String)

    /// Whether the peer itself is why, and not what it was sent.
    package var isOfPeer: Bool {
        switch self {
        case .noAddress, .unreachable, .corrupt: true
        case .refused(_, let status, _): status >= 500
        case .badReceipt, .notJoined: false
        }
    }

    /// Whether the peer may only have been started again.
    package var isPassing: Bool {
        switch self {
        case .unreachable, .refused(_, status: 503, _): true
        default: false
        }
    }

    package var description: String {
        switch self {
        case .noAddress(let peer):
            "server \(peer) advertises no address; set its cluster.advertise and restart it"
        case .unreachable(let peer, let cause): "server \(peer) is unreachable: \(cause)"
        case .refused(let peer, let status, let message):
            "server \(peer) rejected the request (\(status)): \(message)"
        case .corrupt(let peer, let message): "server \(peer) has corrupt data: \(message)"
        case .notJoined(let address, let cause):
            """
            cannot get cluster information from \(address): \(cause); check that a server runs \
            there, that this is its peer port, and that the secret is the one that the cluster uses now
            """
        case .badReceipt(let peer, let reason): "invalid receipt from server \(peer): \(reason)"
        }
    }
}
