import Multiformats
import Pinset

/// Describes roots as a request means them: by the version that it names, or as its token sees them.
extension PinsetState {
    /// The newest live claim on a root that a token may see, with this name and owner if given.
    func displayedClaim(
        on cid: CID, named name: String? = nil, owner: String? = nil, seenBy token: TokenRecord?
    ) -> Claim? {
        let owners = owner.map(ownerIDs)
        return Claim.displayed(
            among: claims(on: cid).filter {
                $0.isLive && token?.maySee($0.options) != false
                    && (name == nil || $0.options.name == name)
                    && owners?.contains($0.owner ?? Self.noOwner) != false
            })
    }

    /// A version is judged by its own policy, and a bare CID by the effective one. A bare CID has the
    /// layout that the token's owner uses.
    func root(_ cid: CID, as id: ClaimID?, seenBy token: TokenRecord?) -> RootRecord? {
        guard let named = liveClaim(id, on: cid, seenBy: token) else {
            var shown = root(cid, seenBy: token)
            if let own = token.flatMap({ separateLayout(of: cid, usedBy: $0) }) {
                shown?.layout = own
            }
            return shown
        }
        return record(of: named, withOwnPolicy: true)
    }

    /// Like `root(_:as:seenBy:)`, but an unrestricted token also finds shards and the roots of other
    /// owners. A route that does not require the read scope must redact those.
    package func pin(for cid: CID, as id: ClaimID?, seenBy token: TokenRecord?) -> PinRecord? {
        if let record = root(cid, as: id, seenBy: token) { return pin(of: record) }
        return token?.isRestricted == true ? nil : pins(for: cid).first
    }

    /// `nil` if the claim has been removed or transferred since a name was resolved to it.
    func liveClaim(_ id: ClaimID?, on cid: CID, seenBy token: TokenRecord?) -> Claim? {
        guard let claim = id.flatMap(claim), claim.isLive, claim.root == cid else { return nil }
        return token?.maySee(claim.options) == false ? nil : claim
    }

    /// The CID under which a root is stored. Its other CID version counts only if this one is
    /// neither pinned nor restorable.
    func storedCID(_ cid: CID) -> CID { storedRoot(cid)?.root ?? root(cid)?.root ?? cid }
}
