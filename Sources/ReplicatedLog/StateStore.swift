import Foundation
import GRDB
import PeerRuntime
import Pinset
import PosixIO
import Synchronization

/// A peer's copy of the replicated state on disk, and the commands that led to it.
///
/// One SQLite file in WAL mode with `synchronous=FULL`. A batch of log entries is one transaction:
/// the rows of the state that changed, the applied index, and the entries themselves. With one
/// machine the archived entries *are* the log; with several they are this peer's copy of it, and
/// `deferSyncs` lowers the setting.
///
/// Not isolated by itself. Only `PinsetDriver` writes, on its own queue.
package final class StateStore: Sendable {
    /// The newest file format this program reads. A file's format is its active cluster version.
    static let formatVersion = UInt64(ClusterVersion.newest)

    package let path: String
    let pool: DatabasePool
    let retention: ArchiveRetention
    /// Why Btrfs has refused to overwrite the side files in place.
    let copyOnWriteRefusal: String?
    /// Entries in the archive. Only the writing queue touches it; the lock is for the compiler, since
    /// opening and saving are on different threads.
    let archiveCount: Mutex<Int>
    /// Stays open after the first sync, because a sync that finds no free descriptor would stop the peer.
    let writeAheadLog = Mutex<FileDescriptor?>(nil)

    /// Opens the file, creates it when it is missing, and checks it.
    ///
    /// - Throws: `newerFormat` or `notAStateFile` without having changed anything but SQLite's own
    ///   side files; `damaged` when SQLite's check of the file's structure fails.
    package init(
        path: String, retention: ArchiveRetention = .default
    ) throws(StateStoreError) {
        self.path = path
        self.retention = retention
        copyOnWriteRefusal = try Self.naming(path) { try Self.createSideFilesInPlace(of: path) }
        let pool = try Self.naming(path) { try Self.openPool(path) }
        let archived = try Self.naming(path) {
            try pool.read { db in try Int.fetchOne(db, sql: "SELECT count(*) FROM archive") }
        }
        self.pool = pool
        archiveCount = Mutex(archived ?? 0)
    }

    /// The path and the answer of SQLite are in every error of this type.
    static func naming<Result>(
        _ path: String, _ body: () throws -> Result
    ) throws(StateStoreError) -> Result {
        do {
            return try body()
        } catch let error as StateStoreError {
            throw error
        } catch let error as DatabaseError where error.resultCode == .SQLITE_NOTADB {
            throw .notAStateFile(path: path)
        } catch let error as DatabaseError where error.resultCode == .SQLITE_CORRUPT {
            throw .damaged(path: path, finding: error.message ?? "no message")
        } catch {
            throw .sqlite(path: path, cause: String(describing: error))
        }
    }

    private static func openPool(_ path: String) throws -> DatabasePool {
        var configuration = Configuration()
        configuration.label = "state"
        configuration.maximumReaderCount = 2
        // Statements carry request IDs and names: keep them out of error texts.
        configuration.publicStatementArguments = false
        let pool = try DatabasePool(path: path, configuration: configuration)
        try pool.writeWithoutTransaction { db in
            try checkFormat(db, path: path)
            try checkStructure(db, path: path)
            // GRDB chooses NORMAL for WAL files after its own hooks have run. NORMAL syncs only at
            // checkpoints, so an answered command could be lost to a power cut.
            try db.execute(sql: "PRAGMA synchronous = FULL")
            guard try Int.fetchOne(db, sql: "PRAGMA synchronous") == 2 else {
                throw StateStoreError.sqlite(path: path, cause: "synchronous=FULL was not accepted")
            }
            try createTables(db, path: path)
        }
        return pool
    }

    /// Copies a state as of one transaction, also while another process writes to it.
    ///
    /// - Parameter copy: A file that is not there yet.
    package static func copy(from path: String, to copy: String) throws(StateStoreError) {
        var reading = Configuration()
        reading.readonly = true
        try naming(path) { [reading] in
            let target = try DatabaseQueue(path: copy)
            try DatabaseQueue(path: path, configuration: reading).backup(to: target)
            // Else nobody could read it where nothing can be written.
            try target.inDatabase {
                try $0.execute(sql: "PRAGMA journal_mode = DELETE")
            }
            try target.close()
        }
    }

    /// The active cluster version of a state, also while another process writes to it. `nil` for an
    /// empty one.
    package static func clusterVersion(at path: String) throws(StateStoreError) -> Int? {
        var reading = Configuration()
        reading.readonly = true
        return try naming(path) { [reading] in
            try DatabaseQueue(path: path, configuration: reading).read { db -> Int64? in
                // A start that no cluster has accepted leaves at most the header row.
                let count = try Int.fetchOne(
                    db, sql: "SELECT count(*) FROM (SELECT 1 FROM state LIMIT 2)")
                return count == 2 ? try meta(db, .format) : nil
            }
        }.map(Int.init)
    }

    /// Durably moves the write-ahead log into the file, which is then complete without its side files.
    package func checkpoint() throws(StateStoreError) {
        try Self.naming(path) {
            _ = try pool.writeWithoutTransaction { try $0.checkpoint(.truncate) }
        }
    }

    /// Releases the file after the last transaction. Later calls throw.
    package func close() throws(StateStoreError) {
        try Self.naming(path) {
            // The write-ahead log is moved into the file, so that a stopped peer's state is one file.
            // A reader may be in the way; then the next opening does it, and nothing is lost.
            try? checkpoint()
            writeAheadLog.withLock { $0 = nil }
            try pool.close()
        }
    }
}

