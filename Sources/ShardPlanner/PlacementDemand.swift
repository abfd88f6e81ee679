import Multiformats

/// What the users of a shard that have the same allocations require of it.
package struct PlacementDemand: Hashable, Sendable {
    /// Ascending; empty allows all peers.
    package let allowed: [PeerID]
    /// The replicas required on the allowed peers. `Int.max` stands for all of them.
    private(set) var minimum: Int
    /// The replicas that repair aims for.
    private(set) var target: Int
    /// The target of the users that do not ask for every peer. It can exceed the number of peers
    /// when they have several disks.
    private var fixedTarget: Int

    package init(_ redundancy: Redundancy, on allowed: [PeerID] = []) {
        self.allowed = allowed
        minimum = redundancy.isEverywhere ? .max : redundancy.minimumFactor
        target = redundancy.targetStrength
        fixedTarget = redundancy.isEverywhere ? 0 : target
    }

    package init(_ policy: AllocationPolicy) {
        self.init(policy.redundancy, on: policy.userAllocations)
    }

    package func allows(_ site: Site) -> Bool { site.isAllowed(by: allowed) }

    /// The target as a number of replicas on these holders.
    package func target(among holders: [Site]) -> Int {
        guard target != fixedTarget else { return target }
        let able = holders.filter(allows)
        return max(Set(able.map(\.owner)).count, min(fixedTarget, able.count))
    }

    /// The same demand with its target as its minimum.
    package var atTarget: PlacementDemand {
        var demand = self
        demand.minimum = target
        return demand
    }

    /// Keeps one entry for each set of allocations, in an order that does not depend on insertion.
    package func merge(into demands: inout [PlacementDemand]) {
        guard let index = demands.firstIndex(where: { $0.allowed == allowed }) else {
            demands.append(self)
            return demands.sort { $0.allowed.lexicographicallyPrecedes($1.allowed) }
        }
        demands[index].minimum = max(minimum, demands[index].minimum)
        demands[index].target = max(target, demands[index].target)
        demands[index].fixedTarget = max(fixedTarget, demands[index].fixedTarget)
    }
}
