import Synchronization

/// Which holders of a daemon store their files on the same file system.
final class SharedFileSystems: Sendable {
    /// By path. Each disk has its own tasks and threads.
    private let pools = Mutex<[String: StoragePool]>([:])

    /// - Parameter pool: `nil` for a holder that has gone offline.
    func record(_ pool: StoragePool?, at path: String) { pools.withLock { $0[path] = pool } }

    /// The number of holders that divide the free space at a path among them.
    func holderCount(at path: String) -> Int {
        pools.withLock { pools in
            pools[path].map { own in pools.values.count { $0 == own } } ?? 1
        }
    }
}
