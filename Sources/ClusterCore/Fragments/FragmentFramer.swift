import ErasureCoding
import Multiformats
import NIOCore
import Pinset
import ShardPlanner

/// Turns the blocks of one fragment into the sections of its file, and computes its CID.
final class FragmentFramer {
    private let list = ListNodeBuilder()

    /// Returns the block's section, followed by the list leaf that it completes, if any.
    func pieces(of block: FragmentBlock) throws -> [ByteBuffer] {
        guard let leaf = try list.append(block.cid) else { return [block.head, block.body] }
        var head: [UInt8] = []
        CARWriter.appendSectionHead(leaf.cid, blockByteCount: leaf.bytes.count, to: &head)
        return [block.head, block.body, ByteBuffer(bytes: head + leaf.bytes)]
    }

    /// Returns a copy of `pieces(of:)` in one buffer.
    func frame(_ block: FragmentBlock) throws -> ByteBuffer {
        try pieces(of: block).reduce(into: ByteBuffer()) { $0.writeImmutableBuffer($1) }
    }

    func finish(_ layout: FragmentLayout) -> ShardDescription {
        ShardDescription(
            cid: list.finish().root, blockCount: layout.blockCount,
            payloadByteCount: layout.payloadByteCount, fileByteCount: layout.fileByteCount,
            depth: layout.depth)
    }
}
