import Hashing
import Multiformats
import PosixIO

/// Verifies the blocks of a download.
struct BatchVerifier: Sendable {
    struct Block: VerifiableBlock, Sendable {
        let cid: CID
        let bytes: [UInt8]

        func withBytes<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value {
            bytes.withUnsafeBytes(body)
        }
    }

    private let workers: WorkerPool

    init() throws {
        workers = try WorkerPool(name: "verify", threadCount: ProcessorCount.available)
    }

    /// Whether each block matches its CID.
    func verdicts(for blocks: [Block]) async throws -> [Bool] {
        try await BlockBatch(blocks).verdicts(otherwiseOn: workers)
    }
}
