import Multiformats
import Pinset

extension PinsetState {
    /// Refuses an add whose expiry has passed, or would have no effect because an add never shortens
    /// the lifetime of the claim that it repeats. Before cluster version 3 that is the root's pin.
    package func checkExpiry(
        adding cid: CID, with options: UploadOptions, at now: LogTime
    ) throws(CommitError) {
        guard let end = options.pinned(at: now).expireAt else { return }
        guard end > now else { throw .expiryPassed }
        let repeated = hasClaims ? repeatedClaim(on: cid, by: options)?.options : root(cid)?.options
        if let repeated, repeated.expireAt.map({ $0 > end }) ?? true {
            throw .pinnedLonger(cid, until: repeated.expireAt)
        }
    }
}
