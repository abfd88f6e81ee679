import PosixIO
import Synchronization

/// The file of a `DiskJournal`: appends entries, and syncs those of concurrent callers together.
///
/// Entries overwrite zeros, so a sync changes no metadata and takes one flush.
/// After an I/O error it accepts nothing until it is cleared. Calls block.
final class JournalFile: Sendable {
    static let byteLimit = 16 << 20
    private static let firstByteCount = 256 << 10
    /// The file is outside the capacity, so it grows only while this much is free.
    private static let freeByteCount = 128 << 20

    private struct State {
        /// `nil` until the first entry.
        var file: FileDescriptor?
        var byteCount = 0
        var epoch = UInt64.random(in: 0 ... .max)
        var end = 0
        var syncedEnd = 0
        /// An earlier process may have left entries up to here.
        var inheritedEnd = 0
        var isSyncing = false
        var hasFailed = false
    }

    let path: String
    /// Never held across I/O.
    private let state = Monitor(State())
    private let appending = Mutex(())
    /// The file does not grow beyond this.
    let growthLimit = Atomic(JournalFile.byteLimit)

    /// Opens the file if it exists, and makes durable what a killed process has left in it.
    init(_ path: String) throws {
        self.path = path
        guard try FileSystem.loadStatus(path) != nil else { return }
        let file = try FileDescriptor(path, for: .update)
        try file.synchronizeData()
        try FileSystem.synchronizeDirectory(FileSystem.directory(of: path))
        let byteCount = try file.loadByteCount()
        state.withLock { ($0.file, $0.byteCount, $0.inheritedEnd) = (file, byteCount, byteCount) }
    }

    var descriptor: FileDescriptor? { state.withLock { $0.file } }

    /// Whether this many bytes can be appended without clearing the file.
    func hasRoom(for byteCount: Int) -> Bool {
        state.withLock { !$0.hasFailed && $0.end + byteCount <= Self.byteLimit }
    }

    func loadEntries() throws -> [JournalEntry] {
        try descriptor.map(JournalEntry.loadLatest) ?? []
    }

    /// - Returns: `false` if there is no room, or the write has failed.
    func append(_ entry: JournalEntry) -> Bool {
        let bytes = entry.encoded(epoch: state.withLock { $0.epoch })
        return appending.withLock { _ in
            guard hasRoom(for: bytes.count) else { return false }
            let start = state.withLock { $0.end }
            do {
                guard let file = try grow(to: start + bytes.count) else { return false }
                try file.writeAll(bytes, at: start)
                state.withLock { $0.end += bytes.count }
                return true
            } catch {
                // The caller syncs its own file instead, which reports a lasting error.
                state.withLock { $0.hasFailed = true }
                return false
            }
        }
    }

    /// Waits until all appended entries are durable.
    ///
    /// - Returns: `false` after an I/O error.
    func commit() -> Bool {
        let target = state.withLock { $0.end }
        let turn = state.wait { state -> (file: FileDescriptor?, end: Int)? in
            if state.syncedEnd >= target || state.hasFailed { return (nil, 0) }
            if state.isSyncing { return nil }
            state.isSyncing = true
            return (state.file, state.end)
        }
        if let file = turn.file {
            // As in `append`. A second sync would succeed without writing what this one has lost.
            let isSynced = (try? file.synchronizeData()) != nil
            state.withLock { state in
                if isSynced { state.syncedEnd = turn.end } else { state.hasFailed = true }
                state.isSyncing = false
            }
            state.wakeAll()
        }
        return state.withLock { $0.syncedEnd >= target }
    }

    /// Durably discards all entries. No other call may be in progress.
    func clear() throws {
        var (file, byteCount) = state.withLock { ($0.file, $0.byteCount) }
        let end = state.withLock { $0.hasFailed ? $0.byteCount : max($0.end, $0.inheritedEnd) }
        // Entries behind an overwritten first one would be lost.
        state.withLock { $0.hasFailed = true }
        if let open = file, !Self.overwriteEntries(of: open, upTo: end) {
            try FileSystem.removeFile(path)
            try FileSystem.synchronizeDirectory(FileSystem.directory(of: path))
            (file, byteCount) = (nil, 0)
        }
        state.withLock { [file, byteCount] in $0 = State(file: file, byteCount: byteCount) }
    }

    /// Zeros in the first block discard all entries at once. The others are overwritten afterwards,
    /// so that no content, such as the URLs of an import, outlasts the deletion of its file.
    ///
    /// - Returns: `false` if the file has to be replaced: another program has deleted it, or it
    ///   cannot be written, as on a full copy-on-write file system.
    private static func overwriteEntries(of file: FileDescriptor, upTo end: Int) -> Bool {
        do {
            guard try file.loadStatus().linkCount > 0 else { return false }
            try file.writeAll([UInt8](repeating: 0, count: JournalEntry.blockByteCount), at: 0)
            try file.synchronizeData()
            let zeros = [UInt8](repeating: 0, count: min(end, Self.firstByteCount))
            for start in stride(from: JournalEntry.blockByteCount, to: end, by: firstByteCount) {
                try file.writeAll(Array(zeros.prefix(end - start)), at: start)
            }
            return true
        } catch {
            return false
        }
    }

    /// - Returns: `nil` if the disk is too full.
    private func grow(to needed: Int) throws -> FileDescriptor? {
        let (known, byteCount) = state.withLock { ($0.file, $0.byteCount) }
        if needed <= byteCount { return known }
        let directory = FileSystem.directory(of: path)
        let limit = min(
            Self.byteLimit, max(Self.firstByteCount, growthLimit.load(ordering: .relaxed)))
        guard needed <= limit,
            try FileSystem.loadSpace(directory).freeByteCount >= Self.freeByteCount
        else { return nil }
        let file = try known ?? FileDescriptor(path, for: .createOrUpdate)
        if known == nil { try FileSystem.synchronizeDirectory(directory) }
        state.withLock { $0.file = file }
        let grown = min(limit, max(Self.firstByteCount, 2 * needed))
        try file.writeAll([UInt8](repeating: 0, count: grown - needed), at: needed)
        state.withLock { $0.byteCount = grown }
        return file
    }
}
