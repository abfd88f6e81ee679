/// Recognizes sequential readers of one file on a hard disk, and decides what to prefetch for them.
///
/// A download reads as little as one cell of a fragment at a time, and its requests overtake each
/// other. Without prefetching, each of them would cost a seek.
struct SequentialReads {
    private struct Stream {
        var end: Int
        var prefetchedEnd: Int
        var readByteCount = 0

        /// Tolerates a few reordered requests, and the section heads between blocks.
        func isContinued(by range: Range<Int>) -> Bool {
            abs(range.lowerBound - end) <= 3 * range.count + (4 << 10)
        }
    }

    /// About six times what a hard disk transfers during a seek.
    static let distanceLimit = 8 << 20
    private static let streamLimit = 8

    /// The least recently used first.
    private var streams: [Stream] = []

    /// Records a read.
    ///
    /// - Returns: What to prefetch before it, which may be nothing. That extends beyond the read by
    ///   at most twice what its stream has read before, so random reads are not amplified.
    mutating func prefetchRange(for range: Range<Int>) -> Range<Int> {
        var stream =
            streams.lastIndex { $0.isContinued(by: range) }.map { streams.remove(at: $0) }
            ?? Stream(end: range.lowerBound, prefetchedEnd: range.lowerBound)
        let distance = min(2 * stream.readByteCount, Self.distanceLimit)
        let start = stream.prefetchedEnd
        if start < range.upperBound + distance / 4 {
            stream.prefetchedEnd = range.upperBound + distance
        }
        stream.end = max(stream.end, range.upperBound)
        stream.readByteCount += range.count
        if streams.count == Self.streamLimit { streams.removeFirst() }
        streams.append(stream)
        return start..<stream.prefetchedEnd
    }
}
