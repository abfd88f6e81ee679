import PosixIO
import SharedBuffers

import struct NIOCore.ByteBuffer

/// A complete staging file that exists only in memory.
package final class BufferedFile: Sendable {
    /// How to put a file on disk, for a writer that postpones that.
    struct Destination: Sendable {
        /// For a file that passes through the journal. It needs no directory of its own.
        let temporaryPath: String
        /// Opens the file at its staging path. It blocks.
        let create: @Sendable () throws -> FileDescriptor
    }

    package let byteCount: Int
    let destination: Destination
    /// Each but the last is a multiple of the alignment of direct I/O long.
    private let parts: [ByteBuffer]
    private let payloadEnd: Int
    private let release: @Sendable () -> Void

    /// - Parameter release: Returns the memory to its quota.
    init(
        _ parts: [ByteBuffer], payloadEnd: Int, destination: Destination,
        release: @escaping @Sendable () -> Void
    ) {
        byteCount = parts.reduce(0) { $0 + $1.readableBytes }
        self.parts = parts
        self.payloadEnd = payloadEnd
        self.destination = destination
        self.release = release
    }

    deinit { release() }

    /// The CARv1 inside the file.
    package var payload: [ByteBuffer] { slices(of: ShardFormat.payloadOffset..<payloadEnd) }

    var bytes: [UInt8] { read(0..<byteCount).withUnsafeReadableBytes(Array.init) }

    /// Copies only a range that spans several parts.
    package func read(_ range: Range<Int>) -> ByteBuffer {
        let slices = slices(of: range)
        if slices.count == 1 { return slices[0] }
        return slices.reduce(into: ByteBuffer()) { $0.writeImmutableBuffer($1) }
    }

    /// Writes the file to its staging path, without a sync. It blocks.
    func save() throws -> FileDescriptor {
        let file = try destination.create()
        var offset = 0
        try parts.withReadableBytes { parts in
            for part in parts {
                let whole = part.count / SegmentWriter.alignment * SegmentWriter.alignment
                try file.writeAll(UnsafeRawBufferPointer(rebasing: part[..<whole]), at: offset)
                offset += part.count
                guard whole < part.count else { continue }
                file.setDirect(false)
                let rest = UnsafeRawBufferPointer(rebasing: part[whole...])
                try file.writeAll(rest, at: offset - rest.count)
            }
        }
        return file
    }

    private func slices(of range: Range<Int>) -> [ByteBuffer] {
        var end = 0
        return parts.compactMap { part in
            let start = end
            end += part.readableBytes
            let overlap = range.clamped(to: start..<end)
            guard !overlap.isEmpty else { return nil }
            return part.getSlice(at: overlap.lowerBound - start, length: overlap.count)
        }
    }
}
