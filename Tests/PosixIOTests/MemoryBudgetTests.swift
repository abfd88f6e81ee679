import Testing

@testable import PosixIO

struct MemoryBudgetTests {
    /// Sizes are in MiB.
    @Test(arguments: [
        (processors: 1, limit: 8192, budget: 256), (2, 65_536, 256), (2, 512, 256),
        (8, 65_536, 1024), (128, 1 << 20, 4096), (32, 4096, 1024), (32, 384, 192), (2, 100, 128),
    ])
    func theDefaultFollowsTheProcessorsAndTheLimit(processors: Int, limit: Int, budget: Int) {
        #expect(
            MemoryBudget.automatic(processorCount: processors, limitByteCount: limit << 20)
                == MemoryBudget(byteCount: budget << 20, processorCount: processors))
    }

    @Test func thePoolReleasesOnlyMemoryThatStayedIdleBetweenTwoSweeps() {
        let pool = MappingPool(idleByteLimit: 16 << 20)
        for byteCount in [1, 1 << 20] { _ = AlignedBuffer.pooled(byteCount: byteCount, from: pool) }
        pool.trimUnused()
        _ = AlignedBuffer.pooled(byteCount: 1, from: pool)
        pool.trimUnused()
        #expect(pool.idleByteCount == MappingPool.capacity(for: 1))
        pool.trimUnused()
        #expect(pool.idleByteCount == 0)
    }
}
