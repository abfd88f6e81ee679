import Multiformats
import PosixIO
import Synchronization

/// Verifies the blocks of concurrent tasks. Whatever arrives while the workers are busy is hashed
/// together, so that even single blocks share the lanes of SHA-256.
final class BatchVerifier: Sendable {
    struct Block: VerifiableBlock, Sendable {
        let cid: CID
        let bytes: [UInt8]

        func withBytes<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value {
            bytes.withUnsafeBytes(body)
        }
    }

    private struct Request {
        let blocks: [Block]
        let verdicts = Completion<[Bool]>()
    }

    private let workers: WorkerPool
    /// A lock, because worker threads take from it.
    private let waiting = Mutex<[Request]>([])

    init() throws {
        // Few threads with full lanes cost a fraction of many threads with one block each.
        let count = ProcessorCount.available / (BatchSHA256.laneCount > 2 ? 4 : 1)
        workers = try WorkerPool(name: "verify", threadCount: max(1, count))
    }

    /// Whether each block matches its CID.
    func verdicts(for blocks: [Block]) async throws -> [Bool] {
        let batch = BlockBatch(blocks)
        if batch.byteCount <= 16 << 10 { return try batch.verdicts() }
        // The error for an unsupported hash must not reach other requests.
        guard batch.isAllSHA256 else { return try await workers.run { try batch.verdicts() } }
        let request = Request(blocks: blocks)
        waiting.withLock { $0.append(request) }
        workers.submit { self.verifyWaiting() }
        return try await request.verdicts.value()
    }

    private func verifyWaiting() {
        var batch = BlockBatch<Block>()
        var requests: [Request] = []
        while !batch.fillsAllLanes,
            let request = waiting.withLock({ $0.isEmpty ? nil : $0.removeFirst() })
        {
            requests.append(request)
            for block in request.blocks { batch.append(block) }
        }
        let verdicts = Result { try batch.verdicts() }
        var start = 0
        for request in requests {
            let own = start..<start + request.blocks.count
            request.verdicts.resolve(verdicts.map { Array($0[own]) }.mapError { $0 })
            start = own.upperBound
        }
    }
}
