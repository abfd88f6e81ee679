import ErasureCoding
import Multiformats
import NIOCore
import Pinset
import ShardPlanner

/// Turns the blocks of one fragment into the sections of its file, and computes its CID.
final class FragmentFramer {
    private let list = ListNodeBuilder()
    private var piece = ByteBuffer()

    var pendingByteCount: Int { piece.readableBytes }

    /// Appends the block's section, followed by the list leaf that it completes, if any.
    func append(_ block: FragmentBlock) throws {
        if block.section.count > FragmentLayout.cellByteCount {
            piece.reserveCapacity(ShardStream.pieceByteCount)
        }
        withExtendedLifetime(block) { _ = piece.writeBytes(block.section) }
        if let leaf = try list.append(block.cid) {
            var head: [UInt8] = []
            CARWriter.appendSectionHead(leaf.cid, blockByteCount: leaf.bytes.count, to: &head)
            piece.writeBytes(head + leaf.bytes)
        }
    }

    func takePiece() -> ByteBuffer {
        defer { piece = ByteBuffer() }
        return piece
    }

    /// Returns one block as a piece of its own.
    func frame(_ block: FragmentBlock) throws -> ByteBuffer {
        try append(block)
        return takePiece()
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
