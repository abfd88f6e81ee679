import AsyncSupport
import ClusterCore
import PeerRuntime
import Pinset

/// Finds the scopes and the quota of an owner, in this peer's token file or in the state.
package struct Owners: Sendable {
    private let driver: any ReplicatedState
    /// `nil` without access control.
    private let fileTokens: (@Sendable () -> [TokenRecord])?
    /// Keeps two changes on this peer from being granted the same part of a quota.
    private let quotaLock = AsyncLock()

    package init(driver: any ReplicatedState, fileTokens: (@Sendable () -> [TokenRecord])?) {
        self.driver = driver
        self.fileTokens = fileTokens
    }

    var hasAccessControl: Bool { fileTokens != nil }

    /// The token on whose behalf an upload runs, even if it has expired since.
    ///
    /// - Returns: `nil` without access control or without an owner.
    /// - Throws: `tokenRevoked`, so that an unknown owner never counts as one without limits.
    func token(of owner: String?) async throws -> TokenRecord? {
        guard hasAccessControl, let owner else { return nil }
        guard let token = try await find(owner), token.removedAt == nil else {
            throw UploadServiceError.tokenRevoked(owner: owner)
        }
        return token
    }

    /// The owners that have no token any more.
    package func revoked(among owners: Set<String>) async throws -> Set<String> {
        var revoked: Set<String> = []
        for owner in owners {
            do {
                _ = try await token(of: owner)
            } catch UploadServiceError.tokenRevoked {
                revoked.insert(owner)
            }
        }
        return revoked
    }

    /// The owner, if it is limited to a `Share`. Admins are not.
    package func shareHolder(_ owner: String?) async throws -> String? {
        guard hasAccessControl, let owner else { return nil }
        return try await find(owner)?.isAdmin == true ? nil : owner
    }

    /// Makes a change to existing pins if their owners' quotas allow it, or if an admin requests it.
    package func withinQuotas(
        requestedBy caller: PinCaller,
        adding charges: @Sendable (PinsetState) -> [String: Charge],
        perform change: () async throws -> Void
    ) async throws {
        var quotas: [String: Int] = [:]
        if !caller.isAdmin {
            for owner in try await driver.read(charges).keys {
                quotas[owner] = try await find(owner)?.quotaByteCount
            }
        }
        if quotas.isEmpty { return try await change() }
        try await quotaLock.lock()
        defer { quotaLock.unlock() }
        try await driver.read { [quotas] state in
            for (owner, charge) in charges(state) {
                guard let quota = quotas[owner] else { continue }
                try QuotaAllowance(quotaByteCount: quota, used: state.charge(ofOwner: owner))
                    .check(charge)
            }
        }
        try await change()
    }

    private func find(_ owner: String) async throws -> TokenRecord? {
        if let token = fileTokens?().first(where: { $0.owner == owner }) { return token }
        return try await driver.read { $0.token(ofOwner: owner) }
    }
}
