import AsyncSupport
import ClusterCore
import PeerRuntime
import Pinset

/// Relates tokens, from this peer's token file or from the state, to their owners and quotas.
///
/// Every token that it returns has its owner's current ID and its owner's quota.
package struct Owners: Sendable {
    private let driver: any ReplicatedState
    /// `nil` without access control.
    private let readFileTokens: (@Sendable () -> [TokenRecord])?
    /// Keeps two changes on this peer from being granted the same part of a quota.
    private let quotaLock = AsyncLock()

    package init(driver: any ReplicatedState, fileTokens: (@Sendable () -> [TokenRecord])?) {
        self.driver = driver
        readFileTokens = fileTokens
    }

    package var hasAccessControl: Bool { readFileTokens != nil }

    /// The tokens as the file lists them. Their names are those of their owners.
    package var fileTokens: [TokenRecord] { readFileTokens?() ?? [] }

    /// Also returns a token that has expired or was revoked.
    package func token(digest: [UInt8]) async throws -> TokenRecord? {
        try await read(.applied) { $0.token(digest: digest) }
    }

    /// The token on whose behalf an upload runs, even if it has expired since.
    ///
    /// If that token was revoked, another valid token of the owner takes over. It gets only the
    /// ingest scope, so that a revocation never widens what an upload may do.
    ///
    /// - Parameters:
    ///   - author: The ID of the token that began the upload; `nil` if it was not recorded.
    ///   - name: The dataset's name, or empty for a plain pin.
    /// - Returns: `nil` without access control or without an owner.
    /// - Throws: `tokenRevoked`, so that an unknown owner never counts as one without limits.
    package func token(author: String?, owner: String?, name: String) async throws -> TokenRecord? {
        guard hasAccessControl, let owner else { return nil }
        let found = try await read { [now = LogTime.wallClock()] tokens in
            tokens.author(author, of: owner) ?? tokens.substitute(of: owner, for: name, at: now)
        }
        guard let found else { throw UploadServiceError.tokenRevoked(owner: author ?? owner) }
        return found
    }

    package func token(for options: UploadOptions) async throws -> TokenRecord? {
        try await token(author: options.request?.author, owner: options.owner, name: options.name)
    }

    /// The token of a request, unless it has been revoked or this peer does not know it.
    package func token(of actor: AuditActor) async throws -> TokenRecord? {
        guard let id = actor.token, let owner = actor.owner else { return nil }
        return try await read(.applied) { $0.author(id, of: owner) }
    }

    package func quota(of owner: String?) async throws -> Int? {
        try await read { owner.flatMap($0.quota) }
    }

    /// Whether the token with this ID was revoked or has left the token file.
    package func isRevoked(token id: String) async throws -> Bool {
        try await read { $0.unrevokedToken(id: id) == nil }
    }

    /// Whether this peer can judge the owner's work on other peers, whose token files may differ.
    package func knowsAllTokens(of owner: String) async throws -> Bool {
        try await read { $0.hasAllTokens(of: owner) }
    }

    /// The owner, if the work of this author is limited to its `Share`. That of an admin is not.
    package func shareHolder(_ owner: String?, author: String? = nil) async throws -> String? {
        guard hasAccessControl, let owner else { return nil }
        return try await read(.applied) {
            $0.author(author, of: owner)?.isAdmin == true ? nil : owner
        }
    }

    /// Makes a change to existing pins if their owners' quotas allow it, or if an admin requests it.
    package func withinQuotas(
        requestedBy caller: PinCaller,
        adding charges: @Sendable (PinsetState) -> [String: Charge],
        perform change: () async throws -> Void
    ) async throws {
        guard !caller.isAdmin else { return try await change() }
        let isLimited = try await read { tokens in
            charges(tokens.state).keys.contains { tokens.quota(of: $0) != nil }
        }
        guard isLimited else { return try await change() }
        try await quotaLock.lock()
        defer { quotaLock.unlock() }
        try await read { tokens in
            for (owner, charge) in charges(tokens.state) {
                guard let quota = tokens.quota(of: owner) else { continue }
                try QuotaAllowance(quotaByteCount: quota, used: tokens.state.charge(ofOwner: owner))
                    .check(charge)
            }
        }
        try await change()
    }

    private func read<Result: Sendable>(
        _ level: ReadLevel = .plain, _ body: @Sendable (KnownTokens) throws -> Result
    )
        async throws -> Result
    {
        try await driver.read(level) { [file = fileTokens] in
            try body(KnownTokens(file: file, state: $0))
        }
    }
}
