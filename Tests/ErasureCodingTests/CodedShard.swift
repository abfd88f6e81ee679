import ErasureCoding
import Multiformats
import NIOCore
import ShardPlanner
import VectorInputs

/// A shard file with one block, and its fragment files from the production encoder.
struct CodedShard {
    let shard: [UInt8]
    let fragments: [[UInt8]]
    let layout: FragmentLayout

    init(
        _ k: Int, _ m: Int, blockByteCount: Int, pieceByteCount: Int = 100_003,
        format: FragmentFormat = .xxh3Cells
    ) throws {
        var block = [UInt8](0...250)
        while block.count < blockByteCount { block += block }
        block = Array(block.prefix(blockByteCount))
        let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, block)
        let shard = try Self.file(of: [(cid, block)])
        var encoder = FragmentEncoder(
            try ErasureCodec(dataCount: k, parityCount: m), format: format)
        var batches: [RowBatch] = []
        for start in stride(from: 0, to: shard.count, by: pieceByteCount) {
            batches += encoder.append(ByteBuffer(bytes: shard[start...].prefix(pieceByteCount)))
        }
        let end = try encoder.finish(header: Array(shard.prefix(FragmentLayout.headerByteCount)))
        if let batch = end.batch { batches.append(batch) }
        let blocks = batches.map { $0.encode() } + [end.trailers.map { [$0] }]
        self.shard = shard
        fragments = try (0..<k + m).map { number in try Self.file(blocks.flatMap { $0[number] }) }
        layout = encoder.layout
    }

    func sections(row: Int, of sources: [Int]) -> [[UInt8]] {
        sources.map { Array(fragments[$0][layout.sectionRange(row: row)]) }
    }

    static func file(_ blocks: [FragmentBlock]) throws -> [UInt8] {
        try file(
            of: blocks.map { block in
                let afterLength = Array(buffer: block.head).drop { $0 >= 0x80 }.dropFirst()
                let prefix = afterLength.dropFirst(block.cid.byteCount)
                return (block.cid, Array(prefix) + Array(buffer: block.body))
            })
    }

    private static func file(of blocks: [(CID, [UInt8])]) throws -> [UInt8] {
        let root = try ListNode.blocks(for: blocks.map { $0.0 })[0]
        return CARWriter.indexedArchive(
            roots: [root.cid], blocks: blocks + [(root.cid, root.bytes)])
    }
}
