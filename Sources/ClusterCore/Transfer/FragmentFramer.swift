import ErasureCoding
import Multiformats
import NIOCore
import Pinset
import ShardPlanner

/// Turns the blocks of one fragment into the sections of its file, and computes its CID.
final class FragmentFramer {
    private let list = ListNodeBuilder()

    /// Returns the block's section, followed by the list leaf that it completes, if any.
    func frame(_ block: FragmentBlock) throws -> ByteBuffer {
        var piece = ByteBufferAllocator().buffer(capacity: block.section.count)
        withExtendedLifetime(block) { _ = piece.writeBytes(block.section) }
        if let leaf = try list.append(block.cid) {
            var head: [UInt8] = []
            CARWriter.appendSectionHead(leaf.cid, blockByteCount: leaf.bytes.count, to: &head)
            piece.writeBytes(head + leaf.bytes)
        }
        return piece
    }

    /// Counts a block that is not sent.
    func skip(_ block: FragmentBlock) throws { _ = try list.append(block.cid) }

    func finish(_ layout: FragmentLayout) -> ShardDescription {
        ShardDescription(
            cid: list.finish().root, blockCount: layout.blockCount,
            payloadByteCount: layout.payloadByteCount, fileByteCount: layout.fileByteCount,
            depth: layout.depth)
    }
}
