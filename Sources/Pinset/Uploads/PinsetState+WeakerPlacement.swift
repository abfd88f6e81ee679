import Multiformats
import ShardPlanner

extension PinsetState {
    /// Refuses a placement that survives no host or no zone only because one is full.
    func checkProtection(
        of chosen: [PeerID], for request: AllocationRequest, _ policy: AllocationPolicy,
        with options: UploadOptions, replacing former: Reservation?
    ) throws(Refusal) {
        guard refusesWeakerPlacement(with: options) else { return }
        let best = UsableCapacity.Demand(
            policy, shardByteCount: request.shardByteCount, in: failureDomain, by: ranking
        )
        .expectedTolerance(on: capacities.filter { !request.excluding.contains($0.peer) })
        func isWeaker(_ holders: [PeerID], _ policy: AllocationPolicy) -> Bool {
            let sites = holders.compactMap { peers[$0]?.site }
            return best.map(Tolerance(of: sites, scheme: policy.erasure).losesDomain) == true
        }
        // A shard that was placed during an outage keeps its other holders. Repair spreads it.
        if clusterVersion >= 10, let former, isWeaker(former.peers, former.decision.policy) {
            return
        }
        if isWeaker(chosen, policy) { throw .weakerPlacement }
    }

    /// The writes that free space, which may use the reserve, are never refused.
    package func refusesWeakerPlacement(with options: UploadOptions) -> Bool {
        options.request?.refusesWeakerPlacement == true && reserveAccess(of: options) == .none
    }
}
