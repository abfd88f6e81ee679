import Multiformats
import PosixIO

/// Verifies the sections of a CAR on several workers, and returns them in their original order.
///
/// One task uses it. That task calls `takeOldest` until `prepare` succeeds, and then appends a section.
package final class SectionVerifier {
    package struct Mismatch: Error {
        package let cid: CID
        package let offset: UInt64
    }

    private let workers: WorkerPool
    private let share: SlabShare
    private let laneCount: Int
    private var batch: BlockBatch<CARReader.Section>
    /// The units of `batch`; 0 until `prepare` has acquired one.
    private var unitCount = 0
    private var pending: [(sections: Completion<[CARReader.Section]>, unitCount: Int)] = []
    private var totalByteCount = 0
    package private(set) var takenBatchCount = 0

    package init(workers: WorkerPool, slabs: SlabPool, laneCount: Int = BatchSHA256.laneCount) {
        self.workers = workers
        self.laneCount = laneCount
        share = SlabShare(of: slabs, workers: workers)
        batch = BlockBatch(laneCount: laneCount)
    }

    package var pendingBatchCount: Int { pending.count }

    /// - Returns: `false` if the oldest batch is verified, or must be awaited before more is appended.
    package func prepare() -> Bool {
        guard pending.first?.sections.isDone != true else { return false }
        guard unitCount == 0 else { return true }
        let isSaturated = share.saturatesWorkers(
            batchCount: pending.count, unitCount: pending.reduce(0) { $0 + $1.unitCount })
        guard !isSaturated, share.acquire(1) else { return false }
        unitCount = 1
        return true
    }

    package func append(_ section: CARReader.Section) {
        precondition(unitCount > 0, "`prepare` comes first")
        batch.append(section)
        totalByteCount += section.block.count
        if batch.isFull, !extendBatch() { submit() }
    }

    /// Starts verifying the sections that were appended so far.
    package func submit() {
        guard !batch.isEmpty else { return }
        let full = exchange(&batch, with: BlockBatch(laneCount: laneCount))
        let sections = workers.start {
            guard let corrupt = try full.firstMismatch() else { return full.blocks }
            throw Mismatch(cid: corrupt.cid, offset: corrupt.offset)
        }
        pending.append((sections, exchange(&unitCount, with: 0)))
    }

    /// Waits for the oldest pending batch. Store its sections before the next `prepare`, which reuses
    /// their share of the memory.
    ///
    /// - Throws: `Mismatch` for its first corrupt block, or `HashError`.
    package func takeOldest() async throws -> [CARReader.Section] {
        let oldest = pending.removeFirst()
        defer { share.release(oldest.unitCount) }
        takenBatchCount += 1
        return try await oldest.sections.value()
    }

    /// Keeps a batch of large blocks open until it fills the lanes, if the pool has enough spares.
    /// Short archives keep small batches, which reach the workers sooner.
    private func extendBatch() -> Bool {
        let count = batch.blocks.count
        guard count < laneCount,
            let wanted = SlabPool.wideUnitCount(
                blockByteCount: batch.byteCount / count, laneCount: laneCount),
            totalByteCount >= wanted * SlabPool.unitByteCount
        else { return false }
        guard wanted > unitCount else { return true }
        guard share.acquire(wanted - unitCount) else { return false }
        unitCount = wanted
        return true
    }
}
