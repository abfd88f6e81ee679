import IngestAPI
import IngestServer
import Multiformats
import PeerRuntime
import Pinset
import UploadService

/// What the APIs with one pin per CID remove or replace.
extension PinsetState {
    /// The caller's own pins on a root. An admin that has none removes those of the only owner.
    ///
    /// - Returns: Nothing if the caller sees no pin.
    func pinsToRemove(on cid: CID, within reach: RemovalReach, by token: TokenRecord?) throws
        -> [PinReference]
    {
        guard root(cid, seenBy: token) != nil else { return [] }
        var claims = ownClaims(on: cid, of: token)
        if claims.isEmpty {
            claims = liveClaims(on: cid).filter { token?.maySee($0.options) != false }
        }
        let pins = try claims.compactMap { record(of: $0) }.map { try removable($0, by: token) }
        guard Set(claims.map(\.owner)).count == 1 else { throw Self.severalOwners(of: cid) }
        // These APIs neither list nor delete removed claims, so the caller cannot mean one.
        try reach.check(claims, on: cid, in: self)
        return pins
    }

    /// - Parameter pin: From `ownPin`.
    func pinToReplace(_ pin: RootRecord, by token: TokenRecord?) throws -> PinReference {
        let reference = try removable(pin, by: token)
        guard pin.owner == token?.owner || Set(liveClaims(on: pin.root).map(\.owner)).count <= 1
        else { throw Self.severalOwners(of: pin.root) }
        return reference
    }

    private func removable(_ pin: RootRecord, by token: TokenRecord?) throws -> PinReference {
        guard
            token?.isAdmin != false
                || token?.mayRemove(name: pin.options.name, owner: pin.owner) == true
        else {
            throw Problem(
                .forbidden,
                "removing a pin requires the admin scope, or the manage scope for the owner's own pins"
            )
        }
        let reference = PinReference(pin)
        do {
            for claim in claims(of: reference) { try claim.checkIsRemovable() }
        } catch {
            throw CommandRefused(refusal: error)
        }
        return reference
    }

    private static func severalOwners(of root: CID) -> Problem {
        Problem(
            .conflict,
            "\(root) is pinned by several other owners; remove one version with `ingest-cli pin rm "
                + "NAME@VERSION --owner OWNER`, or all with `ingest-cli pin rm --all CID`")
    }
}
