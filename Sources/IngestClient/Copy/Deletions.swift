import Importer
import Multiformats
import PosixIO
import Synchronization

/// The entries that an update deletes at its end, each on its own. A directory that has received
/// another entry meanwhile is therefore not removed.
final class Deletions: Sendable {
    private struct Entry {
        let path: [[UInt8]]
        let isDirectory: Bool
        let keepsParentTime: Bool
    }

    /// Small batches, because a cancellation is noticed only between them.
    private let log = Mutex(RecordLog(bufferByteCount: 64 << 10))

    /// The entries of a directory must be added before it.
    func add(_ path: [[UInt8]], isDirectory: Bool, keepsParentTime: Bool) throws {
        var record: [UInt8] = [isDirectory ? 1 : 0, keepsParentTime ? 1 : 0]
        record.appendPath(path)
        try log.withLock { try $0.append(record) }
    }

    /// - Returns: The number of deleted entries.
    func perform(in root: Directory, _ streams: Streams, _ omissions: OmissionLog) async throws
        -> Int
    {
        var count = 0
        for index in 0..<log.withLock({ $0.batchCount }) {
            try Task.checkCancellation()
            count += try await streams.onDisk {
                var entries = try self.log.withLock { try $0.batch(index) }.map(Self.decode)[...]
                var count = 0
                while let first = entries.first {
                    let siblings = entries.prefix { $0.path.dropLast() == first.path.dropLast() }
                    entries = entries.dropFirst(siblings.count)
                    let parent = try OpenedDirectory(
                        first.path.dropLast(), in: root, keepsTime: first.keepsParentTime,
                        streams.copySync)
                    let result = Result {
                        try Self.delete(siblings, in: parent.directory, omissions)
                    }
                    try parent.close()
                    count += try result.get()
                }
                return count
            }
        }
        return count
    }

    private static func delete(
        _ entries: ArraySlice<Entry>, in parent: Directory, _ omissions: OmissionLog
    )
        throws -> Int
    {
        try entries.count { entry in
            do throws(IOError) {
                try parent.remove(entry.path[entry.path.count - 1], isDirectory: entry.isDirectory)
                return true
            } catch {
                if !error.isNotFound { try omissions.omit(entry.path, after: error) }
                return false
            }
        }
    }

    private static func decode(_ record: [UInt8]) throws -> Entry {
        try record.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            let isDirectory = try cursor.byte() == 1
            let keepsParentTime = try cursor.byte() == 1
            return Entry(
                path: try cursor.path(), isDirectory: isDirectory, keepsParentTime: keepsParentTime)
        }
    }
}

/// A directory that already has its final attributes, opened for one more change.
struct OpenedDirectory: Sendable {
    let directory: Directory
    private let attributes: EntryMetadata
    private let sync: CopySync

    init(_ path: ArraySlice<[UInt8]>, in root: Directory, keepsTime: Bool, _ sync: CopySync) throws
    {
        let directory = try root.openDirectory(path: path)
        let status = try directory.file.loadStatus()
        let isReadOnly = status.permissions & 0o700 != 0o700
        let time = UnixFSTime(
            seconds: status.modifiedSeconds, nanoseconds: status.modifiedNanoseconds)
        self.directory = directory
        self.sync = sync
        attributes = EntryMetadata(
            mode: isReadOnly ? status.permissions : nil, mtime: keepsTime ? time : nil)
        guard isReadOnly else { return }
        try ResumedDirectories.ifOwner {
            try directory.file.setPermissions(status.permissions | 0o700)
        }
    }

    func close() throws {
        try ResumedDirectories.ifOwner { try directory.apply(attributes) }
        try sync.add(directory.file, in: directory)
    }
}
