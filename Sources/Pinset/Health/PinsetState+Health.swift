import Multiformats
import ShardPlanner

/// The condition of a shard, a root or the cluster, ordered from best to worst.
package enum Health: String, CaseIterable, Comparable, Sendable {
    case healthy
    /// Usable, but with less redundancy or capacity than required.
    case degraded
    case unavailable

    package static func < (left: Health, right: Health) -> Bool {
        left != right && (left == .healthy || right == .unavailable)
    }
}

/// The condition of a set of shards. A shard falls into at most one of the problem counts.
package struct ShardCensus: Equatable, Sendable {
    package var total = 0
    /// No peer has an intact replica.
    package var lost = 0
    /// Every intact replica is on an offline peer.
    package var offline = 0
    /// Readable, but below the minimum replication factor.
    package var underReplicated = 0
    /// Outside its allocations, or less tolerant of failures than the labels of the peers allow.
    package var misplaced = 0
    package var overReplicated = 0

    package init() {}

    /// Counts shards by their strength on the online peers and on all peers.
    mutating func add(
        _ count: Int, online: Int, stored: Int, healthy: ClosedRange<Int>, isMisplaced: () -> Bool
    ) {
        total += count
        switch online {
        case 0 where stored > 0: offline += count
        case 0: lost += count
        case ..<healthy.lowerBound: underReplicated += count
        case _ where isMisplaced(): misplaced += count
        case healthy: break
        default: overReplicated += count
        }
    }

    package var unreadable: Int { lost + offline }

    package var health: Health {
        unreadable > 0 ? .unavailable : underReplicated + misplaced > 0 ? .degraded : .healthy
    }

    package mutating func add(_ other: ShardCensus) {
        total += other.total
        lost += other.lost
        offline += other.offline
        underReplicated += other.underReplicated
        misplaced += other.misplaced
        overReplicated += other.overReplicated
    }
}

extension PinsetState {
    /// Members and disks that the cluster has recorded as down.
    package var downPeers: Set<PeerID> { Set(peers.values.filter { !$0.isUp }.map(\.peer)) }

    /// The health of a root's worst shard, or `nil` if the root is not pinned.
    ///
    /// - Parameter offline: Peers whose replicas cannot be read. The default, `downPeers`, lags a
    ///   failure by seconds and does not change without quorum.
    package func health(ofRoot cid: CID, offline: Set<PeerID>? = nil) -> Health? {
        root(cid).map { census(of: $0, offline: offline ?? downPeers).health }
    }

    /// Classifies a root's shards by that root's policy.
    package func census(of root: RootRecord, offline: Set<PeerID>) -> ShardCensus {
        census(samples(of: root), of: root, offline: offline)
    }

    package func census(
        ofShard shard: ShardRecord, in root: RootRecord, offline: Set<PeerID>
    ) -> ShardCensus {
        census([ShardSample(shard)], of: root, offline: offline)
    }

    /// Classifies the shards of each write by that write's policy.
    package func census(of draft: Draft, offline: Set<PeerID>) -> ShardCensus {
        draft.writes.reduce(into: ShardCensus()) { total, write in
            total.add(
                census(
                    samples(ofUpload: write.id), by: [write.policy], combined: write.policy,
                    offline: offline))
        }
    }

    private func census(
        _ samples: [ShardSample], of root: RootRecord, offline: Set<PeerID>
    ) -> ShardCensus {
        let policies = root.claimPolicies.isEmpty ? [root.options.policy] : root.claimPolicies
        return census(samples, by: policies, combined: root.options.policy, offline: offline)
    }

    private func census(
        _ samples: [ShardSample], by policies: [AllocationPolicy], combined: AllocationPolicy,
        offline: Set<PeerID>
    ) -> ShardCensus {
        let healthy = replicaRange(of: combined)
        return samples.reduce(into: ShardCensus()) { census, sample in
            census.add(
                sample.count, online: strength(of: sample.shard, offline: offline),
                stored: strength(of: sample.shard), healthy: healthy
            ) {
                policies.contains { policy in
                    isMisplaced(
                        sample.shard, for: PlacementDemand(policy), minimum: healthy.lowerBound,
                        offline: offline)
                }
            }
        }
    }

    /// A root's replication factors, with "everywhere" resolved to the peers that may hold it.
    package func replicaRange(of root: RootRecord) -> ClosedRange<Int> {
        replicaRange(of: root.options.policy)
    }

    private func replicaRange(of policy: AllocationPolicy) -> ClosedRange<Int> {
        let allowed = policy.userAllocations
        return healthyStrengths(of: policy.redundancy, on: allowed.isEmpty ? nil : Set(allowed))
    }

    func healthyStrengths(of redundancy: Redundancy, on allowed: Set<PeerID>?) -> ClosedRange<Int> {
        guard redundancy.isEverywhere else { return redundancy.healthyStrengths(peerCount: 0) }
        let able = holders.filter {
            !$0.isDraining && allowed?.isDisjoint(with: [$0.peer, $0.owner]) != true
        }
        return redundancy.healthyStrengths(peerCount: peerCount(of: able))
    }
}
