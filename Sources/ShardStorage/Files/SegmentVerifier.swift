import Multiformats
import PosixIO

/// Verifies received blocks in their segments, on workers, while the next segments fill. One task
/// uses it.
///
/// Each full segment that waits for its verification counts as a spare of the pool. Without a
/// spare, the caller waits instead.
final class SegmentVerifier {
    private typealias Batch = BlockBatch<BorrowedSection>

    /// Enough for sixteen blocks of 1 MiB.
    private static let batchSegmentLimit = 8
    private static let inlineByteLimit = 64 << 10

    private let spares: Quota
    private let hashers: WorkerPool
    private let laneCount: Int
    /// Four workers hash faster than one connection delivers.
    private let inFlightLimit = min(4, MemoryBudget.current.processorCount)
    private var batch: Batch
    /// The memory of `batch`.
    private var segments: [AlignedBuffer] = []
    /// The spares acquired for `segments`.
    private var spareCount = 0
    /// In the order of the file, so that the first corrupt block is the one reported.
    private var inFlight: [Completion<Void>] = []

    init(pool: SegmentPool, hashers: WorkerPool, laneCount: Int) {
        spares = pool.spares
        self.hashers = hashers
        self.laneCount = laneCount
        batch = Batch(laneCount: laneCount)
    }

    deinit { spares.release(spareCount) }

    /// Adds a section, whose block the caller must fill before the next call.
    func append(_ section: BorrowedSection, in segment: AlignedBuffer) {
        batch.append(section)
        if segments.last !== segment { segments.append(segment) }
    }

    /// Starts the batch if it is complete. Call it before each `append`.
    ///
    /// - Throws: The error of an earlier batch.
    func prepareForSection(inNewSegment: Bool) async throws {
        if inNewSegment, !batch.isEmpty {
            guard try await acquireSpare() else { return try await finish() }
            if !shouldExtendBatch { try await startBatch() }
        }
        if batch.blocks.count >= Batch.maximumBlockCount { try await startBatch() }
    }

    /// Returns when every section so far has matched its CID.
    func finish() async throws {
        // The hand-off to a worker costs more than hashing this much.
        if inFlight.isEmpty, spareCount == 0,
            batch.blocks.reduce(0, { $0 + $1.block.count }) <= Self.inlineByteLimit
        {
            defer { (batch, segments) = (Batch(laneCount: laneCount), []) }
            return try batch.verify()
        }
        if !batch.isEmpty { try await startBatch() }
        while !inFlight.isEmpty { try await inFlight.removeFirst().value() }
    }

    /// Whether lanes are idle, and more segments like those so far would fill them within the limit.
    private var shouldExtendBatch: Bool {
        let blockCount = batch.blocks.count
        return blockCount < laneCount
            && segments.count * laneCount <= Self.batchSegmentLimit * blockCount
    }

    /// Waits for the spares of earlier batches, which is cheaper than hashing with idle lanes.
    private func acquireSpare() async throws -> Bool {
        while !spares.acquire() {
            guard !inFlight.isEmpty else { return false }
            try await inFlight.removeFirst().value()
        }
        spareCount += 1
        return true
    }

    private func startBatch() async throws {
        while let oldest = inFlight.first, oldest.isDone || inFlight.count >= inFlightLimit {
            try await inFlight.removeFirst().value()
        }
        inFlight.append(
            hashers.start { [batch, segments, spares, spareCount] in
                defer { spares.release(spareCount) }
                try withExtendedLifetime(segments) { try batch.verify() }
            })
        batch = Batch(laneCount: laneCount)
        segments = []
        spareCount = 0
    }
}
