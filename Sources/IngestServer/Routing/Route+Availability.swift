import ClusterCore
import HTTPTypes
import IngestAPI

extension Route {
    /// Rejects a request that the peer cannot serve in its current phase.
    func checkAvailability(_ method: HTTPRequest.Method, in phase: PeerPhase) throws {
        guard needsMembership else { return }
        switch phase {
        case .ready: return
        case .awaitingQuorum where isServedFromStaleState(method): return
        case .starting, .awaitingQuorum:
            throw Problem(
                .unavailable,
                "this peer has been waiting for etcd quorum since it started and serves only "
                    + "reads; start the stopped voters or use another peer, then retry",
                retryAfterSeconds: 5)
        case .removed:
            throw Problem(
                .unavailable,
                "this peer was removed from the cluster and is shutting down; use another peer")
        }
    }

    private func isServedFromStaleState(_ method: HTTPRequest.Method) -> Bool {
        switch self {
        // An offset query reopens its upload, and a receipt vouches for files not yet checked.
        case .ready, .uploadOffset, .receipt: false
        default: method == .get || method == .head || method == .options
        }
    }
}
