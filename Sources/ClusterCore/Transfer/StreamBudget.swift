import Synchronization

/// Bounds the queues of all outgoing streams together. A stream that gets no share uses the spool.
final class StreamBudget: Sendable {
    private let available: Mutex<Int>

    init(byteCount: Int) { available = Mutex(byteCount) }

    func acquire(_ byteCount: Int) -> Bool {
        available.withLock { available in
            guard available >= byteCount else { return false }
            available -= byteCount
            return true
        }
    }

    func release(_ byteCount: Int) { available.withLock { $0 += byteCount } }
}
