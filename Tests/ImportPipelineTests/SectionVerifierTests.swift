import Testing

@testable import ImportPipeline
@testable import Multiformats
@testable import PosixIO

struct SectionVerifierTests {
    private typealias Section = CARReader.Section

    @Test(arguments: [(spareCount: 0, batchCount: 2), (3, 5), (100, 10)])
    func pendingBatchesAreBoundedByTheSparesAndTheWorkers(spareCount: Int, batchCount: Int) throws {
        let workers = try WorkerPool(name: "test", threadCount: 8)
        let gate = Monitor(false)
        for _ in 0..<8 { workers.submit { gate.wait { $0 ? () : nil } } }
        defer {
            gate.withLock { $0 = true }
            gate.wakeAll()
        }
        let verifier = SectionVerifier(workers: workers, slabs: SlabPool(spareCount: spareCount))
        for section in try sections(count: 20, byteCount: 10) where verifier.prepare() {
            verifier.append(section)
            verifier.submit()
        }
        #expect(verifier.pendingBatchCount == batchCount)
    }

    @Test(arguments: [(spareCount: 0, largest: 2), (12, 16)])
    func sectionsKeepTheirOrderAndSparesFillTheLanes(spareCount: Int, largest: Int) async throws {
        let slabs = SlabPool(spareCount: spareCount)
        let input = try sections(count: 40, byteCount: 1 << 20)
        let batches = try await verify(input, slabs: slabs)
        #expect(batches.joined().map(\.cid) == input.map(\.cid))
        #expect(batches.map(\.count).max() == largest)
        #expect(slabs.spares.acquire(spareCount) && !slabs.spares.acquire())
    }

    @Test func theFirstCorruptBlockIsReported() async throws {
        var input = try sections(count: 12, byteCount: 1 << 20)
        for index in [5, 8] {
            input[index] = Section(cid: input[index].cid, block: [0], offset: UInt64(index))
        }
        let mismatch = await #expect(throws: SectionVerifier.Mismatch.self) {
            try await verify(input, slabs: SlabPool(spareCount: 12))
        }
        #expect(mismatch?.offset == 5)
    }

    private func sections(count: UInt8, byteCount: Int) throws -> [Section] {
        try (0..<count).map { number in
            let block = [UInt8](repeating: number, count: byteCount)
            let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, block)
            return Section(cid: cid, block: block, offset: UInt64(number))
        }
    }

    private func verify(_ sections: [Section], slabs: SlabPool) async throws -> [[Section]] {
        let verifier = SectionVerifier(
            workers: try WorkerPool(name: "test", threadCount: 4), slabs: slabs, laneCount: 16)
        var batches: [[Section]] = []
        for section in sections {
            while !verifier.prepare() { batches.append(try await verifier.takeOldest()) }
            verifier.append(section)
        }
        verifier.submit()
        while verifier.pendingBatchCount > 0 { batches.append(try await verifier.takeOldest()) }
        return batches
    }
}
