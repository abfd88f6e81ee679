import IngestAPI
import Pinset

/// What an owner's quota leaves for further uploads.
package struct RemainingQuota: Sendable {
    /// The overhead of a small write: its upload, a shard file, an index and a version.
    private static let smallestChargeByteCount = 4 * Charge.itemByteCount

    let quotaByteCount: Int
    package let byteCount: Int

    package init(quotaByteCount: Int, usedByteCount: Int) {
        self.quotaByteCount = quotaByteCount
        byteCount = max(0, quotaByteCount - usedByteCount)
    }

    /// `nil` if the token's owner has no quota.
    package init?(of token: TokenRecord, in state: PinsetState) {
        guard let quota = token.quotaByteCount else { return nil }
        self.init(
            quotaByteCount: quota, usedByteCount: state.charge(ofOwner: token.owner).byteCount)
    }

    /// A tiny quota is not used up while at least half of it is left.
    package var isUsedUp: Bool {
        byteCount <= min(Self.smallestChargeByteCount, quotaByteCount / 2)
    }
}

extension CapacityDocument {
    /// What fits for a token that is restricted to datasets, without the advice for operators.
    package func restricted(to quota: RemainingQuota?) -> CapacityDocument {
        guard let quota, quota.byteCount < totalBytes else {
            var document = self
            document.limitedBy = []
            document.bytesAfterRebalance = nil
            document.moves = nil
            return document
        }
        var kept: [Tier] = []
        var left = quota.byteCount
        for tier in tiers where kept.isEmpty || left > 0 {
            kept.append(
                Tier(bytes: min(tier.bytes, left), toleratedFailures: tier.toleratedFailures))
            left -= min(tier.bytes, left)
        }
        var document = CapacityDocument(redundancy: redundancy, tiers: kept)
        document.isLimitedByQuota = true
        document.lacksQuorum = lacksQuorum
        document.bytesIfEmpty = min(bytesIfEmpty, quota.quotaByteCount)
        return document
    }
}
