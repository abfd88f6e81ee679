import Multiformats
import ShardPlanner

/// Chooses automatic policies, and adapts them to the growth of the cluster (RFC 0054).
extension PinsetState {
    /// One `adaptRedundancy` changes at most this many datasets, and as many other claims.
    private static let adaptationLimit = 1000

    /// For data that may use every holder.
    package var automaticChoice: AutomaticChoice { automaticChoice(on: []) }

    package func automaticChoice(on allocations: [PeerID]) -> AutomaticChoice {
        let candidates = holders(allowedBy: allocations).filter {
            !$0.isDraining && !hasReplacement($0)
        }
        return AutomaticChoice(
            among: candidates.map { .init(site: $0.site, capacityByteCount: $0.capacityByteCount) },
            in: failureDomain)
    }

    /// The redundancy of new data for which no request or setting names one.
    package func automaticRedundancy(on allocations: [PeerID]) -> Redundancy {
        choosesRedundancy ? automaticChoice(on: allocations).redundancy : .unprotected
    }

    /// The form of a redundancy that a request or a setting has named, which is never adapted.
    package func chosenByUser(_ redundancy: Redundancy) -> Redundancy {
        choosesRedundancy && redundancy == .unprotected ? .singleReplica : redundancy
    }

    /// The next command that adapts outgrown policies; `nil` if there is none to adapt.
    ///
    /// - Parameter settled: The holders that are not draining, if they have not changed for long enough.
    func redundancyAdaptation(settled: [PeerID]) -> Command? {
        guard !modes.contains(.readOnly), !adaptations(settled: settled).isEmpty else { return nil }
        return .catalog(.adaptRedundancy(settled: settled))
    }

    /// Replaces an outgrown redundancy. Only a single replica does not wait for the holders to settle.
    func adapted(_ current: Redundancy, on allocations: [PeerID], isSettled: Bool) -> Redundancy {
        guard choosesRedundancy, current.isAutomatic, isSettled || current == .unprotected else {
            return current
        }
        let choice = automaticChoice(on: allocations)
        return choice.verdict(on: current) == .outgrown ? choice.redundancy : current
    }

    mutating func adaptRedundancy(settled: [PeerID]) {
        let replacements = adaptations(settled: settled)
        let datasets = catalog.datasets.values.filter {
            $0.policy.allocationPolicy.flatMap { replacements[$0] } != nil
        }
        for var dataset in datasets.sorted(by: { $0.id < $1.id }).prefix(Self.adaptationLimit) {
            dataset.policy.redundancy = dataset.policy.allocationPolicy.flatMap { replacements[$0] }
            save(dataset)
        }
        let ids = catalog.claims.filter { replacements[$1.options.policy] != nil }.keys.sorted()
        let claims = ids.prefix(Self.adaptationLimit).compactMap(claim)
        for var claim in claims {
            let policy = claim.options.policy
            claim.options.policy = policy.with(
                replacements[policy] ?? policy.redundancy, on: policy.userAllocations)
            catalog.save(claim)
        }
        settle(claims)
    }

    private func adaptations(settled: [PeerID]) -> [AllocationPolicy: Redundancy] {
        let isSettled = settled == spread.sites.map(\.peer)
        var replacements: [AllocationPolicy: Redundancy] = [:]
        for policy in catalog.automaticPolicies.keys {
            let next = adapted(policy.redundancy, on: policy.userAllocations, isSettled: isSettled)
            if next != policy.redundancy { replacements[policy] = next }
        }
        return replacements
    }

    /// Whether another disk of the same daemon has taken the path of a failed one.
    private func hasReplacement(_ holder: PeerRecord) -> Bool {
        guard let disk = holder.disk, disk.fault != nil else { return false }
        return peers.values.contains { other in
            other.peer != holder.peer && other.disk?.owner == disk.owner
                && other.disk?.path == disk.path && !other.isDraining
                && (other.disk?.fault == nil || other.peer < holder.peer)
        }
    }
}
