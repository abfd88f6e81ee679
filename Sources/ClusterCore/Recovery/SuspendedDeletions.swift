import Multiformats
import Pinset

/// The deletions that a recovered state would perform at its first start.
///
/// The lost state may have extended a deadline, added a tag or changed a retention rule.
package struct SuspendedDeletions {
    /// The roots and claims whose expiry or restore period had elapsed and was discarded.
    package internal(set) var roots: Set<CID>
    package let claims: Set<ClaimID>
    /// The datasets whose retention was turned off, with the rules that they had.
    package let retention: [Dataset]

    /// Cancels the deletions.
    package init(in state: inout PinsetState, at time: LogTime) {
        let all = state.savedPins.flatMap { state.claims(on: $0.record.root) }
        claims = Set(all.filter { $0.deadline.map { $0 <= time } ?? false }.map(\.id))
        roots = Set(state.discardDeadlines(elapsedAt: time))
        retention = state.suspendRetention()
    }
}
