import CFileSystems
import FileImport
import Glibc
import PosixIO

/// A private folder beside the files that a run is about to delete.
///
/// No call deletes a name only if it still means a certain file. So a file is first moved here, where
/// no writer finds it, and is examined again.
final class RemovalFolder {
    /// Has a folder for each run.
    static let name = Array(".ingest-cli-removing".utf8)

    let directory: Directory
    private let parent: Directory
    private let shared: Directory
    private let run: [UInt8]
    /// Whether another process holds its lock. Without locks, that process only deletes less.
    private let isInUse: Bool

    static func create(in parent: Directory) throws -> RemovalFolder {
        // Another run deletes the folders while they are empty.
        var attempt = 1
        while true {
            let run = Array(String(UInt64.random(in: 0 ... .max), radix: 36).utf8)
            do {
                if try parent.loadStatus(name) == nil { try parent.createDirectory(name) }
                let shared = try parent.openDirectory(name)
                try shared.createDirectory(run)
                return try RemovalFolder(run, in: shared, of: parent)
            } catch let error as IOError where error.isNotFound || error.isAlreadyThere {
                guard attempt < 8 else { throw error }
                attempt += 1
            }
        }
    }

    private init(_ run: [UInt8], in shared: Directory, of parent: Directory) throws {
        directory = try shared.openDirectory(run)
        self.parent = parent
        self.shared = shared
        self.run = run
        isInUse = flock(directory.file.number, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK
    }

    /// Returns the files that a killed run has left in a directory to their names.
    static func recover(in parent: Directory) throws {
        guard try parent.loadStatus(name) != nil else { return }
        try ignoringRaces {
            let shared = try parent.openDirectory(name)
            for run in try shared.loadNames() {
                try ignoringRaces {
                    let folder = try RemovalFolder(run, in: shared, of: parent)
                    if !folder.isInUse { try folder.close() }
                }
            }
            try parent.remove(name, isDirectory: true)
        }
    }

    func take(_ name: [UInt8]) throws { try parent.rename(name, to: name, in: directory) }

    /// Returns the remaining files to their directory, and deletes the folder.
    func close() throws {
        for name in try directory.loadNames() { try Self.ignoringRaces { try restore(name) } }
        try Self.ignoringRaces { try shared.remove(run, isDirectory: true) }
        try Self.ignoringRaces { try parent.remove(Self.name, isDirectory: true) }
    }

    /// A file gets another name if a writer has used its own again.
    private func restore(_ name: [UInt8]) throws {
        let path = RawPath(bytes: name).cString
        if cfs_rename_to_free_name(directory.file.number, path, parent.file.number) == 0 { return }
        // Network file systems lack that call.
        let isFree = try errno == EINVAL && parent.loadStatus(name) == nil
        let other = Array(name.prefix(200)) + Array(".recovered-".utf8) + run
        try directory.rename(name, to: isFree ? name : other, in: parent)
    }

    /// Another run may delete the same empty folders, or still need the shared one.
    private static func ignoringRaces(_ body: () throws -> Void) throws {
        do {
            try body()
        } catch let error as IOError where error.isNotFound || error.code == ENOTEMPTY {
            return
        }
    }
}
