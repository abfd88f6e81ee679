import IngestAPI
import IngestServer
import Multiformats
import Pinset
import ShardPlanner

extension PinParameters {
    /// The parameters of a pin on `root` that succeeds another pin. They take over its storage options,
    /// unless that would override the policy of a dataset or of a pin that the caller already has.
    func succeeding(_ old: RootRecord, on root: CID, by token: TokenRecord?, in state: PinsetState)
        throws -> PinParameters
    {
        let hasPolicy =
            name.isEmpty
            ? state.ownClaims(on: root, of: token).contains { $0.version == nil }
            : state.dataset(named: name, owner: token?.owner) != nil
        return hasPolicy ? self : try storedLike(old)
    }

    private func storedLike(_ old: RootRecord) throws -> PinParameters {
        var pin = self
        pin.userAllocations = old.options.policy.userAllocations
        pin.requestedShardByteLimit = old.options.shardLimitByteCount
        // A version follows its dataset.
        if old.options.compresses, old.options.name.isEmpty { pin.compress = true }
        let redundancy: [String: String] =
            switch old.options.policy.redundancy {
            case .automatic, .unprotected: [:]
            case .singleReplica: ["replication": "1"]
            case .replicas(let low, let high):
                ["replication-min": "\(low)", "replication-max": "\(high)"]
            case .erasure(let scheme, let minimum):
                ["erasure": "\(scheme)", "erasure-min": "\(minimum)"]
            }
        let items = redundancy.map { QueryItem(name: $0.key, value: $0.value) }
        return try PinParameters(parsing: pin.queryItems + items, now: .now)
    }
}
