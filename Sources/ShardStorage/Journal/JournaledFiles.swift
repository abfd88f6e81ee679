import Glibc
import PosixIO

/// The ordinary files that the entries of a `DiskJournal` describe. Calls block.
struct JournaledFiles: Sendable {
    /// More files are synced with their whole file system, which costs as much as one of them but
    /// also waits for the writes of other programs.
    private static let separateSyncLimit = 4

    /// The data directory or disk.
    let root: String

    func path(of name: String) -> String { root + "/" + name }

    func name(of path: String) -> String {
        precondition(path.utf8.starts(with: (root + "/").utf8), "the file is on the journal's disk")
        return String(decoding: path.utf8.dropFirst(root.utf8.count + 1), as: UTF8.self)
    }

    /// Writes the contents of a file under a temporary name, without a sync.
    ///
    /// - Parameter body: Receives that name, and returns whether it has renamed the file.
    func stage(
        _ contents: [UInt8], for path: String, at temporary: String? = nil,
        _ body: (String) throws -> Bool
    ) throws -> Bool {
        let temporary = temporary ?? path + FileSystem.unfinishedSuffix
        var isRenamed = false
        // What stays of it is removed by the next attempt.
        defer { if !isRenamed { _ = try? FileSystem.removeFile(temporary) } }
        try FileDescriptor.replacing(temporary).writeAll(contents, at: 0)
        isRenamed = try body(temporary)
        return isRenamed
    }

    /// Repeats a change, without a sync.
    func restore(_ entry: JournalEntry) throws {
        let path = path(of: entry.name)
        guard let contents = entry.contents else {
            try FileSystem.removeFile(path)
            return
        }
        // An unreadable file is replaced like a wrong one.
        if (try? FileSystem.loadFile(path, byteLimit: contents.count)) == contents {
            // After a failed sync, only the page cache has it. This needs no free space.
            return try FileDescriptor(path, for: .update).writeAll(contents, at: 0)
        }
        try FileSystem.makeDirectory(FileSystem.directory(of: path), createsParents: false)
        _ = try stage(contents, for: path) { temporary in
            try FileSystem.rename(temporary, to: path)
            return true
        }
    }

    /// Throws if the journal is not where it was opened. Its files then seem to be deleted.
    func requireMount(of journal: FileDescriptor) throws {
        let open = try journal.loadStatus()
        let found = try FileSystem.loadStatus(open.linkCount > 0 ? journal.path : root)
        guard found?.device == open.device, open.linkCount == 0 || found?.inode == open.inode else {
            throw IOError("find", journal.path, .system(ENOENT))
        }
    }

    /// Makes the contents, names and removals of these files durable.
    ///
    /// - Parameter names: Whether each file exists.
    func flush(_ names: [String: Bool], beside journal: FileDescriptor) throws {
        let files = names.filter(\.value).keys.sorted().map(path(of:))
        let folders = Set(names.keys.map { FileSystem.directory(of: path(of: $0)) }).sorted()
        if files.count > Self.separateSyncLimit {
            let device = try journal.loadStatus().device
            if try folders.allSatisfy({ try FileSystem.loadStatus($0)?.device == device }),
                try journal.synchronizeFileSystem()
            {
                return
            }
        }
        for path in files {
            try unlessDeleted { try FileDescriptor(path, for: .read).synchronizeData() }
        }
        for path in folders { try unlessDeleted { try FileSystem.synchronizeDirectory(path) } }
        try requireMount(of: journal)
    }

    private func unlessDeleted(_ body: () throws -> Void) throws {
        do { try body() } catch let error as IOError where error.isNotFound {}
    }
}