// MARK: - The loop's side

extension StateStore {
    /// Restores the state where the last transaction left it; an empty one from a new file.
    package func loadState() throws(StateStoreError) -> PinsetState {
        guard let restored = try restoreRows() else { return PinsetState() }
        let state: PinsetState
        do {
            state = try restored.get()
        } catch {
            if case .newerVersion(_, let found, let known) = error {
                throw .newerFormat(path: path, found: found, known: known)
            }
            throw .damaged(path: path, finding: error.description)
        }
        let newest = try newestArchived()
        guard newest == nil || newest == state.appliedIndex else {
            throw .damaged(
                path: path,
                finding: "the archive does not end at the applied log index \(state.appliedIndex)")
        }
        // The scans have filled SQLite's caches with pages that are not read again.
        pool.releaseMemory()
        return state
    }

    /// Decodes the rows from a cursor, so that a restart needs memory only for the state.
    ///
    /// - Returns: `nil` if there are no rows.
    private func restoreRows() throws(StateStoreError) -> Result<PinsetState, WireError>? {
        try Self.naming(path) {
            try pool.read { [path] db -> Result<PinsetState, WireError>? in
                let saved = try Row.fetchCursor(db, sql: Self.allRows)
                guard let first = try saved.next() else { return nil }
                var failure: (any Error)?
                let rows = sequence(first: try StateRow(first, path: path)) { _ -> StateRow? in
                    do { return try saved.next().map { try StateRow($0, path: path) } } catch {
                        failure = error
                        return nil
                    }
                }
                let state = Result { () throws(WireError) in try PinsetState(rows: rows) }
                if let failure { throw failure }
                return state
            }
        }
    }

    private static let allRows = "SELECT kind, key, value FROM state ORDER BY kind, key"

    /// All rows of the state as of one transaction, in order of table and key.
    package func loadRows() throws(StateStoreError) -> [StateRow] {
        var rows: [StateRow] = []
        try forEachSavedRow { rows.append($0) }
        return rows
    }

    /// Hands over all rows, as of one transaction, in order of table and key.
    func forEachSavedRow(_ body: (StateRow) throws -> Void) throws(StateStoreError) {
        try Self.naming(path) {
            try pool.read { [path] db in
                let saved = try Row.fetchCursor(db, sql: Self.allRows)
                while let row = try saved.next() { try body(try StateRow(row, path: path)) }
            }
        }
    }

    private func newestArchived() throws(StateStoreError) -> LogIndex? {
        try Self.naming(path) {
            try pool.read { db in
                try Int64.fetchOne(db, sql: "SELECT max(log_index) FROM archive")
                    .map { LogIndex(rawValue: UInt64($0)) }
            }
        }
    }

