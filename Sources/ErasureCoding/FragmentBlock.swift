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
    }

    package let cid: CID
    /// The start of the block's CAR section: length, CID and the position prefix of a cell.
    package let head: ByteBuffer
    /// The rest of the section.
    package let body: ByteBuffer

    /// Hashes the blocks together.
    static func seal(_ contents: [Content]) -> [FragmentBlock] {
        let prefixes = contents.map { ByteBuffer(bytes: $0.prefix) }
        let hashed = prefixes.withReadableBytes { prefixes in
            contents.map(\.body).withReadableBytes { cids(of: Array(zip(prefixes, $0))) }
        }
        return zip(hashed, contents).map { cid, content in
            let byteCount = content.prefix.count + content.body.readableBytes
            let head = sectionHead(cid, byteCount: byteCount) + content.prefix
            return FragmentBlock(cid: cid, head: ByteBuffer(bytes: head), body: content.body)
        }
    }

    /// Returns the index of the first section that is not an intact block of the given length.
    static func firstCorrupt(of sections: [UnsafeRawBufferPointer], blockByteCount: Int) -> Int? {
        let expected = FragmentLayout.sectionByteCount(blockByteCount)
        if let index = sections.firstIndex(where: { $0.count != expected }) { return index }
        let hashed = cids(
            of: sections.map {
                (empty, UnsafeRawBufferPointer(rebasing: $0.suffix(blockByteCount)))
            }
        )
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

    private static func cids(
        of blocks: [(UnsafeRawBufferPointer, UnsafeRawBufferPointer)]
    ) -> [CID] {
        BatchSHA256.digests(ofParts: blocks.map { ($0, $1, empty) }).map { digest in
            digest.withUnsafeBytes {
                CID(version: .v1, codec: .raw, hashFunction: .sha2_256, digest: $0)
            }
        }
    }
}

extension FragmentBlock.Content {
    init(cell: ByteBuffer, fragment: Int, row: Int, of layout: FragmentLayout) {
        self.init(prefix: layout.cellPrefix(fragment: fragment, row: row), body: cell)
    }
}
