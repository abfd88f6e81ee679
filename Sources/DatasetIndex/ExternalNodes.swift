import Multiformats
import Spill

/// Nodes that another file holds already, so that an index needs no scratch copy of them.
///
/// They become the end of the skeleton. The source is first read when the index is complete.
package final class ExternalNodes {
    /// The announced nodes, concatenated in their order.
    let source: any PositionedReader & Sendable
    private(set) var byteCount = 0
    /// Of the nodes that are announced and not yet placed in a shard.
    private var offsets: [Key32: Int] = [:]

    package init(source: any PositionedReader & Sendable) {
        self.source = source
    }

    /// Call it for each node of the source, in order, before the node is indexed.
    package func announce(_ cid: CID, byteCount: Int) {
        offsets[cid.multihashKey32] = self.byteCount
        self.byteCount += byteCount
    }

    /// Where an index finds a node: in the source if it was announced, and otherwise in `bytes`.
    package func take(_ key: Key32, bytes: UnsafeRawBufferPointer) -> IndexBuilder.Node {
        offsets.removeValue(forKey: key).map { .external(offset: $0) } ?? .bytes(bytes)
    }
}
