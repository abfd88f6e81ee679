import DatasetEditing
import Importer
import Multiformats
import NIOCore
import ShardReading

/// Reads a stored file for a copy, or to join it with other parts.
package struct FileSource: Sendable {
    let file: TreeEntry
    let content: DatasetReader

    package init(file: TreeEntry, content: DatasetReader) {
        self.file = file
        self.content = content
    }

    package var byteCount: Int { Int(clamping: file.fileByteCount) }

    package func read(_ range: Range<Int>, into take: (ByteBuffer) async throws -> Void)
        async throws
    {
        guard let last = range.last else { return }
        let rootBlock = try await content.block(file.cid)
        var held = (cid: file.cid, bytes: rootBlock)
        let blocks = BlockStream(
            root: file.cid, rootBlock: held.bytes,
            scope: .entity(EntityBytes(from: range.lowerBound, to: last)), in: content)
        var walk = try FileWalk(root: file.cid, range: range)
        while true {
            switch try walk.next() {
            case .needBlock(let cid):
                if cid != file.cid {
                    let bytes = try await blocks.take(cid)
                    held = (cid, bytes)
                }
                try held.bytes.withUnsafeReadableBytes { try walk.supply($0, for: cid) }
            case .leaf(let leaf):
                // A dag-pb leaf was supplied just before.
                var bytes = leaf.cid == held.cid ? held.bytes : try await blocks.take(leaf.cid)
                let wanted = try bytes.withUnsafeReadableBytes { try leaf.wantedRange(in: $0) }
                bytes.moveWriterIndex(to: bytes.readerIndex + wanted.upperBound)
                bytes.moveReaderIndex(forwardBy: wanted.lowerBound)
                try await take(bytes)
            case .inlineData(let bytes): try await take(ByteBuffer(bytes: bytes))
            case .done: return
            }
        }
    }

    /// The leaves of a file that was imported with this fixed chunk size. Reads few of them.
    func leaves(chunkByteCount: Int) async throws -> [(cid: CID, byteCount: Int)] {
        var leaves: [(cid: CID, byteCount: Int)] = []
        var pending = [(cid: file.cid, byteCount: byteCount, isLeaf: file.cid.codec == .raw)]
        while let next = pending.popLast() {
            var node: UnixFSNode?
            if !next.isLeaf {
                node = try await content.block(next.cid).withUnsafeReadableBytes {
                    try UnixFSNode(cid: next.cid, block: $0)
                }
            }
            guard let node, !node.links.isEmpty else {
                leaves.append((next.cid, next.byteCount))
                continue
            }
            // Only a node's last link can be an inner node as small as a chunk.
            for (index, link) in node.links.enumerated().reversed() {
                let count = node.blockByteCounts[index]
                let isLeaf =
                    link.cid.codec == .raw
                    || (count <= chunkByteCount && index < node.links.count - 1)
                pending.append((link.cid, count, isLeaf))
            }
        }
        return leaves
    }
}
