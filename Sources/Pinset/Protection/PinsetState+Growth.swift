import Multiformats
import ShardPlanner

/// The stored shards that cannot follow an automatic policy for lack of space.
package struct GrowthShortfall: Equatable, Sendable {
    /// All shards that have not followed yet.
    package var shardCount: Int
    /// An estimate of the capacity to add.
    package var missingByteCount: Int
}

/// Lets stored shards follow an automatic policy only while that leaves space for uploads (RFC 0054).
extension PinsetState {
    /// How far growth fills a holder.
    package static let growthLimitPercent = 80

    /// Whether another replica of a shard would be its second, and replace no lost or draining one.
    func growsByReplica(_ shard: ShardRecord) -> Bool {
        guard case .automatic = shard.redundancy, shard.codings.isEmpty, shard.copies.count == 1
        else { return false }
        return peers[shard.copies[0].peer]?.isReliable == true
    }

    /// Whether a shard is yet to be encoded for an automatic policy.
    func growsByEncoding(_ shard: ShardRecord) -> Bool {
        guard case .automatic(.erasure(let scheme)) = shard.redundancy else { return false }
        return shard.codings(of: scheme).isEmpty
    }

    /// Whether a shard needs a temporary replica to get the code of an automatic policy.
    func growsByDecoding(_ shard: ShardRecord) -> Bool {
        shard.copies.isEmpty && shard.fragmentOf == nil && growsByEncoding(shard)
    }

    /// Whether a placement on these holders would survive a server wherever one on all of them does.
    /// Otherwise a shard would keep both of its forms.
    func preservesSpread(of scheme: ErasureScheme, on targets: [PeerID], for shard: ShardRecord)
        -> Bool
    {
        let usable = spread.topology.filter { targets.contains($0.peer) }
        return demands(on: shard).allSatisfy {
            let best = automaticChoice(on: $0.allowed).counted.placements(of: scheme, for: $0).best
            return best.hosts <= 0 || usable.placements(of: scheme, for: $0).best.hosts > 0
        }
    }

    /// `nil` if no shard waits, or if the space suffices. Holders that are down have their own remedy.
    package var growthShortfall: GrowthShortfall? {
        let isComplete = holders.allSatisfy(\.isUp)
        var shardCount = 0
        var added = 0.0
        var stalled = 0.0
        for group in placements.irregularGroups(orOn: []) where group.placement.wantsRepair {
            let shard = sample(of: group)
            guard growsByReplica(shard) || growsByEncoding(shard) else { continue }
            let content = Double(group.total.fileByteCount)
            let dataCount = shard.redundancy.scheme?.dataCount ?? 1
            let wanted = content * Double(shard.redundancy.targetFileCount) / Double(dataCount)
            let stored = shard.codings.reduce(Double(shard.copies.count)) {
                $0 + Double($1.scheme.fragmentCount) / Double($1.scheme.dataCount)
            }
            let growth = max(0, wanted - content * stored)
            shardCount += group.total.count
            added += growth
            if isComplete, !canGrow(group) {
                stalled += max(growth, Double(group.sizes.upperBound))
            }
        }
        let free = holders.filter { !$0.isDraining }.reduce(0.0) { $0 + Double($1.growthByteCount) }
        let missing = added > max(0, free) ? added - free : stalled
        guard missing > 0 else { return nil }
        let capacity = missing * 100 / Double(Self.growthLimitPercent)
        return GrowthShortfall(shardCount: shardCount, missingByteCount: Int(min(capacity, 0x1p62)))
    }

    /// Judges by the largest shard of the group.
    private func canGrow(_ group: PlacementGroup) -> Bool {
        guard let largest = extremes(of: group).last?.first else { return true }
        guard let scheme = largest.redundancy.scheme else {
            return hasTarget(for: largest, lost: [])
        }
        return encodingTargets(of: largest, as: scheme) != nil && !encoders(of: largest).isEmpty
    }
}

extension PeerRecord {
    /// The free bytes below the limit for growth. Negative if the holder is fuller.
    var growthByteCount: Int {
        capacityByteCount / 100 * PinsetState.growthLimitPercent - usedByteCount - reservedByteCount
    }
}
