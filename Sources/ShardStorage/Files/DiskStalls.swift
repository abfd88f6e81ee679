/// Measures how long a writer waits for its disk, to decide where a transient spool belongs.
///
/// Direct writes cost far less CPU than new pages of the page cache. But the spool of a coded shard
/// is k times as large as a fragment, so on a slow disk they would limit the upload. In the page
/// cache, the spool is usually removed before the kernel writes it.
struct DiskStalls {
    /// Shorter delays occur on any disk, for example behind an fsync.
    private static let tolerance = Duration.milliseconds(100)

    private let start: ContinuousClock.Instant
    private var total = Duration.zero
    /// Whether the writer has spent more than half of its time waiting.
    private(set) var isBottleneck = false

    init(since start: ContinuousClock.Instant) { self.start = start }

    mutating func record(_ stall: Range<ContinuousClock.Instant>) {
        total += stall.upperBound - stall.lowerBound
        isBottleneck = total > Self.tolerance && total * 2 > stall.upperBound - start
    }
}
