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
    private let output: FragmentStreams
    private let hashers: WorkerPool
    private let budget: Quota
    private let whenEncoded: ([ShardDescription]) -> Void
    private var encoder: FragmentEncoder
    /// Unstructured, because a batch is sent when it is ready, even if the client has paused. Each
    /// task awaits its predecessor, `finish` awaits the last, and `cancel` releases them.
    private var inFlight: [Task<Void, any Error>] = []

    /// - Parameters:
    ///   - streams: By fragment number. Fragments without a stream are still hashed.
    ///   - budget: Bytes for the batches in flight beyond the first.
    ///   - whenEncoded: Receives all fragments, unless the shard is too small for coding.
    init(
        _ code: FragmentCode, streams: [Int: ShardStream], hashers: WorkerPool,
        budget: Quota = Quota(0), whenEncoded: @escaping ([ShardDescription]) -> Void
    ) throws {
        let scheme = code.scheme
        output = FragmentStreams(streams, fragmentCount: scheme.fragmentCount)
        self.hashers = hashers
        self.budget = budget
        self.whenEncoded = whenEncoded
        encoder = FragmentEncoder(
            try ErasureCodec(dataCount: scheme.dataCount, parityCount: scheme.parityCount),
            format: code.format)
    }

    func append(_ segment: ByteBuffer) async throws {
        for batch in encoder.append(segment) { try await start(batch) }
    }

    /// Fragments cover the whole file, including its list nodes and index.
    func endBlocks(at offset: Int) {}

    func finish(header: [UInt8]) async throws {
        let layout = encoder.layout
        guard layout.shardByteCount >= ErasureScheme.smallestShardByteCount else { return }
        let (batch, trailers) = try encoder.finish(header: header)
        if let batch { try await start(batch) }
        while !inFlight.isEmpty { try await awaitOldest() }
        try await output.forward(trailers.map { [$0] })
        whenEncoded(await output.describe(layout))
    }

    func cancel() { output.cancel() }

    /// Encodes a shard that is already sealed. It returns early if it has streams and all have failed.
    ///
    /// - Parameter next: Yields the shard file. The first piece has all of its header.
    func encode(_ next: () async throws -> ByteBuffer?) async throws {
        var header: [UInt8] = []
        while !output.isAbandoned {
            try Task.checkCancellation()
            guard let piece = try await next() else { return try await finish(header: header) }
            if header.isEmpty {
                header = Array(piece.readableBytesView.prefix(FragmentLayout.headerByteCount))
            }
            try await append(piece)
        }
    }

    private func start(_ batch: RowBatch) async throws {
        var spareByteCount = 0
        while !inFlight.isEmpty {
            if inFlight.count < hashers.threadCount, budget.acquire(batch.byteCount) {
                spareByteCount = batch.byteCount
                break
            }
            try await awaitOldest()
        }
        let blocks = hashers.start { batch.encode() }
        let task = Task { [output, budget, spareByteCount, previous = inFlight.last] in
            defer { budget.release(spareByteCount) }
            try await previous?.value
            try await output.forward(blocks.value())
        }
        inFlight.append(task)
    }

    private func awaitOldest() async throws {
        let oldest = inFlight.removeFirst()
        try await withTaskCancellationHandler {
            try await oldest.value
        } onCancel: { [output] in
            output.cancel()
        }
    }
}

/// Frames the blocks of all fragments and writes them to their streams. Calls must not overlap.
private actor FragmentStreams {
    private let streams: [Int: ShardStream]
    private let framers: [FragmentFramer]

    init(_ streams: [Int: ShardStream], fragmentCount: Int) {
        self.streams = streams
        framers = (0..<fragmentCount).map { _ in FragmentFramer() }
    }

    func forward(_ fragments: [[FragmentBlock]]) async throws {
        for (number, blocks) in fragments.enumerated() {
            let pieces = try blocks.flatMap(framers[number].pieces(of:))
            await streams[number]?.write(contentsOf: pieces)
        }
    }

    func describe(_ layout: FragmentLayout) -> [ShardDescription] {
        framers.map { $0.finish(layout) }
    }

    nonisolated var isAbandoned: Bool {
        !streams.isEmpty && !streams.values.contains(where: \.isOpen)
    }

    nonisolated func cancel() {
        for stream in streams.values { stream.cancel() }
    }
}
