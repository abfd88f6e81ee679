import FileImport
import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import PosixIO
import Synchronization

/// Files and directories, the members of an archive, or a pipe, which the client chunks and hashes.
///
/// `@unchecked Sendable`: the attempts of one upload use it, one after another.
final class EntrySource: UploadSource, @unchecked Sendable {
    private var input: AddInput
    private let parameters: AddParameters
    /// The files that have changed since the upload began.
    private var live: LiveFiles
    private let report = EntryReport()
    /// Set once the source is known to be too small for an entry in the hash cache.
    private var isSmall = false

    init(_ input: AddInput, _ parameters: AddParameters) {
        self.input = input
        self.parameters = parameters
        live = input.live ?? LiveFiles(keepsGoing: false)
    }

    var kind: UploadSituation.Source {
        input.stream != nil ? .pipe : input.archive != nil ? .archive : .files
    }

    func locations() throws -> [String] { try input.absolutePaths() }

    func prepare() throws {
        try input.refuseIfOnlyOutwardLinks()
        input.createClientDirectories()
    }

    func blocks(of base: (root: CID, isComplete: Bool), in context: UploadContext) async throws
        -> BaseBlocks?
    {
        let cache = try makeCache()
        // The files in the journal are recognized only by leaves that are known to be stored.
        if cache.map(HashJournal.exists) == true { return try await context.baseBlocks(base.root) }
        return try await context.baseBlocks(base, cache: cache, isSubtree: parameters.target != nil)
    }

    /// - Throws: If any entry is unreadable, after reporting all of them.
    func measure(in context: UploadContext) async throws -> SourceSize? {
        guard kind != .pipe else { return nil }
        if let archive = input.archive { return try ArchiveInput(input, archive).measure() }
        var scan = SourceScan(report: context.notify)
        let size = try await scan.measure(input)
        try scan.finish()
        let isNamedTree = !parameters.pin.name.isEmpty && size.entryCount > 1
        isSmall = !isNamedTree && size.totalByteCount < SourceUpload.resumableByteCount
        return size
    }

    func blockCount(of size: SourceSize) throws -> Int {
        size.blockCount(with: try parameters.importOptions().chunker)
    }

    func plan(through filter: BlockFilter, in context: UploadContext) async throws -> VersionPlan {
        let measuring = measureForDisplay(filter, context)
        defer { measuring?.cancel() }
        let cache = try makeCache()
        if cache == nil, isCacheable {
            context.notify(
                "there is no hash cache, so every version reads every file; set HOME or "
                    + "XDG_CACHE_HOME")
        }
        // A preview leaves the cache as it is.
        let writer = filter.newBlocks == nil ? cache.map(HashCacheWriter.init) : nil
        defer { writer?.close(warn: context.notify) }
        report.beginWalk()
        context.record?.reset()
        let log = EntryLog(cache: writer) { [report, context] in
            context.record?.add($0)
            if report.admit() { try context.onEntry($0) }
        }
        let planner = VersionPlanner(
            try parameters.importOptions(), filter: filter, log: log, workshop: context.workshop)
        planner.usesJournal = !context.rehashes
        planner.cache = context.rehashes ? nil : cache.map(HashCacheReader.init)
        try await prepareComparison(of: planner, with: filter.base, context)
        do {
            let plan = try await planner.plan(input)
            writer?.commit(root: plan.root.cid, warn: context.notify)
            return plan
        } catch  where error is IOError || error is SourceError || error is FileOfUnknownSize {
            // Lists every unreadable entry instead of the first.
            if kind == .files { try SourceScan.check([input], report: context.notify) }
            throw error
        }
    }

    @discardableResult
    func noteChange(_ change: FileChanged?) -> Bool {
        report.forget()
        guard kind == .files, let change else { return false }
        defer { input.live = live }
        return live.noteChange(change)
    }

    func noteCommit(in context: UploadContext) {
        do {
            if let cache = try makeCache() { try HashJournal.remove(cache) }
        } catch {
            context.notify("cannot clean the hash cache: \(error)")
        }
    }

    /// Directories of the same name are merged, so a path would not identify its file.
    private var isCacheable: Bool {
        kind == .files && !isSmall && Set(input.trees.map(\.name)).count == input.trees.count
    }

    private func makeCache() throws -> HashCache? {
        guard isCacheable, let home = HashCache.defaultHome else { return nil }
        let name = parameters.pin.name
        let dataset = "\(name)\0\(parameters.target?.path.description ?? "")"
        return try HashCache(
            input, parameters.importOptions(), home: home, dataset: name.isEmpty ? nil : dataset)
    }

    /// Lets the planner count the new, changed and removed files.
    private func prepareComparison(
        of planner: VersionPlanner, with base: BaseBlocks, _ context: UploadContext
    ) async throws {
        // The paths of a put's source are not those of its base, and it reports no file counts.
        guard kind == .files, parameters.target == nil, !base.isNone else { return }
        planner.listing = try BaseListing(
            root: base.root, context.client, scratch: context.workshop.scratch)
        // The counts must not fail an upload.
        let fileCount = (try? await context.client.dataset("\(base.root)"))?.files
        planner.baseFileCount = fileCount.map { Int(clamping: $0) }
        base.lookupBudget = max(base.lookupBudget, (planner.baseFileCount ?? 0) / 16)
    }

    /// Gives a displayed meter its total, without delaying the upload. The caller cancels the task.
    private func measureForDisplay(_ filter: BlockFilter, _ context: UploadContext)
        -> Task<Void, any Error>?
    {
        guard kind == .files, filter.isSending, context.progress.isShown,
            filter.meter.totalByteCount == nil
        else { return nil }
        return Task { [input, meter = filter.meter] in
            // The upload reports what cannot be read.
            var scan = SourceScan { _ in }
            meter.totalByteCount = try await scan.measure(input).contentByteCount
        }
    }
}

/// Reports each entry once, although a handover walks the source again.
private final class EntryReport: Sendable {
    /// A lock, because the handler of an `EntryLog` must be sendable.
    private let counts = Mutex((seen: 0, reported: 0))

    func beginWalk() { counts.withLock { $0.seen = 0 } }

    /// The source has changed, so the next walk reports all entries again.
    func forget() { counts.withLock { $0.reported = 0 } }

    /// Whether the next entry of the current walk is new.
    func admit() -> Bool {
        counts.withLock { counts in
            counts.seen += 1
            defer { counts.reported = max(counts.reported, counts.seen) }
            return counts.seen > counts.reported
        }
    }
}
