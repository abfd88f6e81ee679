import Multiformats
import ShardPlanner

extension PinsetState {
    /// Refuses a placement that survives no host or no zone only because one is full.
    func checkProtection(
        of chosen: [PeerID], for request: AllocationRequest, _ policy: AllocationPolicy,
        with options: UploadOptions
    ) throws(Refusal) {
        guard refusesWeakerPlacement(with: options) else { return }
        let demand = UsableCapacity.Demand(
            policy, shardByteCount: request.shardByteCount, in: failureDomain, by: ranking)
        let candidates = capacities.filter { !request.excluding.contains($0.peer) }
        guard var best = demand.expectedTolerance(on: candidates) else { return }
        if refinesWeakerPlacement {
            // Holders that were chosen during an outage may allow no better placement, whatever the
            // free space. Repair spreads such a shard.
            let kept = request.keeping.compactMap { peers[$0]?.site }
            let spareCount = chosen.count - (policy.erasure?.dataCount ?? 1)
            func exceedsSpares(in domain: (Site) -> some Hashable) -> Bool {
                Dictionary(grouping: kept, by: domain).values.contains { $0.count > spareCount }
            }
            if exceedsSpares(in: \.machine) { best.hosts = 0 }
            if exceedsSpares(in: \.zone) { best.zones = 0 }
        }
        let actual = Tolerance(of: chosen.compactMap { peers[$0]?.site }, scheme: policy.erasure)
        if actual.losesDomain(of: best) { throw .weakerPlacement }
    }

    /// The writes that free space, which may use the reserve, are never refused.
    package func refusesWeakerPlacement(with options: UploadOptions) -> Bool {
        options.request?.refusesWeakerPlacement == true && reserveAccess(of: options) == .none
    }
}
