import Multiformats
import ShardPlanner

/// A cell or trailer of a fragment file. Its pointers are valid as long as the value is alive.
package struct FragmentBlock: Sendable {
    package let cid: CID
    private let buffer: SectionBuffer

    package var bytes: UnsafeRawBufferPointer { UnsafeRawBufferPointer(buffer.block) }
    /// The block as a CAR section: length, CID and `bytes`.
    package var section: UnsafeRawBufferPointer { UnsafeRawBufferPointer(buffer.section) }

    /// Hashes the blocks and completes their sections. The buffers must not change afterwards.
    static func seal(_ buffers: [SectionBuffer]) -> [FragmentBlock] {
        let hashed = cids(of: buffers.map { UnsafeRawBufferPointer($0.block) })
        return zip(hashed, buffers).map { cid, buffer in
            buffer.section.copyBytes(from: head(cid, byteCount: buffer.block.count))
            return FragmentBlock(cid: cid, buffer: buffer)
        }
    }

    /// Returns the index of the first section that is not an intact block of the given length.
    static func firstCorrupt(of sections: [UnsafeRawBufferPointer], blockByteCount: Int) -> Int? {
        let expected = FragmentLayout.sectionByteCount(blockByteCount)
        if let index = sections.firstIndex(where: { $0.count != expected }) { return index }
        let hashed = cids(
            of: sections.map { UnsafeRawBufferPointer(rebasing: $0.suffix(blockByteCount)) })
        return sections.indices.first {
            !sections[$0].starts(with: head(hashed[$0], byteCount: blockByteCount))
        }
    }

    private static func head(_ cid: CID, byteCount: Int) -> [UInt8] {
        var head: [UInt8] = []
        CARWriter.appendSectionHead(cid, blockByteCount: byteCount, to: &head)
        return head
    }

    private static func cids(of blocks: [UnsafeRawBufferPointer]) -> [CID] {
        BatchSHA256.digests(of: blocks).map { digest in
            digest.withUnsafeBytes {
                CID(version: .v1, codec: .raw, hashFunction: .sha2_256, digest: $0)
            }
        }
    }
}
