/// How many bytes one download may have fetched and not yet sent.
///
/// The window follows the client's speed, so that slow clients leave the memory to fast ones.
struct ReadWindow {
    static let smallestBatchByteCount = 256 << 10
    static let usualBatchByteCount = 4 << 20
    /// The window holds what the client takes in this time.
    private static let horizon = Duration.milliseconds(250)

    private let limit: Int
    private(set) var byteCount: Int

    init(limit: Int) {
        self.limit = limit
        byteCount = min(limit, 2 * Self.usualBatchByteCount)
    }

    /// Adapts the window after a batch. It at most doubles.
    ///
    /// - Parameters:
    ///   - waiting: How long the client waited for the batch.
    ///   - sending: How long the client then took to receive it.
    mutating func didSend(_ batchByteCount: Int, waiting: Duration, sending: Duration) {
        var wanted = Double(2 * byteCount)
        let isSourceSlow = waiting * 8 >= sending
        if !isSourceSlow { wanted = min(wanted, Double(batchByteCount) * (Self.horizon / sending)) }
        byteCount = min(limit, max(Self.smallestBatchByteCount, Int(wanted)))
    }

    /// The batch size for a download that may hold `allowance` bytes. It is a power of two, like
    /// the pooled buffers.
    ///
    /// - Parameter stripeWidth: The number of peers that a batch is split among.
    static func batchByteCount(allowance: Int, stripeWidth: Int) -> Int {
        // Small requests cost more CPU per byte, so each holder is asked for up to 2 MiB. The
        // largest batches are used only if one can be fetched while another is sent.
        var byteCount = stripeWidth > 2 ? 2 * usualBatchByteCount : usualBatchByteCount
        if stripeWidth > 4, allowance >= 4 * byteCount { byteCount *= 2 }
        while byteCount > max(allowance, smallestBatchByteCount) { byteCount /= 2 }
        return byteCount
    }
}
