import Testing

@testable import Multiformats

struct BlockBatchTests {
    private typealias Batch = BlockBatch<CARReader.Section>

    @Test func verdictsIdentifyEachCorruptBlockAmongMixedHashFunctions() throws {
        let functions: [HashFunction] = [.sha2_256, .sha2_256, .blake3, .sha2_256, .identity]
        let expected = (0..<400).map { $0 % 7 != 3 }
        let sections = try expected.enumerated().map { number, isIntact in
            try section(number, function: functions[number % 5], isIntact: isIntact)
        }
        #expect(try Batch(sections).verdicts() == expected)
        #expect(try Batch(sections).firstMismatch() == sections[3])
    }

    @Test(arguments: [0, 1, 16, 1024])
    func intactBlocksHaveNoMismatch(count: Int) throws {
        #expect(try Batch((0..<count).map { try section($0) }).firstMismatch() == nil)
    }

    @Test func aTruncatedDigestIsRejected() throws {
        let intact = try section(1)
        let truncated = intact.cid.withDigest { digest in
            Array(digest.prefix(20)).withUnsafeBytes {
                CID(version: .v1, codec: .raw, hashFunction: .sha2_256, digest: $0)
            }
        }
        let batch = Batch([intact, .init(cid: truncated, block: intact.block, offset: 0)])
        #expect(throws: HashError.digestLength(.sha2_256, byteCount: 20)) { try batch.verdicts() }
    }

    @Test(arguments: [
        (laneCount: 16, blockByteCount: 256 << 10, blockCount: 16),
        (laneCount: 16, blockByteCount: 1 << 20, blockCount: 2),
        (laneCount: 16, blockByteCount: 400 << 10, blockCount: 11),
        (laneCount: 16, blockByteCount: 10, blockCount: 1024),
        (laneCount: 2, blockByteCount: 256 << 10, blockCount: 4),
        (laneCount: 2, blockByteCount: 1 << 20, blockCount: 2),
    ])
    func aBatchFillsTheLanesWithinItsLimits(laneCount: Int, blockByteCount: Int, blockCount: Int)
        throws
    {
        let bytes = [UInt8](repeating: 0, count: blockByteCount)
        let block = CARReader.Section(cid: try section(0).cid, block: bytes, offset: 0)
        var batch = Batch(laneCount: laneCount)
        while !batch.isFull { batch.append(block) }
        #expect(batch.blocks.count == blockCount)
    }

    private func section(
        _ number: Int, function: HashFunction = .sha2_256, isIntact: Bool = true
    ) throws -> CARReader.Section {
        var bytes = Array(String(repeating: "\(number)", count: 1 + number % 30).utf8)
        let cid = try BlockHasher(function).cid(version: .v1, codec: .raw, bytes)
        if !isIntact { bytes[bytes.count - 1] ^= 1 }
        return CARReader.Section(cid: cid, block: bytes, offset: UInt64(number))
    }
}
