/// Decides how many streams an upload may use (RFC 0043). Each one costs a shard, so their number grows
/// only while the previous step has raised the rate. It has no clock.
struct StreamDemand {
    typealias Instant = ContinuousClock.Instant

    private enum Phase {
        case idle
        /// New connections fill their socket buffers, which would count as a gain.
        case settling(until: Instant)
        case measuring(since: Instant, sentByteCount: Int)
    }

    /// A slower stream spends about a second on each unit. It sends steadily, so a short sample is
    /// enough, and its shard costs the servers little in comparison.
    private static let slowBytesPerSecond = 16e6
    private static let settlingDuration = Duration.milliseconds(100)
    private static let slowSampleDuration = Duration.milliseconds(200)
    /// Fast streams pause for each acknowledgement, so a sample spans several units of each.
    private static let sampleDuration = Duration.milliseconds(500)
    private static let sampleByteCount = 4 * StreamUnit.fullByteCount

    private var limit: Int
    private let rateLimit: Double
    private var phase = Phase.idle
    /// The bytes per second that justify the next step.
    private var requiredRate = 0.0
    private(set) var streamCount: Int

    /// - Parameters:
    ///   - addressCount: Each address may have a stream from the start.
    ///   - rateLimit: The user's limit in bytes per second.
    init(limit: Int, addressCount: Int = 1, rateLimit: Int? = nil) {
        self.limit = limit
        self.rateLimit = rateLimit.map { Double($0) } ?? .infinity
        // One stream sends while the other waits for its acknowledgement.
        streamCount = min(limit, max(2, addressCount))
    }

    var mayGrow: Bool { streamCount < limit }

    /// Allows no further stream.
    mutating func freeze(at count: Int) {
        limit = count
        streamCount = count
    }

    /// Call it repeatedly while a unit waits although `streamCount` streams are busy.
    ///
    /// - Parameter sentByteCount: What the connections of all streams have taken so far.
    mutating func noteWait(sentByteCount: Int, at now: Instant) {
        switch phase {
        case .idle:
            if sentByteCount > 0 { phase = .settling(until: now + Self.settlingDuration) }
        case .settling(let end):
            if now >= end { phase = .measuring(since: now, sentByteCount: sentByteCount) }
        case .measuring(let start, let startByteCount):
            let (duration, byteCount) = (now - start, sentByteCount - startByteCount)
            guard duration >= Self.slowSampleDuration, byteCount > 0 else { return }
            let rate = Double(byteCount) / (duration / .seconds(1))
            if rate < Self.slowBytesPerSecond * Double(streamCount) {
                conclude(rate: rate, next: 4 * streamCount)
            } else if duration >= Self.sampleDuration,
                byteCount >= Self.sampleByteCount * streamCount
            {
                conclude(rate: rate, next: streamCount + streamCount / 2)
            }
        }
    }

    /// A step must bring half of its ideal gain before another follows. Later samples may still show that.
    private mutating func conclude(rate: Double, next: Int) {
        phase = .idle
        guard rate >= requiredRate, rate < 0.8 * rateLimit else { return }
        let count = min(limit, next)
        requiredRate = rate * Double(streamCount + count) / Double(2 * streamCount)
        streamCount = count
    }
}
