import Pinset

/// The tokens that a peer knows. Its token file takes precedence over the state.
struct KnownTokens {
    let file: [TokenRecord]
    let state: PinsetState

    func token(digest: [UInt8]) -> TokenRecord? {
        if let token = file.first(where: { $0.digest == digest }) {
            return acting(token, for: owner(ofFileToken: token))
        }
        return state.token(digest: digest).map { acting($0, for: $0.owner) }
    }

    func unrevokedToken(id: String) -> TokenRecord? {
        let token = file.first { $0.id == id } ?? state.token(id: id)
        return token?.removedAt == nil ? token : nil
    }

    /// The token that began an owner's upload, unless it was revoked.
    ///
    /// - Parameter id: `nil` if it was not recorded. It is then known only if the owner has one token.
    func author(_ id: String?, of recordedOwner: String) -> TokenRecord? {
        let owner = state.currentOwner(recordedOwner)
        let members = state.owner(owner)?.tokens ?? [owner]
        guard let id = id ?? (members.count == 1 ? members.first : nil) else { return nil }
        return unrevokedToken(id: id).map { acting($0, for: owner) }
    }

    /// A valid token of the owner that may add to a dataset, reduced to the ingest scope.
    func substitute(of recordedOwner: String, for name: String, at time: LogTime) -> TokenRecord? {
        let owner = state.currentOwner(recordedOwner)
        let tokens = fileTokens(of: owner) + state.allTokens.filter { $0.owner == owner }
        var substitute = tokens.first {
            $0.isValid(at: time) && ($0.isAdmin || $0.scopes.contains(.ingest))
                && $0.admits(name: name)
        }
        substitute?.scopes = [.ingest]
        return substitute.map { acting($0, for: owner) }
    }

    /// The lower of the limits in the state and in the token file; `nil` if neither has one.
    func quota(of owner: String) -> Int? {
        let limits = fileTokens(of: owner).map(\.quotaByteCount) + [state.quota(ofOwner: owner)]
        return limits.compactMap(\.self).min()
    }

    /// Whether no other peer's token file can have a token of the owner that this peer lacks.
    func hasAllTokens(of recordedOwner: String) -> Bool {
        let owner = state.currentOwner(recordedOwner)
        return (state.owner(owner)?.tokens ?? [owner]).allSatisfy { id in
            state.token(id: id) != nil || file.contains { $0.id == id }
        }
    }

    private func fileTokens(of owner: String) -> [TokenRecord] {
        file.filter { self.owner(ofFileToken: $0) == owner }
    }

    /// This peer's file decides, even if another peer has registered the token under another name.
    private func owner(ofFileToken token: TokenRecord) -> String {
        state.owner(named: token.name)?.id ?? state.ownerID(ofToken: token.id)
    }

    private func acting(_ token: TokenRecord, for owner: String) -> TokenRecord {
        var token = token
        token.owner = owner
        token.quotaByteCount = quota(of: owner)
        return token
    }
}
