import Foundation
import GRDB
import PeerRuntime
import Pinset

/// The table `audit`. It is created with its first entry, so older cluster versions do not have it.
extension StateStore {
    /// Bounds the time for which an expiry delays the log.
    private static let expiryLimit = 1_000
    /// With more datasets, a query reads the entries of their owner instead.
    private static let keyLimit = 2_000

    /// Reads beside the writer.
    package func auditEntries(_ query: AuditQuery) async throws -> AuditPage {
        try await pool.read { [path] db in
            var page = AuditPage()
            guard try db.tableExists("audit") else { return page }
            let keys = try Self.datasetKeys(matching: query.patterns, db)
            var (rest, byteCount) = (query, 0)
            while true {
                let rows = try Row.fetchCursor(db, Self.request(for: rest, among: keys))
                var rowCount = 0
                while let bytes = try rows.next()?.bytes(0) {
                    let entry = try Self.auditEntry(bytes, path: path)
                    (rest.after, rowCount) = (entry.position, rowCount + 1)
                    guard
                        query.patterns.isEmpty
                            || entry.subject.dataset.map({ name in
                                query.patterns.contains { $0.matches(name) }
                            }) == true
                    else { continue }
                    guard page.entries.count < query.limit, byteCount <= AuditQuery.pageByteLimit
                    else {
                        page.next = page.entries.last?.position
                        return page
                    }
                    page.entries.append(entry)
                    byteCount += bytes.count
                }
                if rowCount <= query.limit { return page }
            }
        }
    }

    /// Adds entries of another copy of the trail, and skips those that this one has.
    func addAuditEntries(_ entries: [AuditEntry]) throws(StateStoreError) {
        try transaction { try Self.insert(entries, $0) }
    }

    func oldestAuditTime() async throws -> LogTime? {
        try await pool.read { db in
            guard try db.tableExists("audit") else { return nil }
            return try Int64.fetchOne(db, sql: "SELECT min(time) FROM audit")
                .map { LogTime(millisecondsSinceEpoch: UInt64($0)) }
        }
    }

    /// - Returns: How many entries were deleted.
    func expireAuditEntries(before time: LogTime) throws(StateStoreError) -> Int {
        var count = 0
        try transaction { db in
            guard try db.tableExists("audit") else { return }
            try db.execute(
                sql:
                    "DELETE FROM audit WHERE rowid IN (SELECT rowid FROM audit WHERE time < ? LIMIT ?)",
                arguments: [time.stored, Self.expiryLimit])
            count = db.changesCount
        }
        return count
    }

    static func insert(_ entries: [AuditEntry], _ db: Database) throws {
        guard !entries.isEmpty else { return }
        if try !db.tableExists("audit") { try createAuditTable(db) }
        let insert = try db.cachedStatement(
            sql: """
                INSERT INTO audit (position, time, action, dataset, dataset_key, owner, repetition, entry)
                VALUES (?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING
                """)
        for entry in entries {
            let subject = entry.subject
            try insert.execute(arguments: [
                Data(entry.position.bytes), entry.time.stored, entry.action, subject.dataset,
                subject.datasetKey,
                subject.owner ?? PinsetState.noOwner, entry.repetitionKey.map { Data($0) },
                Data(entry.encoded),
            ])
        }
    }

    private static func createAuditTable(_ db: Database) throws {
        try db.execute(
            sql: """
                CREATE TABLE audit (
                    position BLOB NOT NULL UNIQUE, time INTEGER NOT NULL, action TEXT NOT NULL,
                    dataset TEXT, dataset_key TEXT, owner TEXT NOT NULL, repetition BLOB,
                    entry BLOB NOT NULL
                ) STRICT;
                CREATE INDEX audit_time ON audit (time, position);
                CREATE INDEX audit_name ON audit (dataset, dataset_key);
                CREATE INDEX audit_dataset ON audit (dataset_key, position);
                CREATE INDEX audit_owner ON audit (owner, position);
                CREATE UNIQUE INDEX audit_repetition ON audit (repetition)
                    WHERE repetition IS NOT NULL;
                """)
    }

    /// The datasets that have had a matching name. It visits each name once, and no entry.
    ///
    /// - Returns: `nil` without patterns, or if there are too many.
    private static func datasetKeys(matching patterns: [NamePattern], _ db: Database) throws -> Set<
        String
    >? {
        guard !patterns.isEmpty else { return nil }
        let next = try db.cachedStatement(
            sql: "SELECT dataset FROM audit WHERE dataset >= ? ORDER BY dataset LIMIT 1")
        let nextKey = try db.cachedStatement(
            sql: "SELECT min(dataset_key) FROM audit WHERE dataset = ? AND dataset_key > ?")
        var keys: Set<String> = []
        for pattern in patterns {
            var bound = pattern.prefix
            while let name = try String.fetchOne(next, arguments: [bound]),
                name.utf8.starts(with: pattern.prefix.utf8)
            {
                // Names have no control characters.
                bound = name + "\u{1}"
                var key = ""
                while pattern.matches(name),
                    let found = try String.fetchOne(nextKey, arguments: [name, key])
                {
                    key = found
                    keys.insert(key)
                }
                guard keys.count <= keyLimit else { return nil }
            }
        }
        return keys
    }

    /// A unary plus keeps SQLite from using a column's index, which would make it sort all matches.
    /// The limit does the same for several owners or datasets.
    private static func request(for query: AuditQuery, among visible: Set<String>?) -> SQLRequest<
        Row
    > {
        var terms: [SQL] = ["1"]
        if let after = query.after.map({ Data($0.bytes) }) {
            terms.append(query.isNewestFirst ? "position < \(after)" : "position > \(after)")
        }
        if let since = query.since?.stored {
            terms.append("+time >= \(since)")
            if query.isNewestFirst || query.after == nil {
                terms.append(
                    "position >= (SELECT min(+position) FROM audit WHERE time >= \(since))")
            }
        }
        if let action = query.action { terms.append("action = \(action)") }
        var keys: [SQL] = query.datasetKeys.map { "SELECT \($0)" }
        if let name = query.datasetName {
            keys.append("SELECT DISTINCT dataset_key FROM audit WHERE dataset = \(name)")
        }
        if !keys.isEmpty {
            terms.append("dataset_key IN (\(keys.joined(separator: " UNION ALL ")))")
        } else if let visible {
            terms.append("dataset_key IN \(visible.sorted())")
        }
        if let owners = query.owners {
            terms.append(
                keys.isEmpty && visible == nil
                    ? "owner IN \(owners)"
                    : "(+owner IN \(owners) OR +dataset_key IN \(query.ownedKeys))")
        }
        let order: SQL = query.isNewestFirst ? "DESC" : "ASC"
        return
            "SELECT entry FROM audit WHERE \(terms.joined(separator: " AND ")) ORDER BY position \(order) LIMIT \(query.limit + 1)"
    }

    static func auditEntry(_ bytes: [UInt8], path: String) throws(StateStoreError) -> AuditEntry {
        do {
            return try AuditEntry(decoding: bytes)
        } catch {
            throw .damaged(path: path, finding: "an audit entry is invalid: \(error)")
        }
    }
}

extension LogTime {
    fileprivate var stored: Int64 { Int64(clamping: millisecondsSinceEpoch) }
}
