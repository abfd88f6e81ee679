import Hummingbird
import NIOCore
import ShardReading
import Telemetry

/// Writes a response body. It joins small pieces, and sends the large blocks of a batch in one
/// gather write without copying them.
package final class ContentWriter {
    /// Shorter parts of blocks are copied, so that they do not keep their batch in memory.
    private static let sharedByteCount = 64 << 10
    /// A write of this size is awaited, because its batch leaves the budget afterwards.
    private static let drainedByteCount = 1 << 20

    private var writer: any ResponseBodyWriter
    private let reader: BlockReader
    private let metrics: DaemonMetrics
    /// The next write consists of `pieces` and then `buffer`.
    private var pieces: [ByteBuffer] = []
    private var buffer = ByteBuffer()
    /// The part of `pieces` that was copied.
    private var copiedByteCount = 0
    /// The batch that `pieces` has slices of.
    private var sharedBatch: Int?
    /// Each write to the connection costs more than copying a few hundred KiB.
    private var bufferByteCount = 256 << 10
    private var deflater: GzipDeflater?

    private init(_ writer: any ResponseBodyWriter, reader: BlockReader, metrics: DaemonMetrics) {
        self.writer = writer
        self.reader = reader
        self.metrics = metrics
    }

    /// A body that `produce` writes. An error aborts the connection, so that the client cannot
    /// mistake a partial response for a complete one.
    package static func body(
        byteCount: Int? = nil, gzipLevel: Int? = nil, reader: BlockReader, metrics: DaemonMetrics,
        _ produce: @escaping @Sendable (ContentWriter) async throws -> Void
    ) -> ResponseBody {
        ResponseBody(contentLength: byteCount) { writer in
            let output = ContentWriter(writer, reader: reader, metrics: metrics)
            output.deflater = try gzipLevel.map { try GzipDeflater(level: $0) }
            do {
                try await produce(output)
            } catch {
                if case BlockReadError.corrupt = error { metrics.foundCorruptBlock() }
                // The client can use the bytes before the failure. The first error is the one to report.
                try? await output.flush()
                throw error
            }
            try await output.flush()
            if gzipLevel != nil { try await output.send([ByteBuffer()], isLast: true) }
            try await output.writer.finish(nil)
        }
    }

    package func write(_ bytes: [UInt8]) async throws {
        if isFull(before: bytes.count) { try await flush(isRefilled: true) }
        buffer.writeBytes(bytes)
    }

    package func write(_ piece: ByteBuffer) async throws {
        guard piece.readableBytes < bufferByteCount / 2 else {
            appendWithoutCopying(piece)
            return try await flush()
        }
        if isFull(before: piece.readableBytes) { try await flush(isRefilled: true) }
        buffer.writeImmutableBuffer(piece)
    }

    /// Writes a range of the block that the stream returned last.
    func write(_ range: Range<Int>, ofLastBlockIn blocks: BlockStream) async throws {
        var rest = range
        while !rest.isEmpty {
            let piece = try await blocks.piece(rest)
            // Memory may have become scarce while the stream waited for it.
            bufferByteCount = min(bufferByteCount, reader.writeByteCount)
            rest.removeFirst(piece.readableBytes)
            let batch = blocks.sharedBatch
            if sharedBatch != nil, sharedBatch != batch { try await flush() }
            if batch != nil, deflater == nil, piece.readableBytes >= Self.sharedByteCount {
                appendWithoutCopying(piece)
                sharedBatch = batch
            } else {
                try await write(piece)
            }
        }
        if sharedBatch != nil, blocks.isAtEndOfBatch { try await flush() }
    }

    private func isFull(before byteCount: Int) -> Bool {
        copiedByteCount + buffer.readableBytes + byteCount > bufferByteCount
    }

    private func appendWithoutCopying(_ piece: ByteBuffer) {
        closeBuffer()
        pieces.append(piece)
    }

    private func closeBuffer() {
        guard buffer.readableBytes > 0 else { return }
        copiedByteCount += buffer.readableBytes
        pieces.append(exchange(&buffer, with: ByteBuffer()))
    }

    private func flush(isRefilled: Bool = false) async throws {
        closeBuffer()
        guard !pieces.isEmpty else { return }
        (copiedByteCount, sharedBatch) = (0, nil)
        try await send(exchange(&pieces, with: []))
        if isRefilled { buffer.reserveCapacity(bufferByteCount) }
    }

    private func send(_ plain: [ByteBuffer], isLast: Bool = false) async throws {
        let buffers = plain.map { deflater?.compress($0, isLast: isLast) ?? $0 }
        let byteCount = buffers.byteCount
        metrics.sent(byteCount)
        try await writer.write(contentsOf: buffers)
        // This waits for the connection to drain, so the bytes count against the budget until then.
        if byteCount >= Self.drainedByteCount || reader.isShortOfMemory {
            try await writer.write(ByteBuffer())
        }
        bufferByteCount = reader.writeByteCount
    }
}
