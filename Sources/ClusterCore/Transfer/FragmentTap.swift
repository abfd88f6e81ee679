import AsyncSupport
import ErasureCoding
import NIOCore
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// Encodes an open shard row by row and forwards each fragment to its stream.
final class FragmentTap: ShardTap {
    private let scheme: ErasureScheme
    private let streams: [Int: ShardStream]
    private let framers: [FragmentFramer]
    private let hashers: WorkerPool
    private let whenEncoded: ([ShardDescription]) -> Void
    private var encoder: FragmentEncoder
    /// Rows that are encoded while the writer fills its next segment.
    private var rows: [Completion<[FragmentBlock]>] = []
    private var byteCount = 0

    /// - Parameters:
    ///   - streams: By fragment number. Fragments without a stream are still hashed.
    ///   - whenEncoded: Receives all fragments, unless the shard is too small for coding.
    init(
        _ scheme: ErasureScheme, streams: [Int: ShardStream], hashers: WorkerPool,
        whenEncoded: @escaping ([ShardDescription]) -> Void
    ) throws {
        self.scheme = scheme
        self.streams = streams
        self.hashers = hashers
        self.whenEncoded = whenEncoded
        framers = (0..<scheme.fragmentCount).map { _ in FragmentFramer() }
        encoder = FragmentEncoder(
            try ErasureCodec(dataCount: scheme.dataCount, parityCount: scheme.parityCount))
    }

    func append(_ segment: ByteBuffer) async throws {
        try await forwardRows()
        byteCount += segment.readableBytes
        let filled = segment.withUnsafeReadableBytes { encoder.append($0) }
        for row in filled { rows.append(hashers.start { row.encode() }) }
    }

    /// Fragments cover the whole file, including its list nodes and index.
    func endBlocks(at offset: Int) {}

    func finish(header: [UInt8]) async throws {
        guard byteCount >= ErasureScheme.smallestShardByteCount else { return }
        let (row, trailers) = try encoder.finish(header: header)
        if let row { rows.append(hashers.start { row.encode() }) }
        try await forwardRows()
        try await forward(trailers, isLast: true)
        let layout = FragmentLayout(
            dataCount: scheme.dataCount, parityCount: scheme.parityCount, shardByteCount: byteCount)
        whenEncoded(framers.map { $0.finish(layout) })
    }

    func cancel() {
        for stream in streams.values { stream.cancel() }
    }

    private func forwardRows() async throws {
        while !rows.isEmpty { try await forward(rows.removeFirst().value()) }
    }

    private func forward(_ blocks: [FragmentBlock], isLast: Bool = false) async throws {
        for (number, block) in blocks.enumerated() {
            let framer = framers[number]
            guard let stream = streams[number], stream.isOpen else {
                try framer.skip(block)
                continue
            }
            try framer.append(block)
            if isLast || framer.pendingByteCount >= ShardStream.pieceByteCount {
                await stream.write(framer.takePiece())
            }
        }
    }
}
