import PosixIO
import SharedBuffers

import struct NIOCore.ByteBuffer

/// Reads a shard as it is on disk, for sending it. One task uses it.
///
/// It goes past the page cache, where the file system allows it: pages of the page cache are costly to
/// fill, and who sends a shard reads it once.
package struct ShardFileReader: Sendable {
    /// Bytes read at once.
    package static let pieceByteCount = 1 << 20
    private static let alignment = SegmentWriter.alignment

    /// Kept open, so that nobody removes it meanwhile.
    private let shard: ShardFile
    private let file: FileDescriptor
    private let capacity: Int
    private let space: AlignedBuffer

    init(shard: ShardFile, file: FileDescriptor, capacity: Int = pieceByteCount) {
        self.shard = shard
        self.file = file
        self.capacity = capacity
        space = AlignedBuffer(byteCount: capacity + 2 * Self.alignment)
    }

    /// A reader of the same file for ranges of up to `capacity` bytes.
    func resized(to capacity: Int) -> ShardFileReader {
        ShardFileReader(shard: shard, file: file, capacity: capacity)
    }

    /// Bytes of the file, valid until the next call.
    ///
    /// - Parameter range: At most `pieceByteCount` long, unless the reader was resized.
    package func read(_ range: Range<Int>) throws -> UnsafeRawBufferPointer {
        precondition(range.count <= capacity, "more than one piece")
        let start = try shard.readAligned(range, from: file, into: space.bytes)
        return UnsafeRawBufferPointer(start: space.base + start, count: range.count)
    }

    /// Bytes of the file in a pooled buffer of their own.
    package func readBuffer(_ range: Range<Int>) throws -> ByteBuffer {
        let space = AlignedBuffer.pooled(byteCount: range.count + 2 * Self.alignment)
        let start = try shard.readAligned(range, from: file, into: space.bytes)
        var buffer = ByteBuffer(sharing: space, byteCount: start + range.count)
        buffer.moveReaderIndex(forwardBy: start)
        return buffer
    }
}
