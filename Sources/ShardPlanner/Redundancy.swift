/// How a shard is protected against the loss of peers.
///
/// Both forms are compared by *strength*, the number of peer losses that makes a shard unreadable.
/// Three replicas have strength 3, and so do all six fragments of a 4+2 code.
package enum Redundancy: Hashable, Sendable, CustomStringConvertible {
    /// What `AutomaticChoice` can select, apart from one replica.
    package enum Form: Hashable, Sendable {
        /// At least two.
        case replicas(Int)
        case erasure(ErasureScheme)
    }

    /// `AllocationPolicy.everywhere` for both factors stores a replica on every peer.
    ///
    /// One replica in this form is automatic, because that is how every release has stored its
    /// default.
    case replicas(min: Int, max: Int)
    /// An upload commits with `minimumFragments` fragments per shard; repair adds the rest.
    case erasure(ErasureScheme, minimumFragments: Int)
    /// It is healthy with all of its files, but needs fewer for a write during an outage, and it
    /// follows the growth of the cluster (RFC 0054). Needs cluster version 10.
    case automatic(Form)
    /// One replica that a user has chosen, which is never raised. Needs cluster version 10.
    case singleReplica

    /// The automatic redundancy of a single disk.
    package static let unprotected = Redundancy.replicas(min: 1, max: 1)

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

    /// The inverse of `storedFactors` and `scheme`. The result must be validated.
    package init(storedFactors factors: (minimum: Int, maximum: Int), scheme: ErasureScheme?) {
        switch (factors, scheme) {
        case ((0, 0), nil): self = .singleReplica
        case ((0, let count), nil): self = .automatic(.replicas(count))
        case ((0, _), let scheme?): self = .automatic(.erasure(scheme))
        default:
            self.init(
                minimumFactor: factors.minimum, maximumFactor: factors.maximum, scheme: scheme)
        }
    }

    /// The factors in commands and records. Zero, which is no valid factor, marks the cases of
    /// cluster version 10.
    package var storedFactors: (minimum: Int, maximum: Int) {
        switch self {
        case .replicas, .erasure: (minimumFactor, maximumFactor)
        case .automatic: (0, maximumFactor)
        case .singleReplica: (0, 0)
        }
    }

    package var needsVersion10: Bool { storedFactors.minimum == 0 }

    /// Whether the cluster has chosen it, and not a user.
    package var isAutomatic: Bool {
        if case .automatic = self { true } else { self == .unprotected }
    }

    package var scheme: ErasureScheme? {
        switch self {
        case .erasure(let scheme, _), .automatic(.erasure(let scheme)): scheme
        case .replicas, .automatic(.replicas), .singleReplica: nil
        }
    }

    /// The lowest healthy strength as a replication factor: -1 for everywhere.
    package var minimumFactor: Int {
        switch self {
        case .replicas(let minimum, _): minimum
        case .erasure(let scheme, let minimum): scheme.strength(fragments: minimum)
        case .automatic, .singleReplica: maximumFactor
        }
    }

    /// The strength that repair aims for, as a replication factor: -1 for everywhere.
    package var maximumFactor: Int {
        switch self {
        case .replicas(_, let count), .automatic(.replicas(let count)): count
        case .erasure(let scheme, _), .automatic(.erasure(let scheme)): scheme.parityCount + 1
        case .singleReplica: 1
        }
    }

    package var isEverywhere: Bool { maximumFactor == AllocationPolicy.everywhere }

    /// The strength that a commit requires.
    package var requiredStrength: Int {
        if case .automatic = self { return 2 }
        return isEverywhere ? 1 : minimumFactor
    }

    /// The strength that a write waits for in the stored shards that it shares. Those follow an
    /// automatic redundancy only as space allows.
    package var awaitedStrength: Int { isAutomatic ? 1 : requiredStrength }

    /// The failure domains that a cluster must have for a write with this redundancy.
    package var requiredDomainCount: Int {
        isAutomatic ? requiredFileCount(allocated: 1) : scheme?.fragmentCount ?? requiredStrength
    }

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
        case .automatic(.erasure(let scheme)): scheme.dataCount + 1
        case .automatic(.replicas), .singleReplica: requiredStrength
        }
    }

    /// The strengths of a healthy shard when `peerCount` peers may hold it.
    package func healthyStrengths(peerCount: Int) -> ClosedRange<Int> {
        (isEverywhere ? max(1, peerCount) : minimumFactor)...targetStrength
    }

    /// Replicas of the same strength.
    package var asReplicas: Redundancy { stored(as: nil) }

    /// The same strength with another code, or as replicas.
    func stored(as scheme: ErasureScheme?) -> Redundancy {
        Redundancy(storedFactors: storedFactors, scheme: scheme)
    }

    /// The form in which a shard of this size is stored.
    package func forShard(fileByteCount: Int) -> Redundancy {
        fileByteCount < ErasureScheme.smallestShardByteCount ? asReplicas : self
    }

    /// The redundancy that satisfies both, in the form of the one that tolerates more failures.
    /// On a tie, the form that needs fewer peers wins. It counts holders; `Spread` adds hosts and zones.
    ///
    /// The result is automatic unless a user has asked for more than one replica.
    package func stricter(than other: Redundancy) -> Redundancy {
        if self == other { return self }
        let isStronger =
            (targetStrength, other.targetFileCount) >= (other.targetStrength, targetFileCount)
        let stronger = isStronger ? self : other
        if stronger.isEverywhere { return stronger }
        let weaker = isStronger ? other : self
        if stronger.isAutomatic, weaker.isAutomatic || weaker == .singleReplica { return stronger }
        return Redundancy(
            minimumFactor: max(minimumFactor, other.minimumFactor),
            maximumFactor: stronger.maximumFactor, scheme: stronger.scheme)
    }

    package var description: String {
        switch self {
        case .replicas where isEverywhere: "all peers"
        case .replicas(1, 1), .singleReplica: "1 replica"
        case .automatic(.replicas(let count)): "\(count) replicas"
        case .replicas(let low, let high):
            low == high ? "\(low) replicas" : "\(low)-\(high) replicas"
        case .erasure(let scheme, _), .automatic(.erasure(let scheme)): "erasure \(scheme)"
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
        case .automatic(.replicas(let count)):
            guard count >= 2 else { throw .replicationFactors(min: 0, max: count) }
        case .automatic(.erasure), .singleReplica: break
        }
    }
}
