import Multiformats
import Pinset

/// A peer that can run an etcd member.
package struct VoterCandidate: Equatable, Sendable {
    package enum Status: Sendable {
        case up
        /// Draining or in maintenance: it keeps a vote, but receives none.
        case restricted
        case down
        /// Down beyond the grace period, so that its vote may move.
        case lost
    }

    package var peer: PeerID
    /// Where its member talks to other members.
    package var peerURL: String
    package var site: VoterSite
    package var status = Status.up
    /// The operator has excluded it from voting.
    package var isDemoted = false
    /// Consecutive times that its learner timed out.
    package var failureCount = 0

    var isUp: Bool { status == .up }
    var isDown: Bool { status == .down || status == .lost }
}

extension VoterCandidate {
    package init(_ peer: PeerRecord, url: String, isLost: Bool) {
        self.init(
            peer: peer.peer, peerURL: url, site: VoterSite(peer))
        if peer.status != .up {
            status = isLost ? .lost : .down
        } else if peer.isDraining || peer.isInMaintenance {
            status = .restricted
        }
        isDemoted = peer.isDemoted
    }
}
