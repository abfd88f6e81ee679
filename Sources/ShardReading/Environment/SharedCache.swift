import Spill
import Synchronization

/// A bounded cache that concurrent tasks share.
final class SharedCache<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    private let capacity: Int
    /// A lock, because a lookup is much shorter than a task switch.
    private let values: Mutex<RecentValues<Key, Value>>

    /// - Parameter capacity: The total cost of the values, usually in bytes.
    init(capacity: Int) {
        self.capacity = capacity
        values = Mutex(RecentValues(capacity: capacity))
    }

    subscript(key: Key) -> Value? { values.withLock { $0.value(for: key) } }

    /// Ignores a value that costs more than half the capacity, because it would evict all others.
    func insert(_ value: Value, for key: Key, cost: Int = 1) {
        guard cost <= capacity / 2 else { return }
        values.withLock { $0.insert(value, for: key, cost: cost) }
    }

    func removeAll() { values.withLock { $0.removeAll() } }
}
