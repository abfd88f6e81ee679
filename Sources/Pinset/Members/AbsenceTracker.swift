import Multiformats

/// Decides which peers have been down for so long that their files and votes are replaced.
///
/// Absences are timed by the local clock, because the clocks recorded in the state may be wrong.
package struct AbsenceTracker: Sendable {
    private struct Absence: Sendable {
        let status: PeerStatus
        let since: Duration
    }

    private let gracePeriod: Duration
    private var absences: [PeerID: Absence] = [:]
    /// Peers that have been down for the grace period, and are not in maintenance.
    package private(set) var expired: Set<PeerID> = []

    package init(gracePeriod: Duration) {
        self.gracePeriod = gracePeriod
    }

    /// - Parameter now: A reading of a monotonic clock.
    package mutating func observe(_ peers: [PeerRecord], at now: Duration) {
        var current: [PeerID: Absence] = [:]
        expired = []
        for peer in peers where peer.status != .up {
            // A different status means that the peer was up in between.
            let known = absences[peer.peer].flatMap { $0.status == peer.status ? $0 : nil }
            let absence = known ?? Absence(status: peer.status, since: now)
            current[peer.peer] = absence
            if now - absence.since >= gracePeriod, !peer.isInMaintenance {
                expired.insert(peer.peer)
            }
        }
        absences = current
    }
}
