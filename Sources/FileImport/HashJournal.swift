import ImportPipeline
import Importer
import Multiformats
import PosixIO

/// The leaves that unfinished imports of a source have hashed, so that a rerun need not read them.
///
/// Each import appends one `JournalRun`, in the frames of a `HashCache`. The journal says nothing
/// about what the service has stored. Nothing is fsynced: a lost frame costs only a read.
package final class HashJournal {
    /// The hashing that a kill may waste.
    private static let unsavedByteLimit = 4 << 20
    private static let bufferByteLimit = 64 << 10

    private let cache: HashCache
    private var file: FileDescriptor?
    private var runs: [JournalRun] = []
    private var end = 0
    private var hasOwnRun = false
    /// The part of the current file that is not in `buffer` yet.
    private var segment: JournalSegment?
    private var fileOffset = 0
    private var buffer: [UInt8] = []
    private var unsavedByteCount = 0
    /// The import does not depend on the journal, so a failed write only ends the recording.
    private(set) var failure: (any Error)?

    /// The caller holds the lock of the cache.
    init(_ cache: HashCache) throws {
        self.cache = cache
        guard Self.exists(cache) else { return }
        let file = try open()
        var starts: [Int] = []
        // The first frame that cannot be read is the torn end.
        while let payload = try? cache.readFrame(of: file, at: end) {
            if payload.first == 1 { starts.append(end) }
            end += HashCache.frameHeadByteCount + payload.count
        }
        try file.truncate(to: end)
        runs = zip(starts, starts.dropFirst() + [end]).map {
            JournalRun(frames: $0..<$1, of: file, in: cache)
        }
    }

    package static func exists(_ cache: HashCache) -> Bool {
        // An unusable cache directory is reported by its writer, and holds no journal.
        (try? FileSystem.loadStatus(cache.journalPath)) != nil
    }

    /// Call it once the import has been stored.
    package static func remove(_ cache: HashCache) throws {
        if exists(cache) { try FileSystem.removeFile(cache.journalPath) }
    }

    // MARK: Reading

    /// What is known about an unchanged file. Call it in the order of the walk.
    ///
    /// - Returns: Its root if it was hashed to its end, and its longest prefix of stored leaves.
    package func find(_ path: ImportPath, _ stamp: FileStamp?, isStored: (CID) throws -> Bool)
        throws -> (root: HashedFile?, prefix: StoredPrefix?)?
    {
        guard !runs.isEmpty, let stamp else { return nil }
        let key = cache.key(of: path)
        var root: HashedFile?
        var longest: StoredPrefix?
        for number in runs.indices {
            runs[number].skip(to: key)
            let prefix = try StoredPrefix(of: key, stamp, in: runs[number], isStored: isStored)
            root = prefix.root ?? root
            if prefix.recordCount > longest?.recordCount ?? 0 { longest = prefix }
        }
        return (root, longest)
    }

    // MARK: Writing

    /// Adds the next leaf of a file, or its end.
    ///
    /// - Parameter stamp: `nil` for a file that is too young to be recognized later.
    package func add(_ record: ImportRecord, at path: ImportPath, _ stamp: FileStamp?) {
        guard let stamp else { return }
        var current =
            segment.take()
            ?? JournalSegment(key: cache.key(of: path), stamp: stamp.bytes, offset: fileOffset)
        record.append(to: &current.records)
        segment = current
        let byteCount = record.leaf?.fileByteCount ?? 0
        fileOffset += byteCount
        unsavedByteCount += byteCount
        // The end of a file is saved together with its root.
        if case .leaf = record { flushIfDue() }
    }

    /// Follows the record of the file's end.
    package func finishFile(_ entry: ImportedEntry) {
        segment?.root = HashedFile(
            cid: entry.cid, cumulativeByteCount: entry.cumulativeByteCount,
            fileByteCount: entry.fileByteCount)
        segment.take()?.append(to: &buffer)
        fileOffset = 0
        flushIfDue()
    }

    /// Saves the buffered records, unless the import is too small to have saved any.
    func close() {
        if file != nil { flush() }
    }

    private func flushIfDue() {
        let byteCount = buffer.count + (segment?.records.count ?? 0)
        if unsavedByteCount >= Self.unsavedByteLimit || byteCount >= Self.bufferByteLimit {
            flush()
        }
    }

    private func flush() {
        segment.take()?.append(to: &buffer)
        defer {
            buffer.removeAll(keepingCapacity: true)
            unsavedByteCount = 0
        }
        guard failure == nil, !buffer.isEmpty else { return }
        do {
            let payload = [hasOwnRun ? 0 : 1] + buffer
            let frame = try cache.frameHead(payload) + payload
            try (file ?? open()).writeAll(frame, at: end)
            end += frame.count
            hasOwnRun = true
        } catch {
            failure = error
        }
    }

    private func open() throws -> FileDescriptor {
        let opened = try FileDescriptor(cache.journalPath, for: .createOrUpdate, permissions: 0o600)
        file = opened
        return opened
    }
}
