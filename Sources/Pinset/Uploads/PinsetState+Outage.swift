import Multiformats
import ShardPlanner

/// New uploads with one policy that the allocator would refuse during an outage.
package struct RefusedUploads: Equatable, Sendable {
    package var policy: AllocationPolicy
    /// Whether uploads without a redundancy option have this policy.
    package var isDefault: Bool
    /// The names of the datasets that have this policy, ascending.
    package var datasets: [String]
}

extension PinsetState {
    /// The policies that can be placed now, but not once `stopped` are down too.
    ///
    /// - Parameter offline: Peers that are unreachable, whatever their recorded status.
    /// - Returns: The default policy first, if it is affected, and then by dataset name.
    package func uploads(
        refusedWithout stopped: Set<PeerID>, offline: Set<PeerID>,
        default fallback: AllocationPolicy
    ) -> [RefusedUploads] {
        let (before, after) = (planner(without: offline), planner(without: offline.union(stopped)))
        var uses = [RefusedUploads(policy: fallback, isDefault: true, datasets: [])]
        for dataset in datasets(limit: .max, where: { !$0.isRemoved }) {
            let policy = fallback.with(
                redundancy(of: dataset) ?? fallback.redundancy, on: dataset.policy.allocations)
            if let index = uses.firstIndex(where: { $0.policy == policy }) {
                uses[index].datasets.append(dataset.name)
            } else {
                uses.append(
                    RefusedUploads(policy: policy, isDefault: false, datasets: [dataset.name]))
            }
        }
        return uses.filter {
            before.refusal(of: $0.policy) == nil && after.refusal(of: $0.policy) != nil
        }
    }

    /// Why a shard of the usual size could not be placed. A store that is small for that size is
    /// tried with a quarter of its disks.
    package func refusal(ofShardOf byteCount: Int, policy: AllocationPolicy) -> AllocationError? {
        let needed = max(1, policy.erasure?.fragmentCount ?? policy.replicationMax)
        let capacity = holders.map(\.capacityByteCount).sorted(by: >).prefix(needed).last ?? 0
        let dataCount = policy.erasure?.dataCount ?? 1
        let fitting = min(byteCount / dataCount, capacity / 4) * dataCount
        return planner.refusal(of: policy, fileByteCount: max(1 << 20, fitting))
    }

    private func planner(without stopped: Set<PeerID>) -> ShardPlacementPlan {
        var state = self
        for peer in stopped {
            // A peer that was removed in the meantime is already left out.
            _ = try? state.setStatus(peer, .down(since: logTime))
        }
        return state.planner
    }
}

extension ShardPlacementPlan {
    /// Why a shard with this policy could not be placed.
    package func refusal(of policy: AllocationPolicy, fileByteCount: Int = 1 << 20)
        -> AllocationError?
    {
        var plan = self
        do {
            _ = try plan.place(
                UploadID(high: 0, low: 0), number: 0, fileByteCount: fileByteCount, policy: policy)
            return nil
        } catch {
            return error
        }
    }
}
