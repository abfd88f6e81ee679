import PosixIO
import ShardStorage

/// The memory of a daemon's outgoing streams.
struct StreamLimits: Sendable {
    /// Bytes for the queues of all streams. A stream that gets no share uses the spool.
    let budget: Quota
    private let fullQueueByteCount: Int

    /// One full queue pauses all streams of its shard, so queues are as deep as the budget allows for
    /// eight streams of one open and two sealing shards. Beyond eight segments, more memory admits
    /// more streams instead.
    init(memory: MemoryBudget) {
        let share = memory.scaled(SegmentPool.segmentByteCount)
        budget = Quota(3 * 8 * share)
        fullQueueByteCount = min(share, 8 * SegmentPool.segmentByteCount)
    }

    /// - Parameter streamCount: The streams of one shard.
    func queueByteCount(streamCount: Int) -> Int {
        streamCount <= 8 ? fullQueueByteCount : fullQueueByteCount / 2
    }
}
