/// Mutual exclusion for each key separately. It blocks, so only worker threads may use it.
package struct KeyedLock<Key: Hashable & Sendable>: Sendable {
    private let held = Monitor(Set<Key>())

    package init() {}

    package func withLock<Result>(_ key: Key, _ body: () throws -> Result) rethrows -> Result {
        held.wait { $0.insert(key).inserted ? () : nil }
        defer {
            held.withLock { _ = $0.remove(key) }
            held.wakeAll()
        }
        return try body()
    }
}
