import Multiformats
import Pinset

/// The deletions that a recovered state would perform at its first start.
///
/// The lost state may have extended a deadline, added a tag or changed a retention rule.
package struct SuspendedDeletions {
    /// The claims whose expiry had elapsed and was discarded, and the roots of such pins without one.
    package let claims: Set<ClaimID>
    package let roots: Set<CID>
    /// The datasets whose retention was turned off, with the rules that they had.
    package let retention: [Dataset]

    /// Cancels the deletions.
    init(in state: inout PinsetState, at time: LogTime) {
        state.renewUndoWindows(elapsedAt: time)
        (claims, roots) = state.discardExpiries(elapsedAt: time)
        retention = state.suspendRetention()
    }
}
