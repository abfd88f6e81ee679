import Importer
import Multiformats
import PosixIO

/// The files that unfinished imports of a source have hashed, so that a rerun need not read them.
///
/// Each import appends one run of records in the order of the walk, in the frames of a `HashCache`.
/// The inner nodes of the files are in a second file, where their CIDs protect them. A record says
/// nothing about what the service has stored. Nothing is fsynced: a lost record costs only a read.
package final class HashJournal {
    package struct Record {
        let key: [UInt8]
        let stamp: [UInt8]
        package let file: HashedFile
        /// The part of the second file that has its inner nodes, children first.
        package let nodes: Range<Int>
    }

    private struct Run {
        var frames: Range<Int>
        var records: ArraySlice<Record> = []
    }

    /// The hashing that a kill may waste.
    private static let unsavedByteLimit: UInt64 = 4 << 20
    private static let bufferByteLimit = 64 << 10

    private let cache: HashCache
    private var files: (records: FileDescriptor, nodes: FileDescriptor)?
    private var runs: [Run] = []
    private var recordsEnd = 0
    private var nodesEnd = 0
    private var hasOwnRun = false
    private var recordBuffer: [UInt8] = []
    private var nodeBuffer: [UInt8] = []
    private var firstNodeOffset = 0
    private var unsavedByteCount: UInt64 = 0
    /// The import does not depend on the journal, so a failed write only ends the recording.
    private(set) var failure: (any Error)?

    /// The caller holds the lock of the cache.
    init(_ cache: HashCache) throws {
        self.cache = cache
        guard try FileSystem.loadStatus(cache.journalPath) != nil else { return }
        let files = try open()
        // The first frame that cannot be read is the torn end.
        while let payload = try? cache.readFrame(of: files.records, at: recordsEnd) {
            if payload.first == 1 || runs.isEmpty {
                runs.append(Run(frames: recordsEnd..<recordsEnd))
            }
            recordsEnd += HashCache.frameHeadByteCount + payload.count
            runs[runs.count - 1].frames = runs[runs.count - 1].frames.lowerBound..<recordsEnd
        }
        try files.records.truncate(to: recordsEnd)
        nodesEnd = try files.nodes.loadByteCount()
        firstNodeOffset = nodesEnd
    }

    /// Call it once the import has been stored.
    package static func remove(_ cache: HashCache) throws {
        for path in [cache.journalPath, cache.journalNodesPath]
        where (try? FileSystem.loadStatus(path)) != nil {
            // An unusable cache directory has been reported, and holds no journal.
            try FileSystem.removeFile(path)
        }
    }

    // MARK: Reading

    /// The newest record of an unchanged file. Call it in the order of the walk.
    package func record(for path: ImportPath, _ stamp: FileStamp?) -> Record? {
        guard !runs.isEmpty, let stamp else { return nil }
        let key = cache.key(of: path)
        for number in runs.indices.reversed() {
            while peek(number)?.key.lexicographicallyPrecedes(key) == true {
                runs[number].records.removeFirst()
            }
            if let next = peek(number), next.key == key, next.stamp == stamp.bytes { return next }
        }
        return nil
    }

    /// The node at the start of `nodes`, which is then removed from that range.
    ///
    /// - Throws: If it cannot be read or does not match its CID.
    package func takeNode(from nodes: inout Range<Int>) throws -> (cid: CID, bytes: [UInt8]) {
        guard let file = files?.nodes else { throw ByteCursorError() }
        let head = try file.readAll(count: 4, at: nodes.lowerBound)
        let byteCount = head.reduce(0) { $0 << 8 | Int($1) }
        guard head.count + byteCount <= nodes.count else { throw ByteCursorError() }
        let entry = try file.readAll(count: byteCount, at: nodes.lowerBound + head.count)
        nodes = nodes.dropFirst(head.count + byteCount)
        return try entry.withUnsafeBytes { entry in
            var cursor = ByteCursor(entry)
            let cid = try cursor.cid()
            let block = UnsafeRawBufferPointer(rebasing: entry[cursor.position...])
            guard try BlockVerifier().verify(cid, block) else { throw ByteCursorError() }
            return (cid, Array(block))
        }
    }

    private func peek(_ number: Int) -> Record? {
        guard runs[number].records.isEmpty, !runs[number].frames.isEmpty, let files else {
            return runs[number].records.first
        }
        let frames = runs[number].frames
        do {
            let payload = try cache.readFrame(of: files.records, at: frames.lowerBound)
            runs[number].frames = frames.dropFirst(HashCache.frameHeadByteCount + payload.count)
            runs[number].records = try payload.dropFirst().withUnsafeBytes(Self.decode)[...]
        } catch {
            // The files of this run are hashed again.
            runs[number].frames = 0..<0
        }
        return runs[number].records.first
    }

    private static func decode(_ payload: UnsafeRawBufferPointer) throws -> [Record] {
        var cursor = ByteCursor(payload)
        var records: [Record] = []
        while !cursor.isAtEnd {
            let (key, stamp) = (try cursor.run(), try cursor.run())
            let file = try HashedFile(
                cid: cursor.cid(), cumulativeByteCount: cursor.number(),
                fileByteCount: cursor.number())
            let (start, end) = (try cursor.count(), try cursor.count())
            guard start <= end else { throw ByteCursorError() }
            records.append(Record(key: key, stamp: stamp, file: file, nodes: start..<end))
        }
        return records
    }

    // MARK: Writing

    /// Adds an inner node of the file that `finishFile` is called for next.
    package func addNode(_ cid: CID, _ block: UnsafeRawBufferPointer) {
        withUnsafeBytes(of: UInt32(cid.byteCount + block.count).bigEndian) { nodeBuffer += $0 }
        nodeBuffer.append(cid)
        nodeBuffer.append(contentsOf: block)
        if nodeBuffer.count >= Self.bufferByteLimit { flush() }
    }

    /// - Parameter stamp: `nil` for a file that is too young to be recognized later.
    package func finishFile(_ entry: ImportedEntry, at path: ImportPath, _ stamp: FileStamp?) {
        let nodes = firstNodeOffset..<nodesEnd + nodeBuffer.count
        firstNodeOffset = nodes.upperBound
        guard let stamp else { return }
        recordBuffer.appendRun(cache.key(of: path))
        recordBuffer.appendRun(stamp.bytes)
        recordBuffer.append(entry.cid)
        recordBuffer.appendNumber(entry.cumulativeByteCount)
        recordBuffer.appendNumber(entry.fileByteCount)
        recordBuffer.appendNumber(UInt64(nodes.lowerBound))
        recordBuffer.appendNumber(UInt64(nodes.upperBound))
        unsavedByteCount += entry.fileByteCount
        if unsavedByteCount >= Self.unsavedByteLimit || recordBuffer.count >= Self.bufferByteLimit {
            flush()
        }
    }

    /// Saves the buffered records, unless the import is too small to have saved any.
    func close() {
        if files != nil { flush() }
    }

    private func flush() {
        defer {
            nodesEnd += nodeBuffer.count
            nodeBuffer.removeAll(keepingCapacity: true)
            recordBuffer.removeAll(keepingCapacity: true)
            unsavedByteCount = 0
        }
        guard failure == nil else { return }
        do {
            let files = try files ?? open()
            try files.nodes.writeAll(nodeBuffer, at: nodesEnd)
            guard !recordBuffer.isEmpty else { return }
            let payload = [hasOwnRun ? 0 : 1] + recordBuffer
            let frame = try cache.frameHead(payload) + payload
            try files.records.writeAll(frame, at: recordsEnd)
            recordsEnd += frame.count
            hasOwnRun = true
        } catch {
            failure = error
        }
    }

    private func open() throws -> (records: FileDescriptor, nodes: FileDescriptor) {
        let opened = (
            try FileDescriptor(cache.journalPath, for: .createOrUpdate, permissions: 0o600),
            try FileDescriptor(cache.journalNodesPath, for: .createOrUpdate, permissions: 0o600)
        )
        files = opened
        return opened
    }
}
