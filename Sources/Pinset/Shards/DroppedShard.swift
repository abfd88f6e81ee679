import Multiformats

/// Every file of a shard whose generation is below the drop number `generation`.
package struct DroppedShard: Hashable, Sendable {
    package let shard: CID
    package let generation: Int

    package init(shard: CID, generation: Int) {
        self.shard = shard
        self.generation = generation
    }
}
