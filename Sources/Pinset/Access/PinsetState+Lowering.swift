import Multiformats
import ShardPlanner

/// Keeps a caller that may not remove data from lowering its redundancy (RFC 0059).
///
/// The rule applies from cluster version 10 on.
extension PinsetState {
    /// Throws if a write with these options would lower the redundancy of its dataset.
    package func checkKeepsRedundancy(writingWith options: UploadOptions) throws(Refusal) {
        try checkKeepsRedundancy(of: dataset(writtenWith: options), with: options.policy)
    }

    func checkKeepsRedundancy(in plan: PlannedClaim) throws(Refusal) {
        let policy = plan.claim.options.policy
        if !plan.isNew, let repeated = claim(plan.claim.id) {
            try checkKeepsRedundancy(of: repeated, with: policy)
        }
        guard let planned = plan.dataset, let redundancy = planned.policy.redundancy else { return }
        try checkKeepsRedundancy(
            of: dataset(planned.id), with: policy.with(redundancy, on: planned.policy.allocations))
    }

    func checkKeepsRedundancy(of claim: Claim, with new: AllocationPolicy) throws(Refusal) {
        guard isLowered(claim.options.policy, by: new) else { return }
        throw .catalog(.lowersRedundancy(reference: claim.reference))
    }

    /// A dataset without content or a policy has no redundancy to keep.
    func checkKeepsRedundancy(of dataset: Dataset?, with new: AllocationPolicy) throws(Refusal) {
        guard let dataset, let current = redundancy(of: dataset),
            isLowered(new.with(current, on: dataset.policy.allocations), by: new)
        else { return }
        throw .catalog(.lowersRedundancy(reference: dataset.name))
    }

    /// Fewer allowed peers can cost a host or a zone, although the redundancy is the same.
    private func isLowered(_ old: AllocationPolicy, by new: AllocationPolicy) -> Bool {
        guard refusesLowering, new != old else { return false }
        let before = spread.restricted(to: old.userAllocations)
        let after = spread.restricted(to: new.userAllocations)
        return !after.isAtLeastAsStrong(new.redundancy, as: old.redundancy)
            || !after.strength(of: new.redundancy).covers(before.strength(of: old.redundancy))
    }
}