    /// Saves one batch. Durable when it returns, unless syncs are deferred. When it throws, it may be
    /// saved or not, and only a new look at the file can tell.
    package func save(
        _ changes: [RowChange], entries: [ArchivedEntry], audit: [AuditEntry] = []
    ) throws(StateStoreError) {
        try transaction { db in
            try Self.write(changes, db)
            try Self.archive(entries, db)
            try Self.insert(audit, db)
            try self.trimArchive(db, added: entries.count)
        }
    }

    /// Replaces the whole state by a snapshot.
    ///
    /// The archive is emptied: what it holds does not lead to this state.
    package func replace(with state: PinsetState) throws(StateStoreError) {
        try transaction { db in
            try db.execute(sql: "DELETE FROM state; DELETE FROM archive")
            try state.forEachRow { row in try Self.write([.upsert(row)], db) }
            try Self.setMeta(db, .trimmedThrough, Int64(state.appliedIndex.rawValue))
            self.archiveCount.withLock { $0 = 0 }
        }
    }

    func transaction(
        _ body: (Database) throws -> Void
    ) throws(StateStoreError) {
        try Self.naming(path) {
            try DiskSeam.transact(path) {
                try pool.writeWithoutTransaction { db in
                    try db.inTransaction(.immediate) {
                        try body(db)
                        return .commit
                    }
                }
            }
        }
    }

    /// Records which history of commands this file belongs to, or tells the one recorded before.
    ///
    /// - Returns: The history this file belongs to, which is `history` only when it had none.
    package func claim(_ history: LogHistory) throws(StateStoreError) -> LogHistory {
        if let known = try loadHistory() { return known }
        try setHistory(history)
        return history
    }

    /// `nil` until the file has followed a log.
    package func loadHistory() throws(StateStoreError) -> LogHistory? {
        try Self.naming(path) {
            try pool.read { db in
                try String.fetchOne(db, sql: "SELECT value FROM meta WHERE name = 'history'")
            }
        }.map(LogHistory.init(name:))
    }

    /// Whether the disk was once put in order by what this file has. It may have begun a moment ago, in the place of one
    /// that knew more.
    package func isSettled() throws(StateStoreError) -> Bool {
        try Self.naming(path) { try pool.read { try Self.meta($0, .isSettled) != 0 } }
    }

    package func settle() throws(StateStoreError) {
        try transaction { try Self.setMeta($0, .isSettled, 1) }
    }

    /// Ties this file to another life of the log.
    package func setHistory(_ history: LogHistory) throws(StateStoreError) {
        try transaction { db in
            try db.execute(
                sql: """
                    INSERT INTO meta (name, value) VALUES ('history', ?)
                    ON CONFLICT (name) DO UPDATE SET value = excluded.value
                    """, arguments: [history.name])
        }
    }

    private static func write(_ changes: [RowChange], _ db: Database) throws {
        let upsert = try db.cachedStatement(
            sql: """
                INSERT INTO state (kind, key, value) VALUES (?, ?, ?)
                ON CONFLICT (kind, key) DO UPDATE SET value = excluded.value
                """)
        let delete = try db.cachedStatement(sql: "DELETE FROM state WHERE kind = ? AND key = ?")
        for change in changes {
            switch change {
            case .upsert(let row):
                try upsert.execute(
                    arguments: [Int64(row.table.rawValue), Data(row.key), Data(row.value)])
                if row.table == .header { try recordFormat(ofHeader: row, db) }
            case .delete(let table, let key):
                try delete.execute(arguments: [Int64(table.rawValue), Data(key)])
            }
        }
    }
}

extension StateRow {
    fileprivate init(_ row: Row, path: String) throws {
        let number = row[0] as Int64
        guard let table = UInt8(exactly: number).flatMap(StateTable.init) else {
            throw StateStoreError.damaged(path: path, finding: "unknown row kind \(number)")
        }
        self.init(table: table, key: row.bytes(1), value: row.bytes(2))
    }
}

extension Row {
    /// The blob in this column.
    func bytes(_ column: Int) -> [UInt8] {
        [UInt8](self[column] as Data)
    }
}
