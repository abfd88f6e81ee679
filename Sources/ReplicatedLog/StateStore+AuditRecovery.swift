import GRDB
import PeerRuntime
import Pinset

/// Gives a recovered state the audit entries that have survived.
extension StateStore {
    private static let batchByteCount = 4 << 20

    /// Joins all copies of the trail, and marks the recovery in it.
    ///
    /// - Parameter files: Other state files. They are only read.
    /// - Returns: Why some of the files could not be read completely.
    package func recoverAuditTrail(
        of state: PinsetState, facts: FactTable, files: [String], at time: LogTime
    ) throws -> [StateStoreError] {
        var (batch, byteCount): ([AuditEntry], Int) = ([], 0)
        func add(_ entries: [AuditEntry], byteCount added: Int) throws {
            // Later commands will use the higher indexes.
            batch += entries.filter { $0.position.index <= state.appliedIndex }
            byteCount += added
            guard byteCount >= Self.batchByteCount else { return }
            try addAuditEntries(batch)
            (batch, byteCount) = ([], 0)
        }
        for fact in facts.all(.audit) {
            try add(AuditEntry.list(decoding: fact.value), byteCount: fact.value.count)
        }
        var failures: [StateStoreError] = []
        for file in files {
            do throws(StateStoreError) {
                try Self.forEachAuditEntry(inFileAt: file) { try add([$0], byteCount: $1) }
            } catch {
                failures.append(error)
            }
        }
        if state.rules.isAudited { batch.append(.recovery(at: state.appliedIndex, time: time)) }
        // A batch that could not be saved is still here, so this reports a failure of this store.
        try addAuditEntries(batch)
        return failures
    }

    private static func forEachAuditEntry(
        inFileAt path: String, _ body: (AuditEntry, _ byteCount: Int) throws -> Void
    ) throws(StateStoreError) {
        var reading = Configuration()
        reading.readonly = true
        try naming(path) { [reading] in
            try DatabaseQueue(path: path, configuration: reading).read { db in
                guard try db.tableExists("audit") else { return }
                let rows = try Row.fetchCursor(db, sql: "SELECT entry FROM audit ORDER BY position")
                while let bytes = try rows.next()?.bytes(0) {
                    try body(auditEntry(bytes, path: path), bytes.count)
                }
            }
        }
    }
}
