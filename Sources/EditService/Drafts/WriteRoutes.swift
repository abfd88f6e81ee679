import Multiformats
import Pinset
import ShardPlanner

/// Decides which peer stores the small writes of a draft that several peers write to (RFC 0031).
///
/// Only their cost depends on it: the log checks the position of every write.
package struct WriteRoutes: Sendable {
    private struct Target: Sendable {
        var pendingCount = 0
        /// Its last response, or the first request since it had none to answer.
        var progress: ContinuousClock.Instant
        var avoidedUntil: ContinuousClock.Instant?
    }

    /// Without a write for this long, a draft is no longer contended.
    private static let quietTime = Duration.seconds(5)
    /// New writes do not queue behind those that have waited this long for any response.
    private static let stallTime = Duration.seconds(5)
    private static let avoidanceTime = Duration.seconds(30)

    /// The time of the last write to each contended draft.
    private var contended: [DraftID: ContinuousClock.Instant] = [:]
    private var targets: [PeerID: Target] = [:]

    package init() {}

    /// Notes that a write through another peer has overtaken one of this peer.
    package mutating func noteConflict(in draft: DraftID, at now: ContinuousClock.Instant) {
        contended = contended.filter { now - $0.value < Self.quietTime }
        contended[draft] = now
    }

    /// Notes a write. Forwarded writes have no conflicts, so only a pause ends the contention.
    package mutating func isContended(_ draft: DraftID, at now: ContinuousClock.Instant) -> Bool {
        guard let last = contended.removeValue(forKey: draft), now - last < Self.quietTime else {
            return false
        }
        contended[draft] = now
        return true
    }

    /// The same on every peer that knows the same candidates.
    package static func target(for draft: DraftID, among peers: [PeerID]) -> PeerID? {
        let name = draft.name.utf8.reduce(UInt64(0)) { $0 &* 31 &+ UInt64($1) }
        let key = UploadID(high: UInt64(truncatingIfNeeded: draft.dataset.rawValue), low: name)
        let weights = Rendezvous(upload: key, shardNumber: 0)
        return peers.max { weights.weight(of: $0) < weights.weight(of: $1) }
    }

    /// - Returns: Whether the write may be sent. The caller then calls `end`.
    package mutating func begin(sendingTo peer: PeerID, at now: ContinuousClock.Instant) -> Bool {
        var target = targets[peer] ?? Target(progress: now)
        if target.pendingCount == 0 { target.progress = now }
        guard target.avoidedUntil ?? now <= now, now - target.progress < Self.stallTime else {
            return false
        }
        target.pendingCount += 1
        targets[peer] = target
        return true
    }

    package mutating func end(
        sendingTo peer: PeerID, hasFailed: Bool, at now: ContinuousClock.Instant
    ) {
        targets[peer]?.pendingCount -= 1
        targets[peer]?.progress = now
        if hasFailed { targets[peer]?.avoidedUntil = now + Self.avoidanceTime }
    }
}
