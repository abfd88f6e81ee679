import PosixIO
import ShardStorage
import Synchronization

/// The memory of a daemon's outgoing streams. The streams of all open shards divide it equally.
final class StreamLimits: Sendable {
    /// A stream also has buffers in its connection and on its holder.
    private let streamLimit: Int
    private let totalByteCount: Int
    private let fullQueueByteCount: Int
    private let openCount = Mutex(0)
    fileprivate let survey = StreamSurvey()

    init(memory: MemoryBudget) {
        let share = memory.scaled(SegmentPool.segmentByteCount)
        streamLimit = memory.scaled(128)
        totalByteCount = 12 * share
        fullQueueByteCount = min(share, 8 * SegmentPool.segmentByteCount)
    }

    /// One full queue pauses all streams of its shard, so queues are as deep as the memory allows.
    ///
    /// - Parameters:
    ///   - streamCount: The streams of one shard.
    ///   - isConfirmed: The queue also keeps what is in the buffers of its connection.
    func queueByteCount(streamCount: Int, isConfirmed: Bool = false) -> Int {
        let deepest = streamCount <= 8 || isConfirmed ? fullQueueByteCount : fullQueueByteCount / 2
        let share = totalByteCount / max(1, openCount.withLock { $0 })
        return max(ShardStream.startByteCount, min(deepest, share))
    }

    fileprivate func acquire(_ count: Int) -> Bool {
        openCount.withLock { open in
            guard open + count <= streamLimit else { return false }
            open += count
            return true
        }
    }

    fileprivate func release(_ count: Int) { openCount.withLock { $0 -= count } }
}

/// Admits all streams of an open shard, or none. The first one to start decides.
///
/// The streams of a refused shard wait until it is sealed. Waiting for other open shards could
/// deadlock, because a client may not continue those before this one has made progress.
final class StreamAdmission: Sendable {
    private enum State {
        case undecided, refused
        case granted(heldCount: Int)
    }

    private let limits: StreamLimits
    private let streamCount: Int
    private let state = Mutex(State.undecided)

    init(streamCount: Int, limits: StreamLimits) {
        self.limits = limits
        self.streamCount = streamCount
    }

    deinit { closeShard() }

    func queueByteCount(isConfirmed: Bool = false) -> Int {
        limits.queueByteCount(streamCount: streamCount, isConfirmed: isConfirmed)
    }

    /// Each confirmation costs both peers a system call, and a queue holds at least two of them.
    var confirmationByteCount: Int {
        min(max(ShardStream.startByteCount / 2, queueByteCount(isConfirmed: true) / 4), 1 << 20)
    }

    var survey: StreamSurvey { limits.survey }

    func admit() -> Bool {
        state.withLock { state in
            if case .undecided = state {
                state = limits.acquire(streamCount) ? .granted(heldCount: streamCount) : .refused
            }
            if case .granted = state { return true }
            return false
        }
    }

    func endStream() { release(1) }

    /// The streams of a complete shard end soon, and are not counted. So a frozen holder keeps no
    /// other shard from being admitted.
    func closeShard() { release(streamCount) }

    private func release(_ count: Int) {
        state.withLock { state in
            switch state {
            case .refused: break
            case .undecided: state = .granted(heldCount: 0)
            case .granted(let heldCount):
                limits.release(min(count, heldCount))
                state = .granted(heldCount: max(0, heldCount - count))
            }
        }
    }
}
