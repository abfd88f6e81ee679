import AsyncSupport
import Synchronization

/// Lets one edit per dataset run on this peer, because concurrent ones would refuse each other.
final class DatasetLocks: Sendable {
    private struct Key: Hashable {
        let name: String
        let owner: String?
    }

    /// A mutex keeps the release synchronous, for `defer`.
    private let locks = Mutex<[Key: (lock: AsyncLock, userCount: Int)]>([:])

    func withLock<Result>(of destination: EditDestination, _ body: () async throws -> Result)
        async throws -> Result
    {
        let key = Key(name: destination.name, owner: destination.owner)
        let lock = locks.withLock { locks in
            let entry = locks[key] ?? (AsyncLock(), 0)
            locks[key] = (entry.lock, entry.userCount + 1)
            return entry.lock
        }
        defer {
            locks.withLock { locks in
                locks[key]?.userCount -= 1
                if locks[key]?.userCount == 0 { locks[key] = nil }
            }
        }
        return try await lock.withLock(body)
    }
}
