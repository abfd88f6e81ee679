import Multiformats
import Pinset

extension PinsetState {
    /// Refuses an add whose expiry has passed, or would have no effect because an add never shortens
    /// the lifetime of the claim that it repeats.
    package func checkExpiry(
        adding cid: CID, with options: UploadOptions, at now: LogTime
    ) throws(CommitError) {
        guard let end = options.pinned(at: now).expireAt else { return }
        guard end > now else { throw .expiryPassed }
        let repeated = repeatedClaim(on: cid, by: options)?.options
        if let repeated, repeated.expireAt.map({ $0 > end }) ?? true {
            throw .pinnedLonger(cid, until: repeated.expireAt)
        }
    }
}
