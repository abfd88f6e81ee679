import Multiformats
import Testing

struct CARWriterTests {
    @Test func resumesAtEveryOffset() throws {
        let hasher = try BlockHasher(.sha2_256)
        let blocks = try [[], [1, 2, 3], [UInt8](repeating: 7, count: 200)].map {
            (cid: try hasher.cid(version: .v1, codec: .raw, $0), bytes: $0)
        }
        let roots = [blocks[0].cid]
        let whole = blocks.reduce(CARHeader(roots: roots).encoded) {
            $0 + CARWriter.sectionHead($1.cid, blockByteCount: $1.bytes.count) + $1.bytes
        }
        for start in 0...whole.count {
            for skipsSections in [false, true] {
                var (writer, written) = (CARWriter(from: start), [UInt8]())
                let output: CARWriter.Output = { bytes, offset in
                    #expect(offset == start + written.count)
                    written += bytes
                }
                try writer.writeHeader(roots: roots, to: output)
                for (cid, bytes) in blocks {
                    let length = CARWriter.sectionByteCount(cid, blockByteCount: bytes.count)
                    if skipsSections, length <= writer.pendingOmission {
                        writer.skipSection(cid, blockByteCount: bytes.count)
                    } else {
                        try writer.writeSection(cid, bytes, to: output)
                    }
                }
                #expect(written == Array(whole[start...]))
                #expect(writer.position == whole.count)
            }
        }
    }
}
