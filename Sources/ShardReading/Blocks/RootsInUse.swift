import Multiformats
import Spill
import Synchronization

/// The roots that each restricted token has read last, where its next bare CID probably is.
final class RootsInUse: Sendable {
    private static let limitPerToken = 16

    /// By token ID, most recent first. Shared by concurrent reads.
    private let roots = Mutex(RecentValues<String, [CID]>(capacity: 1024))

    func roots(of token: String) -> [CID] { roots.withLock { $0.value(for: token) ?? [] } }

    func noteUse(of root: CID, by token: String) {
        roots.withLock { roots in
            let others = (roots.value(for: token) ?? []).filter { $0 != root }
            roots.insert([root] + others.prefix(Self.limitPerToken - 1), for: token)
        }
    }
}
