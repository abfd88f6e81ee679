import FileImport
import ImportPipeline
import Importer
import IngestAPI
import Multiformats

/// Imports a source locally, and passes its blocks to a filter.
///
/// The plan depends only on the source and the stored blocks, never on the cache: a file is skipped
/// only if none of its content would be sent.
final class VersionPlanner: BlockSink {
    private struct PendingFile {
        let path: ImportPath
        var isRead = false
        var stamp: FileStamp?
        /// Whether the cache describes the base, so that `cached.previous` is the file's CID there.
        let isCacheOfBase: Bool
        let cached: CachedFile
    }

    private let options: ImportOptions
    private let filter: BlockFilter
    private let log: EntryLog
    private let workshop: ImportWorkshop
    /// Files that the pipeline has received and not finished. Leaves belong to the first.
    private var pending: ArraySlice<PendingFile> = []
    private var counts = VersionSummary.FileCounts()
    /// Whether a directory of the base was kept, whose files have not been counted.
    private var hasUncountedFiles = false
    private var listingFailure: (any Error)?

    var cache: HashCacheReader?
    /// Whether the files that interrupted imports have hashed are recognized.
    var usesJournal = false
    /// Compares paths when the cache does not describe the base.
    var listing: BaseListing?
    /// The number of regular files in the base, if the service has counted them.
    var baseFileCount: Int?

    init(_ options: ImportOptions, filter: BlockFilter, log: EntryLog, workshop: ImportWorkshop) {
        self.options = options
        self.filter = filter
        self.log = log
        self.workshop = workshop
    }

    private var base: BaseBlocks { filter.base }

    func plan(_ input: AddInput) async throws -> VersionPlan {
        var job = LocalImport(
            input: input, pipeline: try workshop.makePipeline(options, sink: self),
            meter: filter.isSending ? ProgressMeter() : filter.meter)
        job.recall = recall
        job.willAddFile = willAddFile
        job.previousRoot = previousRoot
        let (root, omissions) = try await job.run()
        var content = SourceContent(root: root)
        content.omissions = omissions
        content.totals = AddParameters().totals
        if !hasUncountedFiles {
            counts.removed = baseFileCount.map { max(0, $0 - counts.changed - counts.unchanged) }
            content.totals?.contentByteCount = Int(clamping: log.contentByteCount)
            content.totals?.fileCount = log.fileCount
        }
        if input.stream == nil, input.archive == nil { content.files = counts }
        let plan = try await filter.finish(content)
        try log.closeBefore(root)
        return plan
    }

    // MARK: Files

    private var journal: HashJournal? { log.cache?.journal }
    private var isCacheOfBase: Bool { cache?.root?.asV1 == base.root.asV1 }

    private func recall(_ path: ImportPath, _ stamp: FileStamp?) throws -> CachedFile {
        let record = cache?.record(for: path)
        var cached = CachedFile()
        cached.previous = record?.file.cid
        if isCacheOfBase, !base.isExhaustive, let cid = record?.file.cid, !cid.isIdentity {
            try base.insert(cid)
        }
        if let record, record.matches(stamp), try isInBase(file: record.file.cid) {
            cached.root = record.file
        } else if usesJournal,
            let found = try journal?.find(path, stamp, isStored: filter.has(leaf:))
        {
            if let root = found.root, try isInBase(file: root.cid) {
                cached.root = root
            } else {
                cached.prefix = found.prefix
            }
        }
        return cached
    }

    private func isInBase(file cid: CID) throws -> Bool {
        try (base.isComplete || cid.codec == .raw) && base.contains(cid)
    }

    private func willAddFile(_ entry: WalkedEntry) {
        log.cache?.expect(entry.path, entry.stamp)
        let isRead = !entry.cached.isComplete
        if isRead, filter.isSending { filter.meter.skip(entry.cached.prefix?.byteCount ?? 0) }
        pending.append(
            PendingFile(
                path: entry.path, isRead: isRead, stamp: entry.stamp, isCacheOfBase: isCacheOfBase,
                cached: entry.cached))
    }

    private func previousRoot(_ path: ImportPath) async throws -> HashedFile? {
        let names = path.components.dropFirst(options.wrap ? 0 : 1)
        // A listing that is lost to the counts must not be mistaken for a base without the entry.
        if let listingFailure { throw listingFailure }
        guard let previous = try await listing?.entry(at: names) else { return nil }
        if !previous.isFile { hasUncountedFiles = true }
        log.cache?.expect(path, nil)
        var cached = CachedFile()
        cached.previous = previous.root.cid
        pending.append(PendingFile(path: path, isCacheOfBase: true, cached: cached))
        return previous.root
    }

    func entryDone(_ entry: ImportedEntry) async throws {
        try log.entryDone(entry)
        guard entry.kind == .file, let done = pending.first else { return }
        if done.isRead {
            journal?.finishFile(entry)
        } else if filter.isSending {
            filter.meter.skip(Int(clamping: entry.fileByteCount))
        }
        pending.removeFirst()
        var previous = done.cached.previous
        if !done.isCacheOfBase { previous = try await cidInBase(of: done, now: entry.cid) }
        if previous == nil {
            counts.new += 1
        } else if previous?.asV1 == entry.cid.asV1 {
            counts.unchanged += 1
        } else {
            counts.changed += 1
        }
    }

    private func cidInBase(of done: PendingFile, now cid: CID) async throws -> CID? {
        do {
            let names = done.path.components.dropFirst(options.wrap ? 0 : 1)
            if let listing { return try await listing.cid(at: names) }
        } catch  where error is ClientError || error is VerificationError {
            // The counts must not fail an upload, e.g. with a token that cannot read the base.
            (listing, listingFailure) = (nil, error)
        }
        return try base.contains(cid) ? cid : nil
    }

    // MARK: Blocks

    func put(_ cid: CID, _ block: BlockBytes) async throws {
        log.put(cid, block)
        try await filter.put(cid, block)
    }

    func putAgain(_ cid: CID, blockByteCount: Int) throws {
        try filter.putAgain(cid, blockByteCount: blockByteCount)
    }

    func contentDone(_ record: ImportRecord) {
        guard let current = pending.first, current.isRead else { return }
        journal?.add(record, at: current.path, current.stamp)
    }
}
