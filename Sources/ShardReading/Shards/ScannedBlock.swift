import DatasetIndex
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

package struct ScannedBlock: Sendable {
    package let location: LocatedBlock
    /// Whether the block belongs in the skeleton.
    package let isNode: Bool
    /// What the shard's list names: the block, or its envelope.
    package let section: CID

    package var envelope: EnvelopeSection? {
        location.envelopeByteCount.map { EnvelopeSection(cid: section, byteCount: $0) }
    }
}

extension ScannedBlock {
    /// The bytes from the start of a section that describe its block.
    static let headByteCount =
        Varint.maximumByteCount + CID.maximumByteCount + BlockEnvelope.maximumHeaderByteCount
        + Skeleton.headByteCount

    /// `nil` unless `head` is the start of a section that fits the shard's file at `offset`.
    init?(head: UnsafeRawBufferPointer, at offset: Int, in shard: ShardDescription) {
        var cursor = ByteCursor(head)
        // The reason why a head is malformed does not matter.
        guard let length = try? cursor.count(),
            length < shard.fileByteCount - offset - cursor.position,
            let cid = try? cursor.cid(), cid.byteCount <= length
        else { return nil }
        let byteCount = length - cid.byteCount
        let start = UnsafeRawBufferPointer(rebasing: head[cursor.position...].prefix(byteCount))
        section = cid
        guard cid.isEnvelope else {
            location = LocatedBlock(
                cid: cid, shard: shard.cid, offset: offset + cursor.position, byteCount: byteCount)
            isNode = Skeleton.includes(cid, head: start, byteCount: byteCount)
            return
        }
        guard let envelope = BlockEnvelope(parsing: start) else { return nil }
        location = LocatedBlock(
            cid: envelope.block, shard: shard.cid, offset: offset + cursor.position,
            byteCount: envelope.blockByteCount, envelopeByteCount: byteCount)
        // The blocks of the skeleton are never compressed.
        let body = UnsafeRawBufferPointer(rebasing: start[envelope.headerByteCount...])
        isNode =
            envelope.method == .none
            && Skeleton.includes(envelope.block, head: body, byteCount: envelope.blockByteCount)
    }
}
