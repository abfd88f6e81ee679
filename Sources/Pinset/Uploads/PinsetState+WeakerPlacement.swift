import Multiformats
import ShardPlanner

extension PinsetState {
    /// Refuses a placement that survives no host or no zone only because one is full.
    func checkProtection(
        of chosen: [PeerID], for request: AllocationRequest, _ policy: AllocationPolicy,
        with options: UploadOptions
    ) throws(Refusal) {
        guard refusesWeakerPlacement(with: options) else { return }
        let found = Tolerance(of: chosen.compactMap { peers[$0]?.site }, scheme: policy.erasure)
        let best = UsableCapacity.Demand(
            policy, shardByteCount: request.shardByteCount, in: failureDomain, by: ranking
        )
        .expectedTolerance(on: capacities.filter { !request.excluding.contains($0.peer) })
        if best.map(found.losesDomain) == true { throw .weakerPlacement }
    }

    /// The writes that free space, which may use the reserve, are never refused.
    package func refusesWeakerPlacement(with options: UploadOptions) -> Bool {
        options.request?.refusesWeakerPlacement == true && reserveAccess(of: options) == .none
    }
}
