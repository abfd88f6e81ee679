import Multiformats

/// Why replication factors or allowed peers make no sense.
package enum AllocationPolicyError: Error, Equatable, Sendable, CustomStringConvertible {
    case replicationFactors(min: Int, max: Int)
    case erasureScheme(String)
    case minimumFragments(Int, ErasureScheme)

    package var description: String {
        switch self {
        case .replicationFactors(let min, let max):
            "replication factors \(min) to \(max) are invalid; use a minimum of at least 1 and "
                + "a maximum not below it, or -1 for both to store a replica on every peer"
        case .erasureScheme(let text):
            "erasure code \(text.debugDescription) is invalid; use K+M such as 4+2, with at least "
                + "2 data fragments, at least 1 parity fragment and at most "
                + "\(FragmentLayout.maximumFragmentCount) in total"
        case .minimumFragments(let minimum, let scheme):
            "a minimum of \(minimum) fragments is invalid for erasure code \(scheme); use "
                + "\(scheme.dataCount + 1) to \(scheme.fragmentCount)"
        }
    }
}

/// How many copies a shard wants and who may hold them; the semantics of ipfs-cluster's
/// replication factors.
package struct AllocationPolicy: Hashable, Sendable {
    /// Stands for a copy on every peer, as minimum and maximum together.
    package static let everywhere = -1

    package let redundancy: Redundancy
    /// The only peers that may hold copies, ascending and each once; empty for no restriction.
    package let userAllocations: [PeerID]

    /// - Throws: `replicationFactors` unless both are -1 or 1 ≤ `replicationMin` ≤
    ///   `replicationMax`.
    package init(
        replicationMin: Int = 1, replicationMax: Int = 1, userAllocations: [PeerID] = []
    ) throws(AllocationPolicyError) {
        try self.init(
            .replicas(min: replicationMin, max: replicationMax), userAllocations: userAllocations)
    }

    package init(
        _ redundancy: Redundancy, userAllocations: [PeerID] = []
    ) throws(AllocationPolicyError) {
        try redundancy.validate()
        self.init(valid: redundancy, userAllocations: userAllocations)
    }

    private init(valid redundancy: Redundancy, userAllocations: [PeerID]) {
        self.redundancy = redundancy
        self.userAllocations = Set(userAllocations).sorted()
    }

    /// Requires one replica and accepts up to `maximum`.
    package static func replicas(upTo maximum: Int, on peers: [PeerID]) -> AllocationPolicy {
        AllocationPolicy(valid: .replicas(min: 1, max: max(1, maximum)), userAllocations: peers)
    }

    /// Requires all fragments.
    package static func fragments(of scheme: ErasureScheme, on peers: [PeerID]) -> AllocationPolicy
    {
        AllocationPolicy(valid: .erasure(scheme), userAllocations: peers)
    }

    package var replicationMin: Int { redundancy.minimumFactor }
    package var replicationMax: Int { redundancy.maximumFactor }
    package var isEverywhere: Bool { redundancy.isEverywhere }
    package var erasure: ErasureScheme? { redundancy.scheme }

    /// The policy of a dataset index, which tolerates at least as many failures as its data. It
    /// contains file names, so it stays on the allowed peers too.
    package var forIndex: AllocationPolicy {
        isEverywhere ? self : .replicas(upTo: max(3, replicationMax), on: userAllocations)
    }

    /// The bytes to reserve on each peer for a shard file of at most this size.
    package func reservedByteCount(forShard fileByteCount: Int) -> Int {
        guard let erasure else { return fileByteCount }
        let replica = min(fileByteCount, ErasureScheme.smallestShardByteCount)
        return max(replica, erasure.largestFragmentByteCount(shardByteCount: fileByteCount))
    }
}
