import Synchronization

/// Which holders of a daemon store their files on the same file system.
final class SharedFileSystems: Sendable {
    /// By path. Each disk has its own tasks and threads.
    private let sources = Mutex<[String: SpaceSource]>([:])

    /// - Parameter source: `nil` for a holder that has gone offline.
    func record(_ source: SpaceSource?, at path: String) { sources.withLock { $0[path] = source } }

    /// Whether the holders at two paths measure the same free space.
    func isShared(between path: String, and other: String) -> Bool {
        sources.withLock { $0[path] != nil && $0[path] == $0[other] }
    }

    /// The number of holders that divide the free space at a path among them.
    func holderCount(at path: String) -> Int {
        sources.withLock { $0[path]?.holderCount(among: $0.values) ?? 1 }
    }
}
