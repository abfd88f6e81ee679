import Multiformats
import Pinset

/// A pin as the APIs with one pin per CID mean it: an owner's claims on a root under one name.
/// Before cluster version 3 it is the root's only pin.
package struct PinReference: Hashable, Sendable {
    package struct Holder: Hashable, Sendable, Codable {
        package let name: String
        package let owner: String?
    }

    package let root: CID
    /// `nil` in a fetch job of release 0.2.0, which recorded only the root.
    package let holder: Holder?

    package init(root: CID, holder: Holder?) {
        self.root = root
        self.holder = holder
    }

    package init(root: CID, name: String, owner: String?) {
        self.init(root: root, holder: Holder(name: name, owner: owner))
    }

    package init(_ pin: RootRecord) {
        self.init(root: pin.root, name: pin.options.name, owner: pin.owner)
    }
}

extension PinsetState {
    /// The live claims that a reference means. Without a holder it is unambiguous only if all claims
    /// on the root have the same name and owner; otherwise it means none.
    package func claims(of pin: PinReference) -> [Claim] {
        let live = liveClaims(on: pin.root)
        guard let holder = pin.holder else {
            let holders = Set(
                live.map { PinReference.Holder(name: $0.options.name, owner: $0.owner) })
            return holders.count == 1 ? live : []
        }
        let owner = holder.owner.map(currentOwner)
        return live.filter { $0.options.name == holder.name && $0.owner == owner }
    }

    /// The live claims of the token's owner that the token may see, newest first.
    package func ownClaims(on cid: CID, of token: TokenRecord?) -> [Claim] {
        liveClaims(on: cid).filter {
            $0.owner == token?.owner && token?.maySee($0.options) != false
        }
    }

    /// A pinned root as the caller's own claim describes it, or else as the caller may see it.
    ///
    /// - Parameter name: Selects among the caller's claims, if one of them has it.
    package func ownPin(_ cid: CID, of token: TokenRecord?, preferring name: String = "")
        -> RootRecord?
    {
        let own = ownClaims(on: cid, of: token)
        return
            (own.first { !name.isEmpty && $0.options.name == name } ?? Claim.displayed(among: own))
            .flatMap { record(of: $0, withOwnPolicy: true) } ?? root(cid, seenBy: token)
    }

    /// Newest first. The root is found by either version of its CID.
    package func liveClaims(on cid: CID) -> [Claim] {
        root(cid).map { claims(on: $0.root).filter(\.isLive) } ?? []
    }
}
