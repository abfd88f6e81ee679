import Foundation
import Multiformats
import NIOCore
import ShardPlanner
import ShardStorage
import Testing

@testable import ErasureCoding

struct FragmentCodingTests {
    private struct Vectors: Decodable {
        struct Case: Decodable {
            let k: Int
            let m: Int
            let blockByteCount: Int
            let format: UInt8
            let sha256: [String]
        }

        let cases: [Case]
    }

    @Test func fragmentFilesMatchAnIndependentImplementation() throws {
        let url = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
            .appendingPathComponent("Vectors/fragments.json")
        let cases = try JSONDecoder().decode(Vectors.self, from: Data(contentsOf: url)).cases
        #expect(!cases.isEmpty)
        let hasher = try BlockHasher(.sha2_256)
        for vector in cases {
            let format = try #require(FragmentFormat(rawValue: vector.format))
            let coded = try CodedShard(
                vector.k, vector.m, blockByteCount: vector.blockByteCount, format: format)
            let digests = try coded.fragments.map { file in
                Hexadecimal.text(try file.withUnsafeBytes { try hasher.digest($0) })
            }
            #expect(digests == vector.sha256)
            #expect(coded.fragments[0].count == coded.layout.fileByteCount)
        }
    }

    @Test(arguments: [1, 7, 110, 111])
    func anySplitOfTheInputGivesTheSameFragments(piece: Int) throws {
        let whole = try CodedShard(3, 2, blockByteCount: 500)
        let split = try CodedShard(3, 2, blockByteCount: 500, pieceByteCount: piece)
        #expect(split.fragments == whole.fragments)
    }

    /// Three batches of 4+2 have 6 MiB.
    @Test(arguments: [-1, 0, 1])
    func aShardOfSeveralBatchesIsRestoredFromParity(excess: Int) throws {
        let byteCount = (6 << 20) + excess
        let coded = try CodedShard(4, 2, blockByteCount: byteCount - 341, pieceByteCount: 2_105_344)
        try #require(coded.shard.count == byteCount)
        let sources = [1, 2, 4, 5]
        let decoder = try FragmentDecoder(coded.layout, sources: sources)
        let header = Array(coded.shard.prefix(FragmentLayout.headerByteCount))
        for row in 0..<coded.layout.rowCount {
            let bytes = try decoder.shardBytes(
                row: row, sections: coded.sections(row: row, of: sources), header: header)
            #expect(Data(bytes) == Data(coded.shard[coded.layout.shardRange(row: row)]))
        }
    }

    @Test(arguments: [(2, 1), (4, 2), (10, 4), (16, 4)])
    func aBatchIsNoBurstAndSharesItsDataCells(k: Int, m: Int) throws {
        let cell = FragmentLayout.cellByteCount
        let input = ByteBuffer(repeating: 7, count: 20 * cell)
        var encoder = FragmentEncoder(
            try ErasureCodec(dataCount: k, parityCount: m), format: .xxh3Cells)
        let batches = encoder.append(input)
        let fragments = try #require(batches.first).encode()
        #expect(fragments.joined().count == max(12, k + m))
        func address(_ buffer: ByteBuffer) -> Int {
            buffer.withUnsafeReadableBytes { Int(bitPattern: $0.baseAddress) }
        }
        // The first cell of fragment 0 is a copy without the header.
        for (row, block) in fragments[1].enumerated() {
            #expect(address(block.body) == address(input) + (row * k + 1) * cell)
        }
    }

    @Test func decodingMatricesAreReusedAndBounded() throws {
        let matrices = DecodingMatrices()
        let layout = FragmentLayout(
            dataCount: 2, parityCount: 22, shardByteCount: 1000, format: .xxh3Cells)
        for target in [0, 1, 0, 1] {
            _ = try matrices.matrix(for: target, from: [2, 3], of: layout)
        }
        #expect(matrices.count == 2)
        for source in 1..<24 {
            for target in 0..<24 {
                _ = try matrices.matrix(for: target, from: [0, source], of: layout)
            }
        }
        #expect(matrices.count <= DecodingMatrices.capacity)
    }

