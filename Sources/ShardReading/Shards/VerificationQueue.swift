import Multiformats
import NIOCore
import PosixIO
import Synchronization

/// A block whose bytes have not been verified yet.
struct FetchedBlock: VerifiableBlock, Sendable {
    let cid: CID
    let bytes: ByteBuffer

    func withBytes<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value {
        bytes.withUnsafeReadableBytes(body)
    }
}

/// Verifies the blocks of all reads, and hashes several batches together to fill the SHA-256 lanes.
///
/// Sixteen blocks of 1 MiB cost half as much per byte as four, but not every download can have a
/// batch of 16 MiB.
final class VerificationQueue: Sendable {
    private struct Request: Sendable {
        let blocks: [FetchedBlock]
        let verdicts = Completion<[Bool]>()
    }

    private struct Group {
        var requests: [Request] = []
        var timer: Task<Void, any Error>?

        var blockCount: Int { requests.reduce(0) { $0 + $1.blocks.count } }
    }

    /// Hashing this much costs less than the hand-off to another thread and back.
    private static let inlineByteCount = 64 << 10

    private let hashers: WorkerPool
    private let laneCount: Int
    private let maximumDelay: Duration
    /// A lock, because an actor would add a hand-off to each batch.
    private let waiting = Mutex(Group())

    init(
        hashers: WorkerPool, laneCount: Int = BatchSHA256.laneCount,
        maximumDelay: Duration = .milliseconds(25)
    ) {
        self.hashers = hashers
        self.laneCount = laneCount
        self.maximumDelay = maximumDelay
    }

    var waitingBlockCount: Int { waiting.withLock { $0.blockCount } }

    /// Whether each block matches its CID.
    ///
    /// - Parameter mayWait: Whether the blocks may wait up to `maximumDelay` for others.
    func verdicts(of blocks: [FetchedBlock], mayWait: Bool) async throws -> [Bool] {
        guard !blocks.isEmpty else { return [] }
        let batch = BlockBatch(blocks)
        if batch.byteCount <= Self.inlineByteCount { return try batch.verdicts() }
        // A CID that cannot be verified throws, and must not fail the batches of other reads.
        guard mayWait, blocks.count < laneCount, batch.isAllSHA256 else {
            return try await hashers.run { try batch.verdicts() }
        }
        let request = Request(blocks: blocks)
        let isFull = waiting.withLock { group in
            group.requests.append(request)
            if group.blockCount >= laneCount { return true }
            // Unstructured, because the group belongs to no single read. `dispatch` cancels it.
            group.timer =
                group.timer
                ?? Task {
                    try await Task.sleep(for: maximumDelay)
                    dispatch()
                }
            return false
        }
        if isFull { dispatch() }
        return try await request.verdicts.value()
    }

    private func dispatch() {
        let group = waiting.withLock { exchange(&$0, with: Group()) }
        group.timer?.cancel()
        guard !group.requests.isEmpty else { return }
        hashers.submit { [requests = group.requests] in
            let verdicts = Result { try BlockBatch(requests.flatMap(\.blocks)).verdicts() }
            var start = 0
            for request in requests {
                let range = start..<start + request.blocks.count
                request.verdicts.resolve(verdicts.map { Array($0[range]) })
                start = range.upperBound
            }
        }
    }
}
