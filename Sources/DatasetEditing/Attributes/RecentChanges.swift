import Multiformats

/// The times of a version's latest changes. They are few, and are kept in the replicated state.
package struct RecentChanges: Sendable {
    /// For each row, the length and bytes of its path's key, and its time.
    package private(set) var encoded: [UInt8] = []
    /// Ascending. Each dates a path and everything below it.
    private(set) var rows: [(path: EditPath, time: Int64)] = []

    package init() {}

    /// Does not check the paths, unlike `isValid`.
    package init(decoding bytes: [UInt8]) throws {
        encoded = bytes
        rows = try bytes.withUnsafeBytes { bytes in
            var (cursor, rows) = (ByteCursor(bytes), [(path: EditPath, time: Int64)]())
            while !cursor.isAtEnd {
                rows.append((EditPath(key: try cursor.run()), Int64(try cursor.count())))
            }
            return rows
        }
    }

    package var isValid: Bool {
        // The reason does not matter.
        rows.allSatisfy { !$0.path.isRoot && (try? EditPath(parsing: $0.path.joined)) == $0.path }
            && zip(rows, rows.dropFirst()).allSatisfy { $0.path < $1.path }
    }

    func time(at path: EditPath) -> Int64? { rows.last { $0.path.contains(path) }?.time }

    mutating func append(_ path: EditPath, time: Int64) {
        rows.append((path, time))
        encoded.appendRun(path.key)
        encoded.appendNumber(UInt64(clamping: time))
    }
}
