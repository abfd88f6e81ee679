import IngestAPI
import Pinset

/// What a request does to a dataset or pin. Without access control everything is permitted.
enum Permission: Sendable {
    case change, remove

    func isGranted(to token: TokenRecord?, name: String, owner: String?) -> Bool {
        guard let token else { return true }
        return self == .change
            ? token.mayChange(name: name, owner: owner) : token.mayRemove(name: name, owner: owner)
    }

    func isGranted(to token: TokenRecord?, on claim: Claim) -> Bool {
        isGranted(to: token, name: claim.options.name, owner: claim.owner)
    }

    func check(_ token: TokenRecord?, name: String, owner: String?) throws {
        guard let token, !isGranted(to: token, name: name, owner: owner) else { return }
        let subject = name.isEmpty ? "a pin without a name" : "the dataset '\(name)'"
        let reason =
            if token.onlyReads(name: name) {
                "the token can only read it"
            } else if !token.admits(name: name) {
                "the token is restricted to other datasets"
            } else if owner != token.owner {
                "it belongs to another owner; use that owner's token or an admin token"
            } else {
                "this requires the manage or admin scope"
            }
        let action = self == .change ? "change" : "remove data from"
        throw Problem(.forbidden, "cannot \(action) \(subject): \(reason)")
    }
}
