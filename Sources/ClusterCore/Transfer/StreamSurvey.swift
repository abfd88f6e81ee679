import PeerRuntime
import Synchronization

/// Compares the progress of a daemon's outgoing streams (RFC 0019).
///
/// A full link or a busy processor slows all streams alike. Giving them up would only send their
/// bytes twice, so a stream is slow only in comparison with the others.
final class StreamSurvey: Sendable {
    typealias Snapshot = [ObjectIdentifier: PieceQueue.Status]

    /// A stream that sends this much between two snapshots is never slow.
    private static let sufficientByteCount = 1 << 20
    /// How many times as much the others must send. TCP shares a link only roughly.
    private static let slowFactor = 8
    /// A connection takes its bytes in steps of about this size.
    private static let stepByteCount = 256 << 10

    /// A lock, because streams end in `defer`.
    private let queues = Mutex<[ObjectIdentifier: PieceQueue]>([:])

    func insert(_ queue: PieceQueue) { queues.withLock { $0[ObjectIdentifier(queue)] = queue } }

    func remove(_ queue: PieceQueue) { queues.withLock { $0[ObjectIdentifier(queue)] = nil } }

    var snapshot: Snapshot { queues.withLock { $0 }.mapValues(\.status) }

    /// Whether a stream has held up its shard between two snapshots, and its holder is the cause.
    static func isSlow(_ stream: ObjectIdentifier, from before: Snapshot, to after: Snapshot)
        -> Bool
    {
        // A stream without a backlog says nothing about the rate that is possible.
        func sentByteCount(_ id: ObjectIdentifier) -> Int? {
            guard let start = before[id], let end = after[id],
                start.queuedByteCount > 0, end.queuedByteCount > 0
            else { return nil }
            return end.takenByteCount - start.takenByteCount
        }
        guard let start = before[stream], let own = sentByteCount(stream) else { return false }
        let half = start.capacity / 2
        guard start.queuedByteCount > half, own < min(half, sufficientByteCount) else {
            return false
        }
        let moving = before.keys.filter { $0 != stream }.compactMap(sentByteCount).filter { $0 > 0 }
        guard !moving.isEmpty else { return own == 0 }
        return moving.reduce(0, +) / moving.count >= slowFactor * (own + stepByteCount)
    }
}
