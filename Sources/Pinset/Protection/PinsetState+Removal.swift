import Multiformats
import ShardPlanner

/// What the weakest of the shards on some holders survives with them, and without them.
package struct RemovalOutlook: Equatable, Sendable {
    package var before: Tolerance
    /// Once repair has finished, given enough space.
    package var after: Tolerance
}

/// Decides when working holders can be removed without weakening data.
extension PinsetState {
    /// Whether holders can be removed without `--accept-weaker` or `--accept-loss`.
    package func areDrained(_ ids: Set<PeerID>) -> Bool {
        areSpare(ids) && !isWeakened(byRemoving: ids)
    }

    /// Whether an offline disk would add nothing to the protection of any shard if it returned.
    ///
    /// This is stricter than `areDrained`, because it permits a removal that no operator has requested.
    package func isRebuilt(_ disk: PeerID) -> Bool {
        guard areSpare([disk]),
            groups(on: [disk], unreadableWithout: downPeers.union([disk])).isEmpty
        else { return false }
        let remaining = spread.topology.filter { $0.peer != disk }
        return dataGroups(on: [disk]).allSatisfy { group in
            let shard = sample(of: group)
            let before = ListedFiles(of: shard, in: self)
            return releaseGuard(for: shard, on: remaining)
                .allows(before, toBecome: before.removing { $0.holder == disk })
        }
    }

    /// Whether a shard would survive less than it does, and less than it can on the other members.
    package func isWeakened(byRemoving ids: Set<PeerID>) -> Bool {
        let remaining = spread.topology.filter { !ids.contains($0.peer) }
        let working = ids.filter { peers[$0]?.isUp == true }
        return dataGroups(on: working).contains {
            !keepsProtection(sample(of: $0), removing: ids, leaving: remaining)
        }
    }

    /// Failed disks and dead servers are removed at any cost, so that replacing them never waits.
    func keepsProtection(
        _ shard: ShardRecord, removing ids: Set<PeerID>, leaving remaining: Topology
    ) -> Bool {
        let before = ListedFiles(of: shard, in: self).removing {
            ids.contains($0.holder) && !$0.isOnline
        }
        return releaseGuard(for: shard, on: remaining)
            .allows(before, toBecome: before.removing { ids.contains($0.holder) })
    }

    /// Holders that are already draining count as removed too.
    ///
    /// - Returns: `nil` if the holders store no data. If some shards will be weaker, it describes those.
    package func outlook(removing ids: Set<PeerID>) -> RemovalOutlook? {
        let remaining = spread.topology.filter { !ids.contains($0.peer) }
        let all = dataGroups(on: ids).filter(\.placement.wantsRepair).map { group in
            let shard = sample(of: group)
            let current = ListedFiles(of: shard, in: self).tolerance(.listed)
            return RemovalOutlook(
                before: releaseGuard(for: shard, on: placements.topology).required(of: current),
                after: releaseGuard(for: shard, on: remaining).attainable(from: current))
        }
        let weakened = all.filter { !$0.after.covers($0.before) }
        let described = weakened.isEmpty ? all : weakened
        return described.first.map { first in
            described.reduce(first) {
                RemovalOutlook(
                    before: $0.before.limited(to: $1.before), after: $0.after.limited(to: $1.after))
            }
        }
    }

    /// Indexes are derived, so they never keep a holder in the cluster.
    func dataGroups(on ids: Set<PeerID>) -> [PlacementGroup] {
        placements.groups(onAnyOf: ids).filter { $0.placement.kind == .data }
    }
}
