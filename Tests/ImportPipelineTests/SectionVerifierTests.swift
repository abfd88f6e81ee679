import Testing

@testable import ImportPipeline
@testable import Multiformats
@testable import PosixIO

struct SectionVerifierTests {
    @Test(arguments: [0, 3, 100], [HashFunction.sha2_256, .sha2_512])
    func sectionsKeepTheirOrderWithinTheShare(spareCount: Int, function: HashFunction) async throws
    {
        let slabs = SlabPool(spareCount: spareCount)
        let input = try read(archive(Array(repeating: 1 << 20, count: 24), function: function))
        let verified = try await verify(input, slabs: slabs, batchLimit: 4 + spareCount)
        #expect(verified == input.map(\.cid))
        #expect(slabs.spares.acquire(spareCount) && !slabs.spares.acquire())
    }

    @Test func theFirstCorruptBlockIsReported() async throws {
        var bytes = try archive(Array(repeating: 1 << 20, count: 12))
        for index in [5, 8] { bytes[index << 20 + 5000] ^= 1 }
        let input = try read(bytes)
        let mismatch = await #expect(throws: SectionVerifier.Mismatch.self) {
            try await verify(input, slabs: SlabPool(spareCount: 12), batchLimit: 16)
        }
        #expect(mismatch?.offset == input[5].offset)
    }

    /// A journal of an earlier release has the state and the pending bytes of a `CARReader`.
    @Test(arguments: [[0, 70, 0, 3], [2 << 20, 5, 1 << 20, 1_500_000, 0, 2 << 20]])
    func aReaderResumesAtAnyByteLikeACARReader(byteCounts: [Int]) throws {
        let bytes = try archive(byteCounts)
        let expected = try read(bytes)
        #expect(expected.map(\.block.count) == byteCounts)
        for cut in stride(from: 0, to: bytes.count, by: bytes.count < 1000 ? 1 : 700_001) {
            var (plain, first) = (CARReader(), SectionReader())
            _ = try bytes[..<cut].withUnsafeBytes { try plain.feed($0) }
            var sections = try read(bytes[..<cut], with: &first)
            let isEqual = first.state == plain.state && first.pending == plain.pending
            #expect(isEqual)
            var second = SectionReader(resuming: first.state, pending: first.pending)
            sections += try read(bytes[cut...], with: &second)
            try second.finish()
            #expect(sections.map(\.offset) == expected.map(\.offset))
            #expect(try BlockBatch(sections).firstMismatch() == nil)
        }
    }

    private func archive(_ byteCounts: [Int], function: HashFunction = .sha2_256) throws -> [UInt8]
    {
        var bytes: [UInt8] = []
        for (number, byteCount) in byteCounts.enumerated() {
            let block = [UInt8](repeating: UInt8(number), count: byteCount)
            let cid = try BlockHasher(function).cid(version: .v1, codec: .raw, block)
            if number == 0 { bytes = CARHeader(roots: [cid]).encoded }
            CARWriter.appendSectionHead(cid, blockByteCount: byteCount, to: &bytes)
            bytes += block
        }
        return bytes
    }

    private func read(_ bytes: [UInt8]) throws -> [PooledSection] {
        var reader = SectionReader()
        return try read(bytes[...], with: &reader)
    }

    private func read(_ bytes: ArraySlice<UInt8>, with reader: inout SectionReader) throws
        -> [PooledSection]
    {
        try bytes.withUnsafeBytes { try reader.feed($0) }.compactMap {
            if case .section(let section) = $0 { section } else { nil }
        }
    }

    private func verify(_ sections: [PooledSection], slabs: SlabPool, batchLimit: Int) async throws
        -> [CID]
    {
        let verifier = SectionVerifier(
            workers: try WorkerPool(name: "test", threadCount: 4), slabs: slabs)
        var verified: [PooledSection] = []
        for section in sections {
            while !verifier.prepare(for: section) { verified += try await verifier.takeOldest() }
            #expect(verifier.pendingBatchCount < batchLimit)
            verifier.append(section)
        }
        verifier.submit()
        while verifier.pendingBatchCount > 0 { verified += try await verifier.takeOldest() }
        return verified.map(\.cid)
    }
}
