import Multiformats

extension CARWriter {
    /// A whole CARv2 in memory: the CARv1 right behind the header, no padding, and an index of
    /// kind MultihashIndexSorted, as go-car writes it.
    package static func indexedArchive(roots: [CID], blocks: [(CID, [UInt8])]) -> [UInt8] {
        var index = MultihashIndexBuilder()
        var offset = UInt64(CARHeader(roots: roots).encoded.count)
        for (cid, block) in blocks {
            index.add(cid, offset: offset)
            offset += UInt64(sectionByteCount(cid, blockByteCount: block.count))
        }
        let header = CARv2.Header(dataByteCount: offset)
        return header.encoded + archive(roots: roots, blocks: blocks) + index.encoded()
    }
}
