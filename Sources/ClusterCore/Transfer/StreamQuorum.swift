import AsyncSupport
import PeerRuntime
import Synchronization

/// Decides which streams a shard without a spool can give up (RFC 0019).
///
/// A stream that is slow or disconnected may still recover, and one that looks healthy may be about to
/// fail. So a stream is given up only while enough others have taken all of their bytes.
final class StreamQuorum: Sendable {
    private enum Condition {
        case sending
        /// Its connection broke when it had this many confirmations.
        case disconnected(confirmationCount: Int)
        case stored
        case lost
    }

    /// The files from which the shard can be rebuilt.
    let neededCount: Int
    private let outageLimit: Duration
    /// A lock, because each stream has a task of its own.
    private let streams = Mutex<[ObjectIdentifier: (queue: PieceQueue, condition: Condition)]>([:])

    /// - Parameter outageLimit: For how long a needed stream tries to reconnect.
    init(neededCount: Int, outageLimit: Duration) {
        self.neededCount = neededCount
        self.outageLimit = outageLimit
    }

    /// Call it for all streams before the first one starts.
    func insert(_ queue: PieceQueue) { set(.sending, for: queue) }

    func end(_ queue: PieceQueue, isStored: Bool) { set(isStored ? .stored : .lost, for: queue) }

    /// Whether waiting for a stream is useless, because the shard is safe without it or lost with it.
    func canGiveUp(_ queue: PieceQueue) -> Bool {
        let others = streams.withLock { $0.values.filter { $0.queue !== queue } }
        let remaining = others.filter { if case .lost = $0.condition { false } else { true } }
        return remaining.count + 1 < neededCount
            || remaining.count { Self.isCurrent($0.queue, $0.condition) } >= neededCount
    }

    /// Repeats a request with the unconfirmed bytes of its body, until its holder responds.
    ///
    /// - Parameter request: Gets the offset of the body's first byte.
    func sendContinuing(
        _ queue: PieceQueue, _ request: (_ offset: Int) async throws -> SignedReceipt
    ) async throws -> SignedReceipt {
        var backoff = Backoff(first: .milliseconds(20), limit: .milliseconds(250))
        var outage: (since: ContinuousClock.Instant, offset: Int)?
        while true {
            do {
                return try await request(queue.rewind())
            } catch let error as PeerError where error.isPassing {
                let (status, now) = (queue.status, ContinuousClock.now)
                set(.disconnected(confirmationCount: status.confirmationCount), for: queue)
                let isNewOutage = outage?.offset != status.takenByteCount
                if isNewOutage {
                    outage = (now, status.takenByteCount)
                    backoff.reset()
                }
                // One more attempt costs less than rebuilding the file, unless it would wait for a
                // disk that hangs.
                let isWorthRetrying = isNewOutage && !status.isFinished || !canGiveUp(queue)
                guard isWorthRetrying, let outage, now < outage.since + outageLimit,
                    await backoff.wait()
                else { throw error }
            }
        }
    }

    private func set(_ condition: Condition, for queue: PieceQueue) {
        streams.withLock { $0[ObjectIdentifier(queue)] = (queue, condition) }
    }

    /// Whether the holder has all bytes so far, or after the last one, has signed for them.
    private static func isCurrent(_ queue: PieceQueue, _ condition: Condition) -> Bool {
        let status = queue.status
        switch condition {
        case .stored: return true
        case .lost, .disconnected(status.confirmationCount): return false
        case .sending, .disconnected:
            return !status.isFinished && !status.isClosed
                && status.queuedByteCount <= queue.confirmationByteCount ?? 0
        }
    }
}
