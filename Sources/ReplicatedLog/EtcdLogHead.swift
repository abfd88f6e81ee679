import EtcdClient
import Pinset
import Synchronization

/// Chooses how to find the newest index of the log.
///
/// Searching for the newest command makes etcd sort the whole log. The head key avoids that, but
/// peers of cluster version 1 may append without updating it.
final class EtcdLogHead: Sendable {
    private let keys: EtcdLogKeys
    private let isTrusted = Atomic(false)

    /// Of the generation that was last seen.
    let offset = Atomic<UInt64>(0)

    init(keys: EtcdLogKeys) {
        self.keys = keys
    }

    func use(_ rules: ReplayRules) { isTrusted.store(rules.updatesLogHead, ordering: .relaxed) }

    func index(of revision: UInt64) -> LogIndex {
        LogIndex(rawValue: revision + offset.load(ordering: .relaxed))
    }

    /// 0 for an index of an earlier epoch, whose commands count as trimmed.
    func revision(of index: LogIndex) -> UInt64 {
        index.rawValue - min(index.rawValue, offset.load(ordering: .relaxed))
    }

    /// Selects a key that was last written by the newest append.
    var range: EtcdRange {
        isTrusted.load(ordering: .relaxed) ? EtcdRange(.one(keys.head)) : keys.newestCommand
    }
}
