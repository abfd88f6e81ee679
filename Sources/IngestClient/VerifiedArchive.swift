import FileImport
import Hashing
import Multiformats
import PosixIO

/// The blocks of a CAR in the order they arrive, each verified against its CID. Workers verify
/// while more blocks arrive.
package struct VerifiedArchive {
    /// Bytes that have arrived and not been taken. More blocks arrive while enough for all lanes
    /// are verified.
    private static let windowByteCount = max(8 << 20, (BatchSHA256.laneCount + 2) << 20)

    private struct Batch {
        let sections: [CARReader.Section]
        let byteCount: Int
        let ticket: HashTicket
        let verification: Completion<Void>
    }

    private var stream: ContentStream
    private let workers: WorkerPool
    private let meter: ProgressMeter
    private var reader = CARReader()
    private var collected = BlockBatch<CARReader.Section>()
    private var underWay: [Batch] = []
    private var waitingByteCount = 0
    private var isEnded = false
    private var ready: ArraySlice<CARReader.Section> = []

    /// Requests a whole DAG in depth-first order without duplicates.
    package init(
        _ root: CID, in dataset: CID? = nil, scope: ShardScope = .all, from client: ServiceClient,
        meter: ProgressMeter
    ) async throws {
        let workers = try WorkerPool(name: "verify", threadCount: ProcessorCount.available)
        let stream = try await client.openArchive(
            root, path: [], listsDuplicates: false, in: dataset, scope: scope)
        self.init(stream, workers: workers, meter: meter)
    }

    init(_ stream: ContentStream, workers: WorkerPool, meter: ProgressMeter) {
        self.stream = stream
        self.workers = workers
        self.meter = meter
    }

    /// The next block; `nil` when the archive is complete and all blocks were taken.
    ///
    /// - Throws: `VerificationError.wrongBytes`, or what is wrong with the archive or connection.
    package mutating func next() async throws -> CARReader.Section? {
        while ready.isEmpty {
            try await receive()
            guard !underWay.isEmpty else { return nil }
            let batch = underWay.removeFirst()
            try await batch.ticket.wait(for: batch.verification)
            waitingByteCount -= batch.byteCount
            ready = batch.sections[...]
        }
        return ready.removeFirst()
    }

    private mutating func receive() async throws {
        while !isEnded, waitingByteCount < Self.windowByteCount {
            try Task.checkCancellation()
            guard let piece = try await stream.next() else {
                isEnded = true
                try reader.finish()
                return submit()
            }
            meter.add(piece.byteCount)
            let events = try piece.withBytes { try reader.feed($0) }
            for case .section(let section) in events {
                collected.append(section)
                if collected.isFull { submit() }
            }
        }
    }

    private mutating func submit() {
        let batch = collected
        collected = BlockBatch()
        // CIDs count too, so that the window also bounds an archive of empty blocks.
        let byteCount = batch.blocks.reduce(batch.byteCount) { $0 + $1.cid.byteCount }
        waitingByteCount += byteCount
        let ticket = HashTicket()
        let verification: Completion<Void> = ticket.verify(batch, otherwiseOn: workers) {
            guard let corrupt = $0.firstIndex(of: false) else { return }
            throw VerificationError.wrongBytes(batch.blocks[corrupt].cid)
        }
        underWay.append(
            Batch(
                sections: batch.blocks, byteCount: byteCount, ticket: ticket,
                verification: verification))
    }
}
