import Importer
import Multiformats
import PosixIO

/// Writes the next `HashCache` during an import. A failure is reported only by `commit`, because
/// the import does not depend on the cache.
///
/// Nothing is fsynced: the checksums reveal a torn file.
package final class HashCacheWriter {
    private let cache: HashCache
    private var lock: DirectoryLock?
    private var outputs: (files: FrameWriter, nodes: FrameWriter)?
    private var failure: (any Error)?
    /// `nil` if the cache cannot be written.
    package private(set) var journal: HashJournal?
    /// Files that the pipeline has received and not finished.
    private var pending: ArraySlice<(key: [UInt8], stamp: FileStamp?)> = []

    package init(_ cache: HashCache) {
        self.cache = cache
        do {
            try FileSystem.makeDirectory(cache.directory, permissions: 0o700, isDurable: false)
            lock = try DirectoryLock(cache.directory)
            outputs = (
                try FrameWriter(cache, path: cache.path),
                try FrameWriter(cache, path: cache.nodesPath)
            )
            journal = try HashJournal(cache)
        } catch DirectoryLockError.held {
            // A concurrent import of the same source writes the cache.
        } catch {
            failure = error
        }
    }

    /// Announces a file before it enters the pipeline.
    package func expect(_ path: ImportPath, _ stamp: FileStamp?) {
        if outputs != nil { pending.append((cache.key(of: path), stamp)) }
    }

    func entryDone(_ entry: ImportedEntry) {
        guard entry.kind == .file, let files = outputs?.files, let (key, stamp) = pending.popFirst()
        else { return }
        files.payload.appendRun(key)
        files.payload.appendRun(stamp?.bytes ?? [])
        files.payload.append(entry.cid)
        files.payload.appendNumber(entry.cumulativeByteCount)
        files.payload.appendNumber(entry.fileByteCount)
        flushIfFull(files)
    }

    func nodeDone(_ cid: CID) {
        guard let nodes = outputs?.nodes else { return }
        nodes.payload += cid.multihashKey32.bytes
        flushIfFull(nodes)
    }

    /// Replaces the previous cache.
    package func commit(root: CID, warn: (String) -> Void) {
        defer { close(warn: warn) }
        do {
            if let failure { throw failure }
            guard let outputs else { return }
            try outputs.nodes.commit(root: root)
            try outputs.files.commit(root: root)
            try cache.publish()
            try cache.pruneOthers()
        } catch {
            warn("cannot update the hash cache, so the next version may read every file: \(error)")
        }
    }

    /// Saves the journal for the next attempt, and releases the cache.
    package func close(warn: (String) -> Void) {
        journal?.close()
        if let error = journal?.failure {
            warn("cannot record the hashed files, so a rerun would read them again: \(error)")
        }
        (outputs, journal, lock, failure) = (nil, nil, nil, nil)
    }

    private func flushIfFull(_ output: FrameWriter) {
        guard output.payload.count >= FrameWriter.frameByteCount else { return }
        do {
            try output.flush()
        } catch {
            (outputs, failure) = (nil, error)
        }
    }
}

/// Writes one file of a `HashCache`.
private final class FrameWriter {
    static let frameByteCount = 64 << 10

    private let cache: HashCache
    private let path: String
    private let file: FileDescriptor
    private var offset = HashCache.headerByteCount
    var payload: [UInt8] = []

    init(_ cache: HashCache, path: String) throws {
        self.cache = cache
        self.path = path
        try FileSystem.removeFile(path + FileSystem.unfinishedSuffix)
        file = try FileDescriptor(
            path + FileSystem.unfinishedSuffix, for: .create, permissions: 0o600)
    }

    func flush() throws {
        let frame = try cache.frameHead(payload) + payload
        try file.writeAll(frame, at: offset)
        offset += frame.count
        payload.removeAll(keepingCapacity: true)
    }

    func commit(root: CID) throws {
        if !payload.isEmpty { try flush() }
        try flush()
        try file.writeAll(cache.frameHead(root.bytes) + root.bytes, at: 0)
        try file.checkClose()
        try FileSystem.rename(file.path, to: path)
    }
}
