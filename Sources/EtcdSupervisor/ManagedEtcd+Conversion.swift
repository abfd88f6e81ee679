import Logging
import PeerRuntime
import Pinset
import ReplicatedLog

/// Begins the log of a cluster that continues the state of a standalone daemon (RFC 0056).
extension ManagedEtcd {
    /// A new etcd has a few revisions, and the log's offset cannot be negative. For a shorter history,
    /// etcd is advanced past it instead.
    private static let shortestOffsetIndex = LogIndex(rawValue: 64)

    /// - Throws: `EtcdProcessError.notInstalled`.
    package static func checkIsInstalled() throws {
        guard EtcdProgram("etcd") != nil else { throw EtcdProcessError.notInstalled }
    }

    /// Does nothing unless `init --cluster` has converted this directory since its last start.
    ///
    /// Call it before the peer port opens: no other peer can have seen the log then, so the next
    /// start discards the etcd of an interrupted attempt.
    package func completeConversion(ofStateAt path: String, to makeLog: () -> EtcdLog) async throws
    {
        guard file.withLock({ $0.conversion == .prepared }) else { return }
        let store = try StateStore(path: path)
        // The file may come from a backup, or the last attempt may have ended just before saving it.
        if try store.loadHistory() == SoloLog.history {
            let applied = try store.loadState().appliedIndex
            let history = try await recoverAlone(startsEmpty: true, log: makeLog(), replay: nil) {
                LogStart(after: applied, epoch: applied >= Self.shortestOffsetIndex ? applied : nil)
            }
            try store.setHistory(history)
            log.notice(
                "began the cluster's log after the standalone daemon's",
                metadata: ["index": "\(applied)"])
        }
        try store.close()
        remember { $0.conversion = nil }
    }
}
