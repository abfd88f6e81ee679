import PosixIO
import Synchronization

/// The write buffers of all open shards. A writer always gets one segment. Each spare lets it keep
/// another that is being written or verified while it fills the next.
package struct SegmentPool: Sendable {
    /// Returns to the pool when the work on its segment ends, or is abandoned.
    final class Spare: Sendable {
        private let quota: Mutex<Quota?>

        fileprivate init(of spares: Quota) { quota = Mutex(spares) }

        deinit { release() }

        func release() { quota.withLock { $0.take() }?.release() }
    }

    /// Large enough that the file system sees few, long writes. The margin lets the largest block, or
    /// two blocks of 1 MiB, stay contiguous after an unaligned start, so that they are hashed in place.
    package static let segmentByteCount = (2 << 20) + 2 * SegmentWriter.alignment

    let spares: Quota
    /// Full segments that stay in memory: those of spools, and those that wait to be written together.
    let buffered: Quota
    /// The segments that one write may take.
    private(set) var segmentsPerWrite = 1

    /// - Parameter spareCount: Segments beyond the one that each writer owns. Spools get as many.
    package init(spareCount: Int) { (spares, buffered) = (Quota(spareCount), Quota(spareCount)) }

    func acquireSpare() -> Spare? { spares.acquire() ? Spare(of: spares) : nil }

    func acquireBuffered() -> Spare? { buffered.acquire() ? Spare(of: buffered) : nil }

    /// The same pool for the files of a hard disk, which seeks whenever another file is written. A seek
    /// takes a third of the time of one segment's transfer.
    var forHardDisk: SegmentPool {
        var pool = self
        pool.segmentsPerWrite = 4
        return pool
    }

    func makeSegment() -> AlignedBuffer { .pooled(byteCount: Self.segmentByteCount) }
}
