/// How a shard is protected against the loss of peers.
///
/// Both forms are compared by *strength*, the number of peer losses that makes a shard unreadable.
/// Three replicas have strength 3, and so do all six fragments of a 4+2 code.
package enum Redundancy: Hashable, Sendable, CustomStringConvertible {
    /// `AllocationPolicy.everywhere` for both factors stores a replica on every peer.
    case replicas(min: Int, max: Int)
    /// An upload commits with `minimumFragments` fragments per shard; repair adds the rest.
    case erasure(ErasureScheme, minimumFragments: Int)

    /// Requires all fragments.
    package static func erasure(_ scheme: ErasureScheme) -> Redundancy {
        .erasure(scheme, minimumFragments: scheme.fragmentCount)
    }

    /// The inverse of `minimumFactor`, `maximumFactor` and `scheme`.
    package init(minimumFactor: Int, maximumFactor: Int, scheme: ErasureScheme?) {
        if let scheme {
            let spare = min(minimumFactor, scheme.fragmentCount)
            self = .erasure(scheme, minimumFragments: spare + scheme.dataCount - 1)
        } else {
            self = .replicas(min: minimumFactor, max: maximumFactor)
        }
    }

    package var scheme: ErasureScheme? {
        if case .erasure(let scheme, _) = self { scheme } else { nil }
    }

    /// The required strength as a replication factor: -1 for everywhere.
    package var minimumFactor: Int {
        switch self {
        case .replicas(let minimum, _): minimum
        case .erasure(let scheme, let minimum): scheme.strength(fragments: minimum)
        }
    }

    /// The strength that repair aims for, as a replication factor: -1 for everywhere.
    package var maximumFactor: Int {
        switch self {
        case .replicas(_, let maximum): maximum
        case .erasure(let scheme, _): scheme.parityCount + 1
        }
    }

    package var isEverywhere: Bool { maximumFactor == AllocationPolicy.everywhere }

    /// The strength that a commit requires.
    package var requiredStrength: Int { isEverywhere ? 1 : minimumFactor }

    /// The strength above which a replica is surplus.
    package var targetStrength: Int { isEverywhere ? .max : maximumFactor }

    /// The number of peers that placement looks for.
    package var targetFileCount: Int { scheme?.fragmentCount ?? targetStrength }

    package func isDurable(strength: Int) -> Bool { strength >= requiredStrength }

    /// The replicas or fragments that sealing a shard with `allocated` peers requires.
    package func requiredFileCount(allocated: Int) -> Int {
        switch self {
        case .replicas(let minimum, _): isEverywhere ? allocated : minimum
        case .erasure(_, let minimum): minimum
        }
    }

    /// The strengths of a healthy shard when `peerCount` peers may hold it.
    package func healthyStrengths(peerCount: Int) -> ClosedRange<Int> {
        (isEverywhere ? max(1, peerCount) : minimumFactor)...targetStrength
    }

    /// Replicas of the same strength.
    package var asReplicas: Redundancy { .replicas(min: minimumFactor, max: maximumFactor) }

    /// The form in which a shard of this size is stored.
    package func forShard(fileByteCount: Int) -> Redundancy {
        fileByteCount < ErasureScheme.smallestShardByteCount ? asReplicas : self
    }

    /// The redundancy that satisfies both, in the form of the one that tolerates more failures.
    /// On a tie, the form that needs fewer peers wins. It counts holders; `Spread` adds hosts and zones.
    package func stricter(than other: Redundancy) -> Redundancy {
        let isStronger =
            (targetStrength, other.targetFileCount) >= (other.targetStrength, targetFileCount)
        let stronger = isStronger ? self : other
        if stronger.isEverywhere { return stronger }
        return Redundancy(
            minimumFactor: max(minimumFactor, other.minimumFactor),
            maximumFactor: stronger.maximumFactor, scheme: stronger.scheme)
    }

    package var description: String {
        switch self {
        case .replicas where isEverywhere: "all peers"
        case .replicas(1, 1): "1 replica"
        case .replicas(let low, let high):
            low == high ? "\(low) replicas" : "\(low)-\(high) replicas"
        case .erasure(let scheme, _): "erasure \(scheme)"
        }
    }

    package func validate() throws(AllocationPolicyError) {
        switch self {
        case .replicas(let low, let high):
            guard isEverywhere ? low == high : low >= 1 && high >= low else {
                throw .replicationFactors(min: low, max: high)
            }
        case .erasure(let scheme, let minimum):
            guard minimum > scheme.dataCount, minimum <= scheme.fragmentCount else {
                throw .minimumFragments(minimum, scheme)
            }
        }
    }
}
