/// Decides whether a peer with an empty data directory creates a cluster or joins one.
///
/// Only the first listed peer creates it, and only when all others confirm that they are new.
/// Otherwise a first peer that lost its disk during an outage would create a second cluster.
package enum BootstrapPlan: Equatable, Sendable {
    case create
    case join(String)
    case wait(for: [String])

    /// - Parameters:
    ///   - peers: The same addresses in the same order on every peer; not empty.
    ///   - isMember: For each other peer that responded, whether it knows a cluster.
    package init(own: String, peers: [String], isMember: [String: Bool]) {
        if let member = peers.first(where: { isMember[$0] == true }) {
            self = .join(member)
        } else if own != peers[0] {
            self = .join(peers[0])
        } else {
            let unreachable = peers.filter { $0 != own && isMember[$0] == nil }
            self = unreachable.isEmpty ? .create : .wait(for: unreachable)
        }
    }
}
