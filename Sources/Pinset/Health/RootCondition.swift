import Multiformats
import ShardPlanner

/// A root's replicas and fragments on one holder.
package struct HeldFiles: Equatable, Sendable {
    package var intact = 0
    package var corrupt = 0

    package init() {}
}

/// What the shards of a root add up to. Sizes are block bytes, without redundancy.
package struct RootCondition: Sendable {
    package var census = ShardCensus()
    /// All of its shards, including dead blocks.
    package var referencedByteCount = 0
    /// The shards that no other pinned or restorable root has.
    package var uniqueByteCount = 0
    package var convertingShardCount = 0
    /// The forms that differ from the root's own policy, because others use the shards too.
    package var sharedRedundancies: Set<Redundancy> = []
    /// How many shards have a file on each peer, on whichever of its disks.
    package var shardCountsByPeer: [PeerID: Int] = [:]
    package var filesByHolder: [PeerID: HeldFiles] = [:]
    /// That of the weakest shard; `nil` if the root is unreadable or has no shards.
    package var toleratedFailures: FailureTolerance?
    var payloadByteCount = 0
    var compressedCount = 0
    var protections: Set<Protection> = []

    /// What `referencedByteCount` would be without compression; `nil` if no shard is compressed.
    package var uncompressedByteCount: Int? { compressedCount > 0 ? payloadByteCount : nil }
}
