import ImportPipeline
import NIOCore
import Unpacking

/// The body of an upload in pieces of bounded length, unpacked if it came compressed.
package final class UploadBody {
    private let receive: () async throws -> ByteBuffer?
    private var inflater: GzipInflater?
    /// What was received and not handed out yet.
    private var received = ByteBuffer()
    private let count: (Int) -> Void
    private let ended: () async throws -> Void
    private var isEnded = false

    /// - Parameters:
    ///   - ended: Called after the last byte. Its error takes the place of the body's end.
    ///   - count: Told how many bytes each receive brought.
    package init<Body: AsyncSequence & Sendable>(
        _ body: Body, isCompressed: Bool, count: @escaping (Int) -> Void,
        ended: @escaping () async throws -> Void = {}
    ) where Body.Element == ByteBuffer {
        // Created on first use: a request yields its body once, and may still be forwarded.
        var source: Body.AsyncIterator?
        receive = {
            if source == nil { source = body.makeAsyncIterator() }
            return try await source?.next()
        }
        inflater = isCompressed ? GzipInflater() : nil
        self.count = count
        self.ended = ended
    }

    /// The next piece, at most `ImportPipeline.maximumRunByteCount` long; `nil` at the end.
    package func next() async throws -> ByteBuffer? {
        while true {
            if received.readableBytes == 0, !mayHoldMore, !isEnded {
                if let buffer = try await receive() {
                    count(buffer.readableBytes)
                    received = buffer
                } else {
                    isEnded = true
                    try inflater?.finish()
                    try await ended()
                }
            }
            if inflater != nil {
                if let piece = try inflate() { return piece }
                if isEnded { return nil }
                continue
            }
            if isEnded { return nil }
            let piece = received.readSlice(
                length: min(received.readableBytes, ImportPipeline.maximumRunByteCount))
            if let piece, piece.readableBytes > 0 { return piece }
        }
    }

    private static let inflatedByteCount = 256 << 10
    /// The last piece was full, so more may come out without more going in.
    private var mayHoldMore = false

    /// Unpacks what was received, a bounded piece at a time.
    private func inflate() throws -> ByteBuffer? {
        guard received.readableBytes > 0 || mayHoldMore else { return nil }
        var piece = ByteBufferAllocator().buffer(capacity: Self.inflatedByteCount)
        var consumed = 0
        try piece.writeWithUnsafeMutableBytes(minimumWritableBytes: Self.inflatedByteCount) {
            space in
            try received.withUnsafeReadableBytes { input in
                var rest = input
                let produced = try inflater!.inflate(&rest, into: space)
                consumed = input.count - rest.count
                return produced
            }
        }
        received.moveReaderIndex(forwardBy: consumed)
        mayHoldMore = piece.readableBytes == Self.inflatedByteCount
        return piece.readableBytes > 0 ? piece : nil
    }
}
