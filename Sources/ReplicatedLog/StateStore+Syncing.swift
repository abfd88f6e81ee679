import GRDB
import PeerRuntime
import Pinset
import PosixIO

/// Transactions without a sync, for a state whose commands are durable in the log (RFC 0031).
extension StateStore {
    /// From now on, a power failure can undo the transactions since the last `syncTransactions`.
    /// The file stays consistent.
    func deferSyncs() throws(StateStoreError) {
        try Self.naming(path) {
            try pool.writeWithoutTransaction { try $0.execute(sql: "PRAGMA synchronous = NORMAL") }
        }
    }

    /// Makes all committed transactions durable. SQLite syncs those that it moves out of its
    /// write-ahead log itself, and has no locks on that file that closing a descriptor would release.
    func syncTransactions() throws(StateStoreError) {
        try Self.naming(path) { try FileDescriptor(path + "-wal", for: .read).synchronizeData() }
    }
}

extension Command {
    /// Whether a peer must remember the command even if it restarts without quorum. It then checks
    /// tokens, and decides whether it can read its files, from its saved state alone.
    var needsImmediateSync: Bool {
        switch self {
        case .addToken, .removeToken, .catalog(.rotateToken), .activateVersion: true
        default: false
        }
    }
}
