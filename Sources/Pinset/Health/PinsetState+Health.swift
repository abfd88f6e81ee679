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

/// The condition of a shard under the policy of one of its users. The greatest one counts for the
/// cluster, so a replica is surplus only if it is for all users.
enum ShardCondition: Comparable, Sendable {
    case overReplicated, healthy, misplaced, underReplicated, offline, lost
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

    mutating func add(_ count: Int, _ condition: ShardCondition) {
        total += count
        switch condition {
        case .lost: lost += count
        case .offline: offline += count
        case .underReplicated: underReplicated += count
        case .misplaced: misplaced += count
        case .healthy: break
        case .overReplicated: overReplicated += count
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

    /// Classifies a root's shards by that root's policy. For many roots, use a `RootAssessor`.
    package func census(of root: RootRecord, offline: Set<PeerID>) -> ShardCensus {
        condition(of: root, offline: offline).census
    }

    package func condition(of root: RootRecord, offline: Set<PeerID>) -> RootCondition {
        var assessor = RootAssessor(offline: offline)
        return assessor.condition(of: root, in: self)
    }

    package func census(
        ofShard shard: ShardRecord, in root: RootRecord, offline: Set<PeerID>
    ) -> ShardCensus {
        var census = ShardCensus()
        census.add(1, condition(of: shard, under: RootAssessor.Terms(root), offline: offline))
        return census
    }

    /// Classifies the shards of each write by that write's policy.
    package func census(of draft: Draft, offline: Set<PeerID>) -> ShardCensus {
        var assessor = RootAssessor(offline: offline)
        return assessor.census(of: draft, in: self)
    }

    func condition(of shard: ShardRecord, under terms: RootAssessor.Terms, offline: Set<PeerID>)
        -> ShardCondition
    {
        let (healthy, online) = (
            replicaRange(of: terms.combined), strength(of: shard, offline: offline)
        )
        guard online > 0 else { return strength(of: shard) > 0 ? .offline : .lost }
        guard online >= healthy.lowerBound else { return .underReplicated }
        let violatesPolicy = terms.policies.contains {
            isMisplaced(
                shard, for: PlacementDemand($0), minimum: healthy.lowerBound, offline: offline)
        }
        return violatesPolicy ? .misplaced : healthy.contains(online) ? .healthy : .overReplicated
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
