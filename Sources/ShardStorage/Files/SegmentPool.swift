import PosixIO

/// The write buffers of all open shards. A writer owns one; more let it fill one segment while
/// others are written.
package typealias SegmentPool = BufferPool<AlignedBuffer>

extension SegmentPool {
    /// Large enough that the file system sees few, long writes. The margin lets the largest block, or
    /// two blocks of 1 MiB, stay contiguous after an unaligned start, so that they are hashed in place.
    static var segmentByteCount: Int { (2 << 20) + 2 * SegmentWriter.alignment }

    /// - Parameter spareCount: Segments beyond the one that each writer owns.
    package convenience init(spareCount: Int) {
        self.init(spareCount: spareCount) { AlignedBuffer(byteCount: Self.segmentByteCount) }
    }
}
