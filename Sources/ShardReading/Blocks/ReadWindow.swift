/// How many bytes one download may have fetched and not yet sent, and in which batches.
///
/// Both follow the client's speed. Slow clients leave the memory to fast ones, and a client on a
/// limited link gets a steady flow: the next batch is requested whenever a small one has been sent.
struct ReadWindow {
    static let smallestBatchByteCount = 256 << 10
    static let usualBatchByteCount = 4 << 20
    /// A batch of this size is no burst, and has one row of the widest automatic code.
    private static let steadyBatchByteCount = 2 << 20
    /// The window holds what the client takes in this time.
    private static let horizon = Duration.milliseconds(250)
    /// A larger batch holds at most what the client takes in this time.
    private static let batchHorizon = Duration.milliseconds(64)
    /// The speed is an average over about this many bytes, which exceed a socket's buffer.
    private static let averagedByteCount = Double(16 << 20)

    private let limit: Int
    private(set) var byteCount: Int
    private var recentByteCount = 0.0
    /// The time that the client took to receive those bytes.
    private var recentSending = Duration.zero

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
        // A stall is not averaged, so that its memory is released immediately.
        let isStall = sending > Self.horizon
        let weight = isStall ? 0 : max(0, 1 - Double(batchByteCount) / Self.averagedByteCount)
        recentByteCount = recentByteCount * weight + Double(batchByteCount)
        recentSending = recentSending * weight + sending
        var wanted = Double(2 * byteCount)
        let isSourceSlow = waiting * 8 >= sending
        if !isSourceSlow { wanted = min(wanted, clientByteCount(in: Self.horizon)) }
        byteCount = min(limit, max(Self.smallestBatchByteCount, Int(wanted)))
    }

    /// The batch size for a download that may hold `allowance` bytes. It is a power of two, like
    /// the pooled buffers.
    ///
    /// - Parameters:
    ///   - stripeWidth: The number of peers that a batch is split among.
    ///   - downloadCount: Concurrent downloads fill each other's gaps, so they need no small batches.
    func batchByteCount(allowance: Int, stripeWidth: Int, downloadCount: Int = 1) -> Int {
        // Small requests cost more CPU per byte, so each holder is asked for up to 2 MiB. The
        // largest batches are used only if one can be fetched while another is sent.
        var size = stripeWidth > 2 ? 2 * Self.usualBatchByteCount : Self.usualBatchByteCount
        if stripeWidth > 4, allowance >= 4 * size { size *= 2 }
        let steady = max(
            Double(Self.steadyBatchByteCount * max(1, downloadCount)),
            clientByteCount(in: Self.batchHorizon))
        while Double(size) > steady { size /= 2 }
        while size > max(allowance, Self.smallestBatchByteCount) { size /= 2 }
        return size
    }

    /// What the client can take in a time; 0 before the first batch.
    private func clientByteCount(in time: Duration) -> Double {
        recentByteCount * (time / max(recentSending, .microseconds(1)))
    }
}
