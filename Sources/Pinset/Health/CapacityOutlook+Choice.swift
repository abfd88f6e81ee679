import Multiformats
import ShardPlanner

/// Predicts automatic redundancies for the disks of a plan.
extension CapacityOutlook {
    /// The policy that a new dataset would get in place of this one.
    package func choosingAgain(_ policy: AllocationPolicy) -> AllocationPolicy {
        guard choosesRedundancy, policy.redundancy.isAutomatic else { return policy }
        let allocations = policy.userAllocations
        return policy.with(choice(on: allocations).redundancy, on: allocations)
    }

    /// The policy that a dataset with this one would have once the members have settled.
    package func adapting(_ policy: AllocationPolicy) -> AllocationPolicy {
        let verdict = choice(on: policy.userAllocations).verdict(on: policy.redundancy)
        return verdict == .outgrown ? choosingAgain(policy) : policy
    }

    /// The successor of each outgrown redundancy of shards that may use every disk.
    func adaptations(of stored: some Sequence<Redundancy>) -> [Redundancy: Redundancy] {
        guard choosesRedundancy else { return [:] }
        let choice = choice(on: [])
        let outgrown = stored.filter { $0.isAutomatic && choice.verdict(on: $0) == .outgrown }
        return Dictionary(uniqueKeysWithValues: outgrown.map { ($0, choice.redundancy) })
    }

    private func choice(on allocations: [PeerID]) -> AutomaticChoice {
        let remaining = disks.filter {
            !leaving.contains($0.peer) && !replaced.contains($0.peer)
                && $0.site.isAllowed(by: allocations)
        }
        return AutomaticChoice(
            among: remaining.map { .init(site: $0.site, capacityByteCount: $0.capacityByteCount) },
            in: failureDomain)
    }
}
