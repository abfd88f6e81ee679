import Synchronization

/// A number of buffers or bytes that many users share. It never blocks: a user that is refused
/// continues with less memory, so that it does not wait for another user's network or disk.
package final class Quota: Sendable {
    private let available: Mutex<Int>

    package init(_ count: Int) { available = Mutex(count) }

    /// - Returns: `false`, without acquiring anything, if fewer than `count` are available.
    package func acquire(_ count: Int = 1) -> Bool {
        available.withLock { available in
            guard available >= count else { return false }
            available -= count
            return true
        }
    }

    package func release(_ count: Int = 1) { available.withLock { $0 += count } }
}
