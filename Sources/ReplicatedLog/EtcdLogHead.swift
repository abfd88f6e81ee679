import EtcdClient
import Synchronization

/// Chooses how to find the newest index of the log.
///
/// Searching for the newest command makes etcd sort the whole log. The head key avoids that, but
/// peers of cluster version 1 may append without updating it.
final class EtcdLogHead: Sendable {
    private let keys: EtcdLogKeys
    private let isTrusted = Atomic(false)

    init(keys: EtcdLogKeys) {
        self.keys = keys
    }

    func use(clusterVersion: Int) { isTrusted.store(clusterVersion >= 2, ordering: .relaxed) }

    /// Selects a key that was last written by the newest append.
    var range: EtcdRange {
        isTrusted.load(ordering: .relaxed) ? EtcdRange(.one(keys.head)) : keys.newestCommand
    }
}
