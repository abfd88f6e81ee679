import Hashing
import Multiformats
import PosixIO

/// Verifies the sections of a CAR on other threads, and returns them in their original order.
///
/// One task uses it. That task calls `takeOldest` until `prepare` succeeds, and then appends a section.
package final class SectionVerifier {
    package struct Mismatch: Error {
        package let cid: CID
        package let offset: UInt64
    }

    private typealias Batch = BlockBatch<PooledSection>

    private struct Pending {
        let ticket: HashTicket
        let sections: Completion<[PooledSection]>
        let blockCount: Int
    }

    private let workers: WorkerPool
    private let share: SlabShare
    /// The sections of one slab, which counts as a unit of the share.
    private var batch = Batch()
    /// `nil` until `prepare` has acquired the unit.
    private var ticket: HashTicket?
    private var pending: [Pending] = []
    /// Whether a batch has been submitted since the last one was taken.
    private var isBatchDue = false
    package private(set) var takenBatchCount = 0

    package init(workers: WorkerPool, slabs: SlabPool) {
        self.workers = workers
        share = SlabShare(of: slabs, workers: workers)
    }

    package var pendingBatchCount: Int { pending.count }

    /// Like `ImportPipeline.prepare`, it releases one verified batch for each new one.
    ///
    /// - Returns: `false` if the oldest batch must be taken before more is appended.
    package func prepare(for section: PooledSection) -> Bool {
        if batch.blocks.last?.memory !== section.memory { submit() }
        guard ticket == nil else { return true }
        if isBatchDue, pending.first?.sections.isDone == true { return false }
        let isSaturated = share.saturatesWorkers(
            batchCount: pending.count, blockCount: pending.reduce(0) { $0 + $1.blockCount })
        guard !isSaturated, share.acquire(1) else { return false }
        ticket = HashTicket(isBulk: takenBatchCount + pending.count > 0)
        return true
    }

    package func append(_ section: PooledSection) {
        precondition(ticket != nil, "`prepare` comes first")
        batch.append(section)
        if batch.blocks.count >= Batch.maximumBlockCount { submit() }
    }

    /// Starts verifying the sections that were appended so far.
    package func submit() {
        guard !batch.isEmpty, let ticket = ticket.take() else { return }
        let full = exchange(&batch, with: Batch())
        let sections = ticket.verify(full, otherwiseOn: workers) { verdicts in
            guard let index = verdicts.firstIndex(of: false) else { return full.blocks }
            throw Mismatch(cid: full.blocks[index].cid, offset: full.blocks[index].offset)
        }
        isBatchDue = true
        pending.append(Pending(ticket: ticket, sections: sections, blockCount: full.blocks.count))
    }

    /// Waits for the oldest pending batch. Store its sections before the next `prepare`, which reuses
    /// their share of the memory.
    ///
    /// - Throws: `Mismatch` for its first corrupt block, or `HashError`.
    package func takeOldest() async throws -> [PooledSection] {
        let oldest = pending.removeFirst()
        defer { share.release(1) }
        takenBatchCount += 1
        isBatchDue = false
        return try await oldest.ticket.wait(for: oldest.sections)
    }
}
