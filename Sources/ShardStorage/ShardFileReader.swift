import PosixIO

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
        let skipped = range.lowerBound % Self.alignment
        let start = range.lowerBound - skipped
        let needed = skipped + range.count
        let whole = (needed + Self.alignment - 1) / Self.alignment * Self.alignment
        var done = 0
        while done < needed {
            // Behind the end of the file nothing comes.
            let count = try file.readSome(
                into: UnsafeMutableRawBufferPointer(rebasing: space.bytes[done..<whole]),
                at: start + done)
            guard count > 0 else {
                throw IOError(
                    "read", shard.path,
                    .endOfFile(offset: start + done, missingByteCount: needed - done))
            }
            done += count
        }
        return UnsafeRawBufferPointer(rebasing: space.bytes[skipped..<needed])
    }
}
