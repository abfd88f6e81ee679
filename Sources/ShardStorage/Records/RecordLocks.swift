import AsyncSupport
import ShardPlanner
import Synchronization

/// Serializes the changes to each root record, while those to different records run concurrently.
package final class RecordLocks: Sendable {
    /// Only the locks in use. The mutex is never held across a suspension.
    private let locks = Mutex<[UploadID: (lock: AsyncLock, userCount: Int)]>([:])

    package init() {}

    /// Ignores cancellation, because a cancelled request has still changed the state. `body` must not
    /// take further locks of this set.
    package func withLocks<Value>(_ ids: [UploadID], _ body: () async throws -> Value)
        async rethrows -> Value
    {
        let ordered = Set(ids).sorted()
        let held = locks.withLock { locks -> [AsyncLock] in
            ordered.map { id in
                let (lock, userCount) = locks[id] ?? (AsyncLock(), 0)
                locks[id] = (lock, userCount + 1)
                return lock
            }
        }
        for lock in held { await lock.lockIgnoringCancellation() }
        defer {
            for lock in held { lock.unlock() }
            locks.withLock { locks in
                for id in ordered {
                    locks[id]?.userCount -= 1
                    if locks[id]?.userCount == 0 { locks[id] = nil }
                }
            }
        }
        return try await body()
    }
}
