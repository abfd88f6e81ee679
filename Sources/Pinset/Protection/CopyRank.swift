import Multiformats
import ShardPlanner

/// Orders the copies of a block in different shards, for a caller that keeps only one (RFC 0049).
///
/// Shards that survive all that the policies can get are equal, so the caller may prefer the newest.
package struct CopyRank: Hashable, Comparable, Sendable {
    /// In descending importance.
    private let criteria: [Int]

    /// Whether no other copy can rank higher.
    package var isBest: Bool { criteria.allSatisfy { $0 == .max } }

    package static func < (left: Self, right: Self) -> Bool {
        left.criteria.lexicographicallyPrecedes(right.criteria)
    }

    /// That of a shard which the state does not have.
    fileprivate static let lowest = CopyRank(criteria: [.min])

    private init(criteria: [Int]) { self.criteria = criteria }

    fileprivate init(
        of shard: ShardRecord, for policies: Set<AllocationPolicy>, in state: PinsetState
    ) {
        let best = ReleaseGuard(for: shard, policies: policies, on: state.spread.topology)
            .required(of: .unlimited)
        let (files, failed) = (ListedFiles(of: shard, in: state), state.failedDisks)
        let readable = files.tolerance(.readable)
        // A server that is down usually returns with its files, and a failed disk may not.
        let lasting = files.removing { failed.contains($0.holder) }.tolerance(.intact)
        let conditions = [readable.disks >= 0, files.entries.allSatisfy(\.isIntact)]
        let tolerances = [lasting, files.tolerance(.intact), readable].map {
            $0.covers(best) ? Tolerance.unlimited : $0
        }
        criteria =
            conditions.map { $0 ? .max : 0 }
            + tolerances.flatMap { [$0.hosts, $0.zones, $0.disks] }
    }
}

extension PinsetState {
    /// The ranks of shards that have copies of the same blocks.
    ///
    /// - Parameter layers: Those that list the shards. Their users' policies apply.
    package func copyRanks(of cids: some Sequence<CID>, inLayers layers: [UploadID])
        -> [CID: CopyRank]
    {
        let policies = Set(layers.flatMap { manifests[$0]?.policies ?? [] })
        var ranks: [CID: CopyRank] = [:]
        var ranksOfGroups: [PlacementIndex.GroupID: CopyRank] = [:]
        for cid in cids {
            guard let shard = shards[cid] else {
                ranks[cid] = .lowest
                continue
            }
            let rank =
                shard.group.flatMap { ranksOfGroups[$0] }
                ?? CopyRank(of: shard, for: policies, in: self)
            if let group = shard.group { ranksOfGroups[group] = rank }
            ranks[cid] = rank
        }
        return ranks
    }
}
