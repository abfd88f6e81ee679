import AsyncSupport
import Multiformats
import Synchronization

/// The liveness lease that a peer must hold at the moment when a command enters the log.
package struct LeaseCondition: Equatable, Sendable {
    package let peer: PeerID
    /// 0 requires that the peer holds no lease.
    package let lease: UInt64
    /// The leases of the peers that forwarded the command's requests, which must hold too.
    package var forwarders: [LeaseCondition] = []

    package init(peer: PeerID, lease: UInt64) {
        self.peer = peer
        self.lease = lease
    }

    /// The form in which a forwarding peer sends its lease.
    package var text: String { "\(peer) \(lease)" }

    package init?(text: String) {
        let words = text.split(separator: " ")
        guard words.count == 2, let peer = try? PeerID(String(words[0])),
            let lease = UInt64(words[1])
        else { return nil }
        self.init(peer: peer, lease: lease)
    }
}

/// This peer's liveness lease, and when it last learned that it had been marked down (RFC 0042).
///
/// A peer is marked down only while it holds no lease. A new lease is published here only after the
/// log up to its start is applied, so `returnedAt` covers every mark that precedes the lease.
package final class Presence: Sendable {
    private struct State {
        var lease: LeaseCondition?
        var hasBeenUp = false
        var returnedAt: ContinuousClock.Instant?
    }

    /// The liveness monitor writes while requests read.
    private let state = Mutex(State())

    package init() {}

    /// `nil` if this process has never been marked down.
    package var returnedAt: ContinuousClock.Instant? { state.withLock { $0.returnedAt } }

    package func hold(_ lease: LeaseCondition) { state.withLock { $0.lease = lease } }

    /// Call it before the peer marks itself up. The mark that a process finds at its start is about
    /// an earlier process, and does not count.
    package func noteStatus(isDown: Bool, at now: ContinuousClock.Instant = .now) {
        state.withLock { state in
            if isDown, state.hasBeenUp { state.returnedAt = now }
            state.hasBeenUp = true
        }
    }

    func noteEnd(of lease: LeaseCondition) {
        state.withLock { if $0.lease?.lease == lease.lease { $0.lease = nil } }
    }

    /// Waits for a new lease if the last one has ended.
    ///
    /// - Returns: `nil` if there is none by the deadline.
    package func lease(until deadline: ContinuousClock.Instant) async -> LeaseCondition? {
        var backoff = Backoff(first: .milliseconds(10), limit: .milliseconds(200))
        while true {
            if let lease = state.withLock({ $0.lease }) { return lease }
            guard .now < deadline, await backoff.wait() else { return nil }
        }
    }
}
