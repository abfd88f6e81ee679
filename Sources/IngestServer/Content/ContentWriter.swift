import Hummingbird
import NIOCore
import ShardReading
import Telemetry

/// Writes a response body. It joins small pieces and passes large ones on without copying them.
final class ContentWriter {
    private var writer: any ResponseBodyWriter
    private let reader: BlockReader
    private let metrics: DaemonMetrics
    private var buffer = ByteBuffer()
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
    static func body(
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
            if gzipLevel != nil { try await output.send(ByteBuffer(), isLast: true) }
            try await output.writer.finish(nil)
        }
    }

    func write(_ bytes: [UInt8]) async throws {
        if isFull(before: bytes.count) { try await flush(isRefilled: true) }
        buffer.writeBytes(bytes)
    }

    func write(_ piece: ByteBuffer) async throws {
        guard piece.readableBytes < bufferByteCount / 2 else {
            try await flush()
            return try await send(piece)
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
            try await write(piece)
        }
    }

    private func isFull(before byteCount: Int) -> Bool {
        buffer.readableBytes + byteCount > bufferByteCount
    }

    private func flush(isRefilled: Bool = false) async throws {
        guard buffer.readableBytes > 0 else { return }
        let piece = buffer
        buffer = ByteBuffer()
        try await send(piece)
        if isRefilled { buffer.reserveCapacity(bufferByteCount) }
    }

    private func send(_ bytes: ByteBuffer, isLast: Bool = false) async throws {
        let piece = deflater?.compress(bytes, isLast: isLast) ?? bytes
        metrics.sent(piece.readableBytes)
        try await writer.write(piece)
        // This waits for the connection to drain, so the piece counts against the budget until then.
        if reader.isShortOfMemory { try await writer.write(ByteBuffer()) }
        bufferByteCount = reader.writeByteCount
    }
}
