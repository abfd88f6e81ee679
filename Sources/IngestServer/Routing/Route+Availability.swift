import ClusterCore
import IngestAPI

extension Route {
    /// Rejects a request that the peer cannot serve in its current phase.
    package func checkAvailability(in phase: PeerPhase) throws {
        guard availability != .always else { return }
        switch phase {
        case .ready: return
        case .awaitingQuorum where availability == .withStaleState: return
        case .starting, .awaitingQuorum:
            throw Problem(
                .unavailable,
                "this server has been waiting for etcd quorum since it started and serves only "
                    + "reads; start the stopped voters or use another server, then retry",
                retryAfterSeconds: 5)
        case .removed:
            throw Problem(
                .unavailable,
                "this server was removed from the cluster and is shutting down; use another server")
        }
    }
}
