import AsyncSupport
import Hashing
import Multiformats
import PosixIO

/// Verifies received blocks in their segments, on other threads, while the next segments fill. One
/// task uses it.
///
/// Each full segment that waits for its verification counts as a spare of the pool. Without a
/// spare, the caller waits instead.
final class SegmentVerifier {
    private typealias Batch = BlockBatch<BorrowedSection>

    /// Enough for sixteen blocks of 1 MiB, and for those that arrive while these are hashed.
    private static let inFlightLimit = 12

    private let pool: SegmentPool
    private let hashers: WorkerPool
    private var batch = Batch()
    /// The memory of `batch`.
    private var segment: AlignedBuffer?
    /// In the order of the file, so that the first corrupt block is the one reported.
    private var inFlight: [(ticket: HashTicket, result: Completion<Void>)] = []

    init(pool: SegmentPool, hashers: WorkerPool) {
        self.pool = pool
        self.hashers = hashers
    }

    /// Adds a section, whose block the caller must fill before the next call.
    func append(_ section: BorrowedSection, in segment: AlignedBuffer) {
        precondition(batch.isEmpty || self.segment === segment, "a batch is in one segment")
        batch.append(section)
        self.segment = segment
    }

    /// Starts the batch if it is complete. Call it before each `append`.
    ///
    /// - Throws: The error of an earlier batch.
    func prepareForSection(inNewSegment: Bool) async throws {
        guard inNewSegment || batch.blocks.count >= Batch.maximumBlockCount, !batch.isEmpty
        else { return }
        let spare = pool.acquireSpare()
        startBatch(holding: spare)
        let limit = spare == nil ? 0 : Self.inFlightLimit
        while inFlight.count > limit || inFlight.first?.result.isDone == true {
            try await awaitOldest()
        }
    }

    /// Returns when every section so far has matched its CID.
    func finish() async throws {
        if !batch.isEmpty { startBatch(holding: nil) }
        while !inFlight.isEmpty { try await awaitOldest() }
    }

    /// Returns when no other thread uses the segments.
    func abandon() async {
        // The transfer has already failed.
        while !inFlight.isEmpty { try? await awaitOldest() }
    }

    private func awaitOldest() async throws {
        let (ticket, result) = inFlight.removeFirst()
        try await ticket.wait(for: result)
    }

    private func startBatch(holding spare: SegmentPool.Spare?) {
        let (full, memory) = (exchange(&batch, with: Batch()), segment.take())
        let ticket = HashTicket()
        let result: Completion<Void> = ticket.verify(full, otherwiseOn: hashers) { verdicts in
            withExtendedLifetime(memory) { spare?.release() }
            guard let index = verdicts.firstIndex(of: false) else { return }
            let corrupt = full.blocks[index]
            throw ShardContentError.wrongHash(corrupt.cid, offset: corrupt.offset)
        }
        inFlight.append((ticket, result))
    }
}
