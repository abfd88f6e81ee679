import AsyncSupport
import GRDB
import PeerRuntime
import Pinset
import PosixIO
import Synchronization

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
        try Self.naming(path) {
            let file =
                try writeAheadLog.withLock { $0 } ?? FileDescriptor(path + "-wal", for: .read)
            writeAheadLog.withLock { $0 = file }
            try file.synchronizeData()
        }
    }
}

extension StateStore {
    /// Applies the commands that a durable log has beyond the saved state. No daemon may use the file.
    ///
    /// - Throws: `LogError` if the log does not continue this state. What was applied stays.
    package func replay(_ log: some ClusterLog) async throws {
        defer { log.close() }
        let found = try await log.history()
        let expected = try claim(found)
        guard found == expected else {
            throw LogError.foreignHistory(found: found, expected: expected)
        }
        var state = try loadState()
        if let last = state.request(at: state.appliedIndex) {
            log.expect(last, at: state.appliedIndex)
        }
        let deadline = ContinuousClock.now + .seconds(30)
        let newest = try await Backoff().retry {
            try await log.newestIndex()
        } while: { (error: any Error) in
            (error as? LogError)?.isPassing == true && .now < deadline
        }
        while state.appliedIndex < newest {
            let entries = try await log.nextEntries(after: state.appliedIndex)
                .filter { $0.index > state.appliedIndex }
            var audit: [AuditEntry] = []
            for entry in entries {
                _ = state.apply(entry)
                audit += state.auditEntries
            }
            try save(state.drainChanges(), entries: entries.map(ArchivedEntry.init), audit: audit)
        }
    }
}

extension Command {
    /// Whether a peer must remember the command even without the log: after a restart without quorum,
    /// or in a recovery from its state. The other commands are frequent. Their root records restore
    /// the writes among them, and background jobs repeat the rest.
    var needsImmediateSync: Bool {
        switch self {
        case .addToken, .removeToken, .activateVersion, .setMode, .unpin, .removeRoot, .restoreRoot,
            .updatePin, .drainPeer, .undrainPeer, .forgetPeer, .setMaintenance, .setDemoted, .disk:
            true
        case .catalog(.writeDraft), .catalog(.mergeDraft), .catalog(.switchLayers),
            .catalog(.openAndReserve), .catalog(.confirmDrops), .catalog(.sealLastShard):
            false
        case .catalog(.discardDraft(let draft, _)): !draft.isInternal
        case .catalog(.importing(.start)), .catalog(.importing(.cancel)): true
        case .catalog(.importing): false
        case .catalog: true
        case .attributed(let command, _): command.needsImmediateSync
        default: false
        }
    }
}

extension PinsetState {
    /// Whether an upload has become a layer that its root record may be unable to restore.
    func needsImmediateSync(after effects: [Effect]) -> Bool {
        effects.contains { effect in
            guard case .uploadEnded(let id) = effect, let layer = layer(id) else { return false }
            return layer.shardCount > ShardFiles.recordedShardCount
        }
    }
}
