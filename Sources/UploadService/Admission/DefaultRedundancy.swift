import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

/// The redundancy of plain pins and new datasets that specify none.
package struct DefaultRedundancy: Sendable {
    private let replicaCount: Int?
    private let erasure: ErasureParameters?

    /// - Parameters:
    ///   - replicaCount: `nil` for an automatic redundancy.
    ///   - erasure: Takes precedence over `replicaCount`.
    package init(replicaCount: Int?, erasure: ErasureParameters? = nil) {
        self.replicaCount = replicaCount
        self.erasure = erasure
    }

    package func policy(for pin: PinParameters = PinParameters(), in state: PinsetState)
        throws(AllocationPolicyError) -> AllocationPolicy
    {
        try AllocationPolicy(
            redundancy(for: pin, on: pin.userAllocations, in: state),
            userAllocations: pin.userAllocations)
    }

    /// The policy of a dataset's next version: what the request omits comes from the dataset.
    ///
    /// - Throws: `inheritedPolicyUnmet` if the holders cannot hold what is inherited.
    func policy(
        for pin: PinParameters, continuing dataset: Dataset, in state: PinsetState
    ) throws -> AllocationPolicy {
        let holders = state.holders.map(\.site)
        let inherited = dataset.policy
        let inheritsAllocations = !pin.setsAllocations && !inherited.allocations.isEmpty
        let allocations =
            inheritsAllocations
            ? inherited.allocations.compactMap { peer in
                // A peer that was merged into another is now one of its disks.
                holders.first { $0.isAllowed(by: [peer]) }?.owner
            } : pin.userAllocations
        let continued =
            pin.erasure == nil && !pin.replication.isAutomatic ? inherited.redundancy : nil
        let policy: AllocationPolicy
        if let continued {
            var change = PinChange()
            if pin.replication.minimum != 0 { change.replicationMin = pin.replication.minimum }
            if pin.replication.maximum != 0 { change.replicationMax = pin.replication.maximum }
            policy = try change.policy(
                replacing: AllocationPolicy(continued, userAllocations: allocations), in: state)
        } else {
            policy = try AllocationPolicy(
                redundancy(for: pin, on: allocations, in: state), userAllocations: allocations)
        }
        let inheritsMinimum = continued != nil && pin.replication.minimum == 0
        let found =
            inheritsAllocations && allocations.isEmpty
            ? 0 : holders.count { $0.isAllowed(by: allocations) }
        let required = policy.redundancy.requiredDomainCount
        if inheritsAllocations || inheritsMinimum, found < required {
            throw UploadServiceError.inheritedPolicyUnmet(
                dataset: dataset.name, found: found, required: required)
        }
        return policy
    }

    private func redundancy(for pin: PinParameters, on allocations: [PeerID], in state: PinsetState)
        throws(AllocationPolicyError) -> Redundancy
    {
        guard !pin.replication.isAutomatic, let named = try namedRedundancy(for: pin) else {
            return state.automaticRedundancy(on: allocations)
        }
        return state.chosenByUser(named)
    }

    /// What the request or else the settings name.
    private func namedRedundancy(for pin: PinParameters) throws(AllocationPolicyError)
        -> Redundancy?
    {
        let (minimum, maximum) = (pin.replication.minimum, pin.replication.maximum)
        guard minimum == 0, maximum == 0 else {
            return .replicas(
                min: minimum == 0 ? 1 : minimum, max: maximum == 0 ? max(1, minimum) : maximum)
        }
        guard let code = pin.erasure ?? erasure else {
            return replicaCount.map { .replicas(min: $0, max: $0) }
        }
        let scheme = try ErasureScheme(dataCount: code.dataCount, parityCount: code.parityCount)
        return .erasure(scheme, minimumFragments: code.minimum ?? scheme.fragmentCount)
    }
}

extension PinParameters {
    /// A request for a replica on every peer selects all peers, unless it lists some.
    var setsAllocations: Bool {
        !userAllocations.isEmpty || replication.minimum == AllocationPolicy.everywhere
    }
}
