import IngestAPI
import ShardPlanner

/// The redundancy of uploads that specify none.
package struct DefaultRedundancy: Sendable {
    private let replicaCount: Int
    private let erasure: ErasureParameters?

    /// - Parameter erasure: Takes precedence over `replicaCount`.
    package init(replicaCount: Int, erasure: ErasureParameters? = nil) {
        self.replicaCount = replicaCount
        self.erasure = erasure
    }

    func policy(for pin: PinParameters) throws(AllocationPolicyError) -> AllocationPolicy {
        try AllocationPolicy(redundancy(for: pin), userAllocations: pin.userAllocations)
    }

    private func redundancy(for pin: PinParameters) throws(AllocationPolicyError) -> Redundancy {
        let (minimum, maximum) = (pin.replication.minimum, pin.replication.maximum)
        guard minimum == 0, maximum == 0 else {
            return .replicas(
                min: minimum == 0 ? 1 : minimum, max: maximum == 0 ? max(1, minimum) : maximum)
        }
        guard let code = pin.erasure ?? erasure else {
            return .replicas(min: replicaCount, max: replicaCount)
        }
        let scheme = try ErasureScheme(dataCount: code.dataCount, parityCount: code.parityCount)
        return .erasure(scheme, minimumFragments: code.minimum ?? scheme.fragmentCount)
    }
}