    @Test(arguments: FragmentFormat.allCases)
    func anyFourOfSixFragmentsRestoreTheShardAndTheOtherTwo(format: FragmentFormat) throws {
        let coded = try CodedShard(4, 2, blockByteCount: 1_100_001, format: format)
        let rows = 0..<coded.layout.rowCount
        for mask in 0..<64 where mask.nonzeroBitCount == 4 {
            let sources = [3, 5, 0, 4, 2, 1].filter { (number: Int) in mask & (1 << number) != 0 }
            let decoder = try FragmentDecoder(coded.layout, sources: sources)
            let trailer = try FragmentTrailer(
                section: Array(coded.fragments[sources[0]][coded.layout.trailerSectionRange]))
            let sections = rows.map { coded.sections(row: $0, of: sources) }
            let shard: [UInt8] = try rows.flatMap {
                try decoder.shardBytes(row: $0, sections: sections[$0], header: trailer.header)
            }
            #expect(Data(shard) == Data(coded.shard))
            for lost in 0..<6 where !sources.contains(lost) {
                let cells = try rows.map {
                    try decoder.rebuild(fragment: lost, row: $0, sections: sections[$0])
                }
                let file = try CodedShard.file(cells + [trailer.block(forFragment: lost)])
                #expect(Data(file) == Data(coded.fragments[lost]))
            }
        }
    }

    @Test(arguments: FragmentFormat.allCases)
    func theDecoderNamesAFlippedTruncatedOrSwappedSource(format: FragmentFormat) throws {
        let coded = try CodedShard(2, 2, blockByteCount: 500, format: format)
        let decoder = try FragmentDecoder(coded.layout, sources: [0, 3])
        let sections = coded.sections(row: 0, of: [0, 1, 2, 3])
        var flipped = sections[3]
        flipped[100] ^= 1
        for damaged in [flipped, Array(sections[3].dropLast()), [], sections[2]] {
            let error = #expect(throws: ErasureError.self) {
                try decoder.rebuild(fragment: 1, row: 0, sections: [sections[0], damaged])
            }
            #expect(error?.description.hasPrefix("fragment 3 is corrupt") == true)
        }
    }

    @Test func piecesLocateShardBytesInDataFragments() throws {
        let coded = try CodedShard(3, 1, blockByteCount: 900_001)
        let ranges: [Range<Int>] = [110..<coded.shard.count, 262_143..<262_145, 786_431..<850_000]
        for range in ranges {
            let bytes: [UInt8] = coded.layout.pieces(of: range).flatMap {
                coded.fragments[$0.fragment][$0.fileRange]
            }
            #expect(Data(bytes) == Data(coded.shard[range]))
        }
    }

    @Test(arguments: [22, 23, 255, 5983, 5984, 5985, 11_969], FragmentFormat.allCases)
    func offsetsAccountForListNodes(rowCount: Int, format: FragmentFormat) throws {
        let cell = FragmentLayout.cellByteCount
        let layout = FragmentLayout(
            dataCount: 2, parityCount: 1, shardByteCount: 2 * cell * rowCount, format: format)
        let other = try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, [UInt8]())
        let cellCID = format == .xxh3Cells ? CellChecksum().cid : other
        let list = ListNodeBuilder()
        var index = MultihashIndexBuilder()
        var offset = FragmentLayout.headerByteCount
        func append(_ byteCount: Int, as cid: CID) {
            index.add(cid, offset: 0)
            offset += CARWriter.sectionByteCount(cid, blockByteCount: byteCount)
        }
        for row in 0...rowCount {
            let range = row < rowCount ? layout.sectionRange(row: row) : layout.trailerSectionRange
            try #require(range.lowerBound == offset)
            let cid = row < rowCount ? cellCID : other
            append(row < rowCount ? 8 + cell : FragmentLayout.trailerByteCount, as: cid)
            if let leaf = try list.append(cid) { append(leaf.bytes.count, as: other) }
        }
        let end = list.finish()
        for node in end.blocks { append(node.bytes.count, as: other) }
        #expect(layout.depth == end.depth)
        #expect(layout.fileByteCount == offset + index.encoded().count)
        let reserved = try ErasureScheme(parsing: "2+1")
            .largestFragmentByteCount(shardByteCount: layout.shardByteCount)
        #expect(layout.fileByteCount <= reserved)
    }

    @Test func aChecksumNamesNoBlock() {
        let empty = UnsafeRawBufferPointer(start: nil, count: 0)
        #expect(throws: HashError.unavailable(FragmentFormat.checksumFunction)) {
            try BlockVerifier().verify(CellChecksum().cid, empty)
        }
    }

    @Test func invalidSchemesAndSourcesAreRejected() throws {
        for (k, m) in [(0, 1), (1, 0), (30, 3), (Int.max, Int.max)] {
            #expect(throws: ErasureError.invalidScheme(dataCount: k, parityCount: m)) {
                try ErasureCodec(dataCount: k, parityCount: m)
            }
        }
        let codec = try ErasureCodec(dataCount: 2, parityCount: 1)
        for sources in [[0], [1, 1], [0, 3], [-1, 0], [0, 1, 2]] {
            #expect(throws: ErasureError.self) { try codec.decoder(sources: sources, targets: [0]) }
        }
    }
}
