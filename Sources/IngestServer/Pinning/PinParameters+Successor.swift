import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

extension PinParameters {
    /// These parameters with the redundancy, allocations and shard size of a pin that they replace.
    func storedLike(_ old: RootRecord) throws -> PinParameters {
        var pin = self
        pin.userAllocations = old.options.policy.userAllocations
        pin.shardByteLimit = old.options.shardLimitByteCount ?? Self.defaultShardByteLimit
        let redundancy: [String: String] =
            switch old.options.policy.redundancy {
            case .replicas(let low, let high):
                ["replication-min": "\(low)", "replication-max": "\(high)"]
            case .erasure(let scheme, let minimum):
                ["erasure": "\(scheme)", "erasure-min": "\(minimum)"]
            }
        let items = redundancy.map { QueryItem(name: $0.key, value: $0.value) }
        return try PinParameters(parsing: pin.queryItems + items, now: .now)
    }
}
