import Multiformats
import NIOCore
import ShardPlanner
import ShardStorage

/// A cell or trailer of a fragment file.
package struct FragmentBlock: Sendable {
    /// The bytes of a block. They are in two parts so that a cell can be a slice of the shard.
    struct Content {
        var prefix: [UInt8] = []
        let body: ByteBuffer

        /// Valid for as long as this value exists.
        var message: BatchSHA256.Parts {
            (
                prefix.withUnsafeBytes { $0 }, body.withUnsafeReadableBytes { $0 },
                FragmentBlock.empty
            )
        }
    }

    package let cid: CID
    /// The start of the block's CAR section: length, CID and the position prefix of a cell.
    package let head: ByteBuffer
    /// The rest of the section.
    package let body: ByteBuffer

    /// Hashes the blocks together, on the calling thread.
    static func seal(_ contents: [Content]) -> [FragmentBlock] {
        blocks(of: contents, digests: BatchSHA256.digests(ofParts: contents.map(\.message)))
    }

    /// - Parameter digests: Those of the contents' messages.
    static func blocks(of contents: [Content], digests: [[UInt8]]) -> [FragmentBlock] {
        zip(digests.map(cid(digest:)), contents).map { cid, content in
            let byteCount = content.prefix.count + content.body.readableBytes
            let head = sectionHead(cid, byteCount: byteCount) + content.prefix
            return FragmentBlock(cid: cid, head: ByteBuffer(bytes: head), body: content.body)
        }
    }

    /// Returns the index of the first section that is not an intact block of the given length.
    static func firstCorrupt(of sections: [UnsafeRawBufferPointer], blockByteCount: Int) -> Int? {
        let expected = FragmentLayout.sectionByteCount(blockByteCount)
        if let index = sections.firstIndex(where: { $0.count != expected }) { return index }
        let blocks = sections.map { UnsafeRawBufferPointer(rebasing: $0.suffix(blockByteCount)) }
        let hashed = BatchSHA256.digests(of: blocks).map(cid(digest:))
        return sections.indices.first {
            !sections[$0].starts(with: sectionHead(hashed[$0], byteCount: blockByteCount))
        }
    }

    private static var empty: UnsafeRawBufferPointer { .init(start: nil, count: 0) }

    private static func sectionHead(_ cid: CID, byteCount: Int) -> [UInt8] {
        var head: [UInt8] = []
        CARWriter.appendSectionHead(cid, blockByteCount: byteCount, to: &head)
        return head
    }

    private static func cid(digest: [UInt8]) -> CID {
        digest.withUnsafeBytes {
            CID(version: .v1, codec: .raw, hashFunction: .sha2_256, digest: $0)
        }
    }
}

extension FragmentBlock.Content {
    init(cell: ByteBuffer, fragment: Int, row: Int, of layout: FragmentLayout) {
        self.init(prefix: layout.cellPrefix(fragment: fragment, row: row), body: cell)
    }
}
