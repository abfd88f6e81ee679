import Multiformats
import NIOCore
import ShardPlanner
import ShardStorage
import SharedBuffers

/// A cell or trailer of a fragment file.
package struct FragmentBlock: Sendable {
    package let cid: CID
    /// The start of the block's CAR section: length, CID and the position prefix of a cell.
    package let head: ByteBuffer
    /// The rest of the section. A cell can be a slice of the shard.
    package let body: ByteBuffer

    init(cid: CID, prefix: [UInt8], body: ByteBuffer) {
        let byteCount = prefix.count + body.readableBytes
        self.cid = cid
        self.head = ByteBuffer(bytes: Self.sectionHead(cid, byteCount: byteCount) + prefix)
        self.body = body
    }

    init(trailer bytes: [UInt8]) {
        let cid = bytes.withUnsafeBytes { Self.cids(of: [(Self.empty, $0, .sha256Cells)])[0] }
        self.init(cid: cid, prefix: [], body: ByteBuffer(bytes: bytes))
    }

    init(cell: ByteBuffer, fragment: Int, row: Int, of layout: FragmentLayout) {
        let prefix = layout.cellPrefix(fragment: fragment, row: row)
        self = Self.cells([cell], prefixes: [prefix], format: layout.format)[0]
    }

    /// Hashes the cells together, on the calling thread.
    static func cells(_ cells: [ByteBuffer], prefixes: [[UInt8]], format: FragmentFormat)
        -> [FragmentBlock]
    {
        let buffers = prefixes.map { ByteBuffer(bytes: $0) } + cells
        let cids = buffers.withReadableBytes { runs in
            Self.cids(of: cells.indices.map { (runs[$0], runs[cells.count + $0], format) })
        }
        return cells.indices.map {
            FragmentBlock(cid: cids[$0], prefix: prefixes[$0], body: cells[$0])
        }
    }

    /// Returns the index of the first section that is not an intact block of the given length.
    ///
    /// - Parameter formats: One for each section. A trailer is hashed like a cell of format 1.
    static func firstCorrupt(
        of sections: [UnsafeRawBufferPointer], formats: [FragmentFormat], blockByteCount: Int
    ) -> Int? {
        let blocks = sections.map { UnsafeRawBufferPointer(rebasing: $0.suffix(blockByteCount)) }
        let cids = cids(of: zip(blocks, formats).map { (empty, $0, $1) })
        return sections.indices.first {
            let head = sectionHead(cids[$0], byteCount: blockByteCount)
            return sections[$0].count != head.count + blockByteCount
                || !sections[$0].starts(with: head)
        }
    }

    private typealias Message = (
        prefix: UnsafeRawBufferPointer, body: UnsafeRawBufferPointer, format: FragmentFormat
    )

    private static var empty: UnsafeRawBufferPointer { .init(start: nil, count: 0) }

    private static func cids(of messages: [Message]) -> [CID] {
        let hashed = messages.filter { $0.format == .sha256Cells }
        var digests = BatchSHA256.digests(ofParts: hashed.map { ($0.prefix, $0.body, empty) })[...]
        return messages.map { message in
            switch message.format {
            case .xxh3Cells: CellChecksum.cid(of: message.prefix, message.body)
            case .sha256Cells:
                digests.removeFirst().withUnsafeBytes {
                    CID(version: .v1, codec: .raw, hashFunction: .sha2_256, digest: $0)
                }
            }
        }
    }

    private static func sectionHead(_ cid: CID, byteCount: Int) -> [UInt8] {
        var head: [UInt8] = []
        CARWriter.appendSectionHead(cid, blockByteCount: byteCount, to: &head)
        return head
    }
}
