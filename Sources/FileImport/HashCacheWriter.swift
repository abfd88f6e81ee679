import Importer
import Multiformats
import PosixIO

/// Writes the next `HashCache` during an import. A failure is reported only by `commit`, because
/// the import does not depend on the cache.
///
/// Nothing is fsynced: the checksums reveal a torn file.
package final class HashCacheWriter {
    private static let frameByteCount = 64 << 10

    private let cache: HashCache
    private var lock: DirectoryLock?
    private var file: FileDescriptor?
    private var failure: (any Error)?
    private var offset = HashCache.headerByteCount
    private var payload: [UInt8] = []
    /// Files that the pipeline has received and not finished.
    private var pending: ArraySlice<(key: [UInt8], stamp: FileStamp?)> = []

    package init(_ cache: HashCache) {
        self.cache = cache
        do {
            try FileSystem.makeDirectory(cache.directory, permissions: 0o700, isDurable: false)
            lock = try DirectoryLock(cache.directory)
            let path = cache.path + FileSystem.unfinishedSuffix
            try FileSystem.removeFile(path)
            file = try FileDescriptor(path, for: .create, permissions: 0o600)
        } catch DirectoryLockError.held {
            // A concurrent import of the same source writes the cache.
        } catch {
            failure = error
        }
    }

    /// Announces a file before it enters the pipeline.
    package func expect(_ path: ImportPath, _ stamp: FileStamp?) {
        if file != nil { pending.append((cache.key(of: path), stamp)) }
    }

    func entryDone(_ entry: ImportedEntry) {
        guard entry.kind == .file, let file, let (key, stamp) = pending.popFirst() else { return }
        payload.appendRun(key)
        payload.appendRun(stamp?.bytes ?? [])
        payload.append(entry.cid)
        payload.appendNumber(entry.cumulativeByteCount)
        payload.appendNumber(entry.fileByteCount)
        guard payload.count >= Self.frameByteCount else { return }
        do {
            try flush(to: file)
        } catch {
            (self.file, failure) = (nil, error)
        }
    }

    /// Replaces the previous cache.
    package func commit(root: CID, warn: (String) -> Void) {
        defer { (file, lock, failure) = (nil, nil, nil) }
        do {
            if let failure { throw failure }
            guard let file else { return }
            if !payload.isEmpty { try flush(to: file) }
            try flush(to: file)
            try file.writeAll(cache.frameHead(root.bytes) + root.bytes, at: 0)
            try FileSystem.rename(file.path, to: cache.path)
            try cache.pruneOthers()
        } catch {
            warn("cannot update the hash cache, so the next version may read every file: \(error)")
        }
    }

    private func flush(to file: FileDescriptor) throws {
        let frame = try cache.frameHead(payload) + payload
        try file.writeAll(frame, at: offset)
        offset += frame.count
        payload.removeAll(keepingCapacity: true)
    }
}
