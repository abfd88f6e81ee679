/// Decides how many streams an upload may use (RFC 0043). Each one costs a shard, so their number grows
/// only while the previous step has raised the rate. It has no clock.
struct StreamDemand {
    typealias Instant = ContinuousClock.Instant

    /// A link is slow if the first streams need longer to send this much each, or if their first units
    /// take longer. Samples would take many seconds there, and a shard costs the servers little in
    /// comparison.
    private static let slowStep = (byteCount: 3 << 20, duration: Duration.milliseconds(100))
    private static let slowUnitDuration = Duration.milliseconds(600)
    /// A slow link gets so many streams immediately, or more if each has enough for a large shard.
    private static let slowLinkStreams = (count: 12, byteCountOfEach: 64_000_000)
    /// What a stream carries even on a long link.
    private static let leastBytesPerSecond = 8_000_000
    private static let sampleDuration = Duration.milliseconds(500)

    private var limit: Int
    private let rateLimit: Int
    private let slowLinkStreamCount: Int
    private var firstByteTime: Instant?
    /// The first waits in which the link was full, less those in which something else held bytes back.
    private var fullLinkVotes = 0
    /// The start of the current step. Socket buffers of any size only delay it.
    private var step: (time: Instant, backlogByteCount: Int)?
    private var sample: (start: Instant, acknowledgedByteCount: Int)?
    /// What a sample spans of each stream. Acknowledgements arrive in bursts, so that is several
    /// units, unless each one takes seconds.
    private var sampleByteCount = 4 * StreamUnit.fullByteCount
    /// The bytes per second that justify the next step.
    private var requiredRate = 0.0
    private(set) var streamCount: Int

    /// - Parameters:
    ///   - addressCount: Each address may have a stream from the start.
    ///   - rateLimit: The user's limit in bytes per second.
    ///   - byteCount: The size of the transfer, if it is known.
    init(limit: Int, addressCount: Int = 1, rateLimit: Int? = nil, byteCount: Int? = nil) {
        let (count, byteCountOfEach) = Self.slowLinkStreams
        slowLinkStreamCount = max(count, (byteCount ?? 0) / byteCountOfEach)
        self.limit = limit
        self.rateLimit = rateLimit ?? .max
        // One stream sends while the other waits for its acknowledgement.
        streamCount = min(limit, max(2, addressCount))
    }

    var mayGrow: Bool { streamCount < limit }

    /// Allows no further stream.
    mutating func freeze(at count: Int) {
        limit = count
        streamCount = count
    }

    /// Call it repeatedly while a unit waits, from the first byte until the first acknowledgement.
    ///
    /// - Parameters:
    ///   - backlogByteCount: What waits for room in the sockets.
    ///   - isLinkFull: The link is short and narrow, so that more streams would gain nothing.
    mutating func noteFirstWait(backlogByteCount: Int, isLinkFull: Bool = false, at now: Instant) {
        if backlogByteCount > 0 { fullLinkVotes += isLinkFull ? 1 : -1 }
        let start = firstByteTime ?? now
        firstByteTime = start
        let stepByteCount = Self.slowStep.byteCount * streamCount
        var last = step ?? (now, backlogByteCount)
        // A backlog that is empty or has grown says nothing about the link.
        let sentByteCount = last.backlogByteCount - backlogByteCount
        if backlogByteCount == 0 || !(0..<stepByteCount).contains(sentByteCount) {
            last = (now, backlogByteCount)
        }
        step = last
        guard now - last.time >= Self.slowStep.duration || now - start >= Self.slowUnitDuration
        else { return }
        let useful = min(limit, slowLinkStreamCount, rateLimit / Self.leastBytesPerSecond)
        guard useful > streamCount, fullLinkVotes <= 0 else { return }
        streamCount = useful
        sampleByteCount = StreamUnit.fullByteCount
        sample = (now, 0)
    }

    /// Call it for each acknowledgement for which a unit has waited.
    ///
    /// - Parameter totalByteCount: Acknowledged to all streams.
    mutating func noteAcknowledgement(totalByteCount: Int, at now: Instant) {
        let (start, startByteCount) = sample ?? (now, totalByteCount)
        sample = (start, startByteCount)
        let (duration, byteCount) = (now - start, totalByteCount - startByteCount)
        guard duration >= Self.sampleDuration, byteCount >= sampleByteCount * streamCount
        else { return }
        sample = (now, totalByteCount)
        grow(atRate: Double(byteCount) / (duration / .seconds(1)))
    }

    /// A step must bring half of its ideal gain before another follows. Later samples may still show that.
    private mutating func grow(atRate rate: Double) {
        guard rate >= requiredRate, rate < 0.8 * Double(rateLimit) else { return }
        let count = min(limit, streamCount + streamCount / 2)
        requiredRate = rate * Double(streamCount + count) / Double(2 * streamCount)
        streamCount = count
    }
}
