import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

extension PinDocument {
    package init(_ pin: PinRecord) {
        let kind: PinKind =
            switch pin.type {
            case .pin: .pin
            case .meta: .meta
            case .clusterDAG: .clusterDAG
            case .shard: .shard
            }
        self.init(cid: pin.cid.description, type: kind)
        name = pin.name
        erasure = pin.erasure?.description
        replicationFactorMin = pin.replicationFactorMin
        replicationFactorMax = pin.replicationFactorMax
        mode = pin.mode == .recursive ? "recursive" : "direct"
        shardSize = UInt64(
            pin.type == .shard ? pin.shardByteCount : pin.shardLimitByteCount ?? 0)
        userAllocations = pin.userAllocations.map(\.description)
        expireAt = pin.expireAt.map { WallTime(milliseconds: $0.millisecondsSinceEpoch) }
        metadata = pin.metadata.dictionary
        origins = pin.origins
        allocations = pin.allocations.map(\.description)
        maxDepth = pin.maxDepth
        reference = pin.reference?.description
        timestamp = WallTime(milliseconds: pin.timestamp.millisecondsSinceEpoch)
    }
}
