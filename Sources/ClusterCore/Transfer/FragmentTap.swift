import AsyncSupport
import ErasureCoding
import NIOCore
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// Encodes an open shard in batches of rows and forwards each fragment to its stream.
///
/// One batch is encoded while the writer fills the next. More run concurrently, up to one for each
/// hashing thread, if the budget of all uploads has memory for them.
final class FragmentTap: ShardTap {
    private struct Encoding {
        let blocks: Completion<[[FragmentBlock]]>
        /// Acquired from the budget.
        let byteCount: Int
    }

    private let streams: [Int: ShardStream]
    private let framers: [FragmentFramer]
    private let hashers: WorkerPool
    private let budget: Quota
    private let whenEncoded: ([ShardDescription]) -> Void
    private var encoder: FragmentEncoder
    private var inFlight: [Encoding] = []

    /// - Parameters:
    ///   - streams: By fragment number. Fragments without a stream are still hashed.
    ///   - budget: Bytes for the batches in flight beyond the first.
    ///   - whenEncoded: Receives all fragments, unless the shard is too small for coding.
    init(
        _ scheme: ErasureScheme, streams: [Int: ShardStream], hashers: WorkerPool,
        budget: Quota = Quota(0), whenEncoded: @escaping ([ShardDescription]) -> Void
    ) throws {
        self.streams = streams
        self.hashers = hashers
        self.budget = budget
        self.whenEncoded = whenEncoded
        framers = (0..<scheme.fragmentCount).map { _ in FragmentFramer() }
        encoder = FragmentEncoder(
            try ErasureCodec(dataCount: scheme.dataCount, parityCount: scheme.parityCount))
    }

    deinit {
        for encoding in inFlight { budget.release(encoding.byteCount) }
    }

    func append(_ segment: ByteBuffer) async throws {
        for batch in encoder.append(segment) { try await start(batch) }
        while inFlight.first?.blocks.isDone == true { try await forwardOldest() }
    }

    /// Fragments cover the whole file, including its list nodes and index.
    func endBlocks(at offset: Int) {}

    func finish(header: [UInt8]) async throws {
        let layout = encoder.layout
        guard layout.shardByteCount >= ErasureScheme.smallestShardByteCount else { return }
        let (batch, trailers) = try encoder.finish(header: header)
        if let batch { try await start(batch) }
        while !inFlight.isEmpty { try await forwardOldest() }
        try await forward(trailers.map { [$0] })
        whenEncoded(framers.map { $0.finish(layout) })
    }

    func cancel() {
        for stream in streams.values { stream.cancel() }
    }

    private func start(_ batch: RowBatch) async throws {
        while !inFlight.isEmpty {
            if inFlight.count < hashers.threadCount, budget.acquire(batch.byteCount) { break }
            try await forwardOldest()
        }
        inFlight.append(
            Encoding(
                blocks: hashers.start { batch.encode() },
                byteCount: inFlight.isEmpty ? 0 : batch.byteCount))
    }

    private func forwardOldest() async throws {
        let oldest = inFlight.removeFirst()
        defer { budget.release(oldest.byteCount) }
        try await forward(oldest.blocks.value())
    }

    private func forward(_ fragments: [[FragmentBlock]]) async throws {
        for (number, blocks) in fragments.enumerated() {
            let pieces = try blocks.flatMap(framers[number].pieces(of:))
            await streams[number]?.write(contentsOf: pieces)
        }
    }
}
