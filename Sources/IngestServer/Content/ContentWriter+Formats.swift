import Importer
import IngestAPI
import Multiformats
import NIOCore
import ShardReading

/// Files and CARs, from verified blocks.
extension ContentWriter {
    package func writeFile(_ content: Content, range: Range<Int>) async throws {
        guard let last = range.last else { return }
        let blocks = content.blocks(.entity(EntityBytes(from: range.lowerBound, to: last)))
        try await writeFile(content.cid, block: content.block, range: range, from: blocks)
    }

    /// Writes a UnixFS file, or a range of it.
    ///
    /// - Parameters:
    ///   - block: The bytes of `root`, or `nil` if it is the stream's last block.
    ///   - blocks: Continues with the blocks below `root`.
    func writeFile(
        _ root: CID, block: ByteBuffer?, range: Range<Int>? = nil, from blocks: BlockStream
    ) async throws {
        var walk = try FileWalk(root: root, range: range)
        // The walk requests a dag-pb leaf first, and then announces it.
        var supplied = root
        func bytes(of cid: CID, isSupplied: Bool) async throws -> ByteBuffer {
            if cid == root, let block { return block }
            return try await isSupplied ? blocks.lastBlock() : blocks.take(cid)
        }
        while true {
            switch try walk.next() {
            case .needBlock(let cid):
                supplied = cid
                try await bytes(of: cid, isSupplied: cid == root).withUnsafeReadableBytes {
                    try walk.supply($0, for: cid)
                }
            case .leaf(let leaf):
                let wanted = try await bytes(of: leaf.cid, isSupplied: leaf.cid == supplied)
                    .withUnsafeReadableBytes { try leaf.wantedRange(in: $0) }
                supplied = root
                if leaf.cid == root, var bytes = block {
                    bytes.moveWriterIndex(to: bytes.readerIndex + wanted.upperBound)
                    bytes.moveReaderIndex(forwardBy: wanted.lowerBound)
                    try await write(bytes)
                } else {
                    try await write(wanted, ofLastBlockIn: blocks)
                }
            case .inlineData(let bytes):
                try await write(bytes)
            case .done:
                return
            }
        }
    }

    /// Writes a CARv1.
    package func writeArchive(root: CID, from blocks: BlockStream) async throws {
        try await write(CARHeader(roots: [root]).encoded)
        var head: [UInt8] = []
        while let (cid, byteCount) = try await blocks.next() {
            head.removeAll(keepingCapacity: true)
            CARWriter.appendSectionHead(cid, blockByteCount: byteCount, to: &head)
            try await write(head)
            try await write(0..<byteCount, ofLastBlockIn: blocks)
        }
    }
}

extension BlockStream {
    /// Lists a directory whose remaining blocks come next in the stream.
    package func forEachEntry(
        of root: CID, block: ByteBuffer, _ body: (DirectoryEntry) async throws -> Void
    ) async throws {
        var walk = DirectoryWalk(root: root)
        while true {
            switch try walk.next() {
            case .needBlock(let cid):
                let bytes = cid == root ? block : try await take(cid)
                try bytes.withUnsafeReadableBytes { try walk.supply($0, for: cid) }
            case .entry(let entry): try await body(entry)
            case .done: return
            }
        }
    }
}

extension UnixFSNode {
    /// Decodes a block that a client requested as a file or directory.
    package init(requested cid: CID, block: ByteBuffer) throws {
        do {
            self = try block.withUnsafeReadableBytes { try UnixFSNode(cid: cid, block: $0) }
        } catch {
            throw Problem(
                .badRequest, "\(cid) is not UnixFS (\(error)); request it with format=raw")
        }
    }
}
