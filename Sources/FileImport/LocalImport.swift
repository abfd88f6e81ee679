import ImportPipeline
import Importer
import PosixIO

/// Imports the input without sending it.
package struct LocalImport {
    /// The reads of a large file that overlap on a slow file system, with a content-defined chunker.
    private static let readCount = 16

    let input: AddInput
    let pipeline: ImportPipeline
    let meter: ProgressMeter
    /// See `TreeWalk.recall`.
    package var recall: (ImportPath, FileStamp?) throws -> CachedFile = { _, _ in CachedFile() }
    /// Called for each file of a tree, in order.
    package var willAddFile: (WalkedEntry) throws -> Void = { _ in }
    /// Called instead for an entry that keeps changing or cannot be read. The root that it returns
    /// takes the entry's place.
    package var previousRoot: (ImportPath) async throws -> HashedFile? = { _ in nil }

    package init(input: AddInput, pipeline: ImportPipeline, meter: ProgressMeter) {
        self.input = input
        self.pipeline = pipeline
        self.meter = meter
    }

    /// - Returns: The root, and what was left out.
    package func run() async throws -> (root: ImportedEntry, omissions: [WalkOmissions]) {
        do {
            if let archive = input.archive {
                let root = try await unpack(ArchiveInput(input, archive))
                return (root, pipeline.unpackedTotals.map { [WalkOmissions($0)] } ?? [])
            }
            var omissions: [WalkOmissions] = []
            for walk in input.walks() { omissions.append(try await add(walk)) }
            if let stream = input.stream, let path = try input.streamPath() {
                try await add(stream, at: path)
            }
            let root = try await pipeline.finish()
            return (root, omissions)
        } catch {
            await pipeline.abandon()
            // A file that ends early has been truncated since it was opened.
            if let error = error as? IOError, case .endOfFile = error.cause {
                throw FileChanged(path: error.path)
            }
            if let error = error as? IOError, error.operation == "read", error.isGone {
                throw FileChanged(path: error.path)
            }
            throw error
        }
    }

    private func unpack(_ archive: ArchiveInput) async throws -> ImportedEntry {
        let reader = try InputThread(input.stream)
        // The task waits while the thread uses them.
        nonisolated(unsafe) let (pipeline, archive) = (pipeline, archive)
        var hasMore = true
        while hasMore {
            try Task.checkCancellation()
            try await pipeline.prepare()
            let before = pipeline.contentByteCount
            hasMore = try await reader.run { try pipeline.unpack(archive.next) }
            meter.add(Int(pipeline.contentByteCount - before))
        }
        return try await pipeline.finish()
    }

    private func add(_ walk: TreeWalk) async throws -> WalkOmissions {
        walk.recall = recall
        var failures: [WalkOmissions.Failure] = []
        for count in 1... {
            // The walk blocks its thread, which other tasks may be waiting for.
            if count.isMultiple(of: 64) { await Task.yield() }
            do {
                if try walk.advanceMoveCheck() { continue }
                guard let entry = try walk.next() else { break }
                if let failure = try await add(entry, readers: walk.readers) {
                    failures.append(failure)
                }
            } catch let entry as UnreadableEntry {
                let isKept = try await keepPrevious(at: entry.path)
                failures.append(
                    WalkOmissions.Failure(
                        path: entry.location, reason: "\(entry.cause)", isKept: isKept))
            }
        }
        var omissions = walk.omissions
        omissions.failures = failures
        return omissions
    }

    private func keepPrevious(at path: ImportPath) async throws -> Bool {
        try await pipeline.prepare()
        guard let previous = try await previousRoot(path) else { return false }
        pipeline.addHashedFile(path, previous)
        return true
    }

    /// - Returns: The failure of a file that keeps changing, if the import continues without it.
    private func add(_ entry: WalkedEntry, readers: WorkerPool?) async throws
        -> WalkOmissions.Failure?
    {
        try Task.checkCancellation()
        try await pipeline.prepare()
        let metadata = input.metadata(entry.status)
        switch entry.content {
        case .directory: pipeline.addDirectory(entry.path, metadata)
        case .symlink(let target):
            pipeline.addSymlink(entry.path, target: target, metadata)
            meter.add(target.count)
        case .unopenedFile:
            try willAddFile(entry)
            if let root = entry.cached.root {
                pipeline.addHashedFile(entry.path, root)
            } else {
                try await beginFile(entry)
            }
        case .file(let file):
            if let live = input.live, live.isLive(file, entry.status) {
                guard let copy = try await live.copy(file, of: entry) else {
                    return try await skip(changing: file, at: entry.path)
                }
                try await add(copy, of: entry)
                return nil
            }
            try willAddFile(entry)
            try await beginFile(entry)
            try await appendContents(of: entry, file, readers: readers)
            try pipeline.endFile()
        }
        return nil
    }

    /// Also adds the file's stored prefix, which ends the file if it is complete.
    private func beginFile(_ entry: WalkedEntry) async throws {
        pipeline.beginFile(entry.path, input.metadata(entry.status))
        var prefix = entry.cached.prefix
        while let record = try prefix?.next() {
            pipeline.addKnown(record)
            try await pipeline.prepare()
        }
    }

    private func skip(changing file: FileDescriptor, at path: ImportPath) async throws
        -> WalkOmissions.Failure
    {
        guard input.live?.keepsGoing == true else { throw FileKeepsChanging(path: file.path) }
        let isKept = try await keepPrevious(at: path)
        // Without its only file, there would be nothing to import.
        if !isKept, input.trees.count == 1, path.components.count == 1 {
            throw FileChanged(path: file.path)
        }
        return WalkOmissions.Failure(
            path: file.path, reason: "it changed during every attempt to read it", isKept: isKept)
    }

    private func appendContents(of entry: WalkedEntry, _ file: FileDescriptor, readers: WorkerPool?)
        async throws
    {
        let status = entry.status
        let start = entry.cached.prefix?.byteCount ?? 0
        if let bytes = entry.bytes?.dropFirst(start) {
            try bytes.withUnsafeBytes(pipeline.append)
            meter.add(bytes.count)
        } else if input.readsLargeFilesSerially || FileCalls.areDescriptorsScarce {
            for range in Self.runs(of: status, from: start) {
                try await append(status.read(range, of: file))
            }
        } else if let readers, !pipeline.readsOnWorkers {
            var reads: [Completion<[UInt8]>] = []
            for range in Self.runs(of: status, from: start) {
                if reads.count == Self.readCount { try await append(reads.removeFirst().value()) }
                reads.append(readers.start { try status.read(range, of: file) })
            }
            for read in reads { try await append(read.value()) }
        } else {
            try await pipeline.appendContents(
                of: file, from: start, byteCount: status.byteCount, readers: readers
            ) { [meter] readByteCount in
                try status.checkUnchanged(file)
                meter.add(readByteCount)
            }
        }
    }

    private static func runs(of status: FileStatus, from start: Int) -> some Sequence<Range<Int>> {
        let (end, step) = (status.byteCount, ImportPipeline.maximumRunByteCount)
        return stride(from: start, to: end, by: step).lazy.map { $0..<min(end, $0 + step) }
    }

    private func append(_ run: [UInt8]) async throws {
        try Task.checkCancellation()
        try await pipeline.prepare()
        try run.withUnsafeBytes(pipeline.append)
        meter.add(run.count)
    }

    private func add(_ copy: LiveFiles.Copy, of original: WalkedEntry) async throws {
        var entry = WalkedEntry(
            path: original.path, content: original.content, status: copy.status, stamp: copy.stamp)
        entry.cached.previous = original.cached.previous
        try willAddFile(entry)
        pipeline.beginFile(entry.path, input.metadata(copy.status))
        let (byteCount, limit) = (copy.status.byteCount, ImportPipeline.maximumRunByteCount)
        var buffer = [UInt8](repeating: 0, count: min(byteCount, limit))
        for offset in stride(from: 0, to: byteCount, by: limit) {
            try await pipeline.prepare()
            buffer.removeLast(max(0, buffer.count - (byteCount - offset)))
            try buffer.withUnsafeMutableBytes {
                try copy.content.read(at: UInt64(offset), into: $0)
            }
            try buffer.withUnsafeBytes(pipeline.append)
            meter.add(buffer.count)
        }
        try pipeline.endFile()
    }

    private func add(_ stream: StreamInput, at path: ImportPath) async throws {
        let file = try stream.openFile()
        try await pipeline.prepare()
        pipeline.beginFile(path, .none)
        try await InputThread(stream).forEachRun { room, _ in
            try stream.fill(room, from: file)
        } consume: { run in
            try await pipeline.prepare()
            try pipeline.append(run)
            meter.add(run.count)
        }
        try pipeline.endFile()
    }
}
