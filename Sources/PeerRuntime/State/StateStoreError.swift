/// Why the file with the state could not be opened, read or written.
package enum StateStoreError: Error, Equatable, Sendable, CustomStringConvertible {
    case newerFormat(path: String, found: UInt64, known: UInt64)
    case notAStateFile(path: String)
    case damaged(path: String, finding: String)
    case sqlite(path: String, cause: String)

    private static let remedy =
        "run ingestd rebuild (standalone) or ingestd state cleanup (cluster server)"

    package var description: String {
        switch self {
        case .newerFormat(let path, let found, let known):
            """
            the state in \(path) has format version \(found), but this ingestd supports versions \
            up to \(known); upgrade ingestd or restore an older state
            """
        case .notAStateFile(let path):
            """
            \(path) is not an ingestd state file, or its header is corrupt; choose another data \
            directory, or \(Self.remedy) to recreate the state
            """
        case .damaged(let path, let finding):
            """
            the state in \(path) is corrupt (\(finding)); \(Self.remedy) to recreate it. Both \
            keep the corrupt file
            """
        case .sqlite(let path, let cause):
            """
            SQLite failed on \(path): \(cause); check the disk, its free space and the permissions \
            of the data directory
            """
        }
    }
}
