import FileImport
import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import Spill

/// Imports a source locally and collects the blocks that its base lacks.
///
/// The plan depends only on the source and the stored blocks, never on the cache: a file is skipped
/// only if none of its content would be sent. If the base's blocks are not all known, those that the
/// cache does not account for are looked up in batches.
final class VersionPlanner: BlockSink {
    private struct PendingFile {
        let path: ImportPath
        /// `nil` unless it is read.
        var file: ArchiveRecipe.File?
        var stamp: FileStamp?
        /// Whether the cache describes the base, so that `cached.previous` is the file's CID there.
        let isCacheOfBase: Bool
        let cached: CachedFile
        /// Its content may change before it is sent, so the recipe holds the bytes themselves.
        var isCopy = false
    }

    /// Bounds the memory of the candidates.
    private static let candidateByteLimit = 16 << 20

    private let options: ImportOptions
    private let base: BaseBlocks
    private let log: EntryLog
    private let workshop: ImportWorkshop
    private let router: BlockRouter
    private let streams: (any LeafStreams)?
    private let keys: CIDKeys
    private let planned: SpillTable
    /// Files that the pipeline has received and not finished. Leaves belong to the first.
    private var pending: ArraySlice<PendingFile> = []
    private var fileOffset = 0
    private var fileNumber = 0
    /// Blocks that are sent unless a lookup finds them in the base.
    private var candidates: [PlannedBlock] = []
    private var candidateByteCount = 0
    /// The slab of the newest candidate that has one.
    private var slab: SharedSlab?
    private var counts = VersionSummary.FileCounts()
    private var storedByteCount: UInt64 = 0
    private var contentByteCount: UInt64 = 0
    /// Whether a directory of the base was kept, whose files have not been counted.
    private var hasUncountedFiles = false
    private var meter = ProgressMeter()
    private var listingFailure: (any Error)?

    var cache: HashCacheReader?
    /// Whether the files that interrupted imports have hashed are recognized.
    var usesJournal = false
    /// Compares paths when the cache does not describe the base.
    var listing: BaseListing?
    /// The number of regular files in the base, if the service has counted them.
    var baseFileCount: Int?
    /// Adds to `base` those of the blocks that it has. Required unless `base` is exhaustive.
    var lookUp: (([CID]) async throws -> Void)?
    /// The blocks of the upload that this one continues. Its leaves are omitted.
    var inherited: BaseBlocks?
    /// Receives those of the inherited blocks that the source has and the base lacks.
    var neededInherited: BaseBlocks?
    /// Also receives each block of the partial CAR. Requires an exhaustive `base`.
    var newBlocks: (any BlockSink)?

    /// - Parameter streams: Takes the new leaves while the source is read, if there are many.
    init(
        _ options: ImportOptions, base: BaseBlocks, log: EntryLog, workshop: ImportWorkshop,
        streams: (any LeafStreams)? = nil
    ) throws {
        let seed = UInt64.random(in: 0...UInt64.max)
        self.options = options
        self.base = base
        self.log = log
        self.workshop = workshop
        self.streams = streams
        router = try BlockRouter(streams: streams, scratch: workshop.scratch)
        keys = CIDKeys(seed: seed)
        planned = SpillTable(
            scratch: workshop.scratch, memoryEntryLimit: 1 << 16,
            filterByteLimit: SpillTable.perBlockFilterByteLimit, seed: seed)
    }

    /// - Parameter meter: Counts the bytes that are read, or with streams those that are done.
    func plan(_ input: AddInput, meter: ProgressMeter) async throws -> VersionPlan {
        self.meter = meter
        router.meter = streams == nil ? nil : meter
        var job = LocalImport(
            input: input, pipeline: try workshop.makePipeline(options, sink: self),
            meter: streams == nil ? meter : ProgressMeter())
        job.recall = recall
        job.willAddFile = willAddFile
        job.previousRoot = previousRoot
        let (root, omissions) = try await job.run()
        try await settleCandidates()
        let recipe = try await router.finish()
        try log.closeBefore(root)
        var totals = AddParameters().totals
        if !hasUncountedFiles {
            counts.removed = baseFileCount.map { max(0, $0 - counts.changed - counts.unchanged) }
            totals.contentByteCount = Int(clamping: contentByteCount)
            totals.fileCount = counts.new + counts.changed + counts.unchanged
        }
        let summary = VersionSummary(
            base: base.root, files: input.stream == nil && input.archive == nil ? counts : nil,
            // A stream or an archive is not read twice, so all of it is sent.
            sentByteCount: input.stream != nil || input.archive != nil
                ? UInt64(meter.byteCount)
                : UInt64(CARHeader(roots: [root.cid]).encoded.count) + recipe.byteCount
                    + (streams?.sentByteCount ?? 0),
            storedByteCount: storedByteCount,
            reusedByteCount: max(root.cumulativeByteCount, storedByteCount) - storedByteCount)
        return VersionPlan(
            root: root, omissions: omissions, summary: summary, totals: totals, base: base,
            recipe: recipe,
            fingerprints: [root.cid.multihashKey32.word0, router.fingerprint])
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
        } else if usesJournal, let found = try journal?.find(path, stamp, isStored: isStored) {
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

    private func isStored(leaf cid: CID) throws -> Bool {
        try cid.isIdentity || inherited?.contains(cid) == true || base.contains(cid)
    }

    private func willAddFile(_ entry: WalkedEntry, isCopy: Bool) {
        log.cache?.expect(entry.path, entry.stamp)
        let isRead = !entry.cached.isComplete
        // Without streams, the meter of a source that is not read twice measures the upload.
        if isRead, streams != nil { meter.skip(entry.cached.prefix?.byteCount ?? 0) }
        pending.append(
            PendingFile(
                path: entry.path, file: isRead ? ArchiveRecipe.File(entry.path, entry.status) : nil,
                stamp: entry.stamp, isCacheOfBase: isCacheOfBase, cached: entry.cached,
                isCopy: isCopy))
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
        if done.file != nil {
            journal?.finishFile(entry)
        } else if streams != nil {
            meter.skip(Int(clamping: entry.fileByteCount))
        }
        pending.removeFirst()
        fileOffset = 0
        fileNumber += 1
        contentByteCount += entry.fileByteCount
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
        // The blocks of a slab are settled together, which shows whether it is worth retaining.
        if let memory = block.slab, let slab, !slab.wraps(memory) {
            self.slab = nil
            if base.isExhaustive { try await settleCandidates() }
        }
        guard try consider(cid, block) else { return }
        try await settleCandidatesIfDue()
        try await newBlocks?.put(cid, block)
    }

    func putAgain(_ cid: CID, blockByteCount: Int) throws {
        if try isUnplanned(cid) { storedByteCount += UInt64(blockByteCount) }
    }

    func contentDone(_ record: ImportRecord) {
        if case .leaf(_, let chunkByteCount) = record { fileOffset += chunkByteCount }
        guard let current = pending.first, current.file != nil else { return }
        journal?.add(record, at: current.path, current.stamp)
    }

    /// Whether this is the first mention of a block that the base is not known to have.
    private func isUnplanned(_ cid: CID) throws -> Bool {
        guard try !cid.isIdentity && !base.contains(cid) else { return false }
        if let neededInherited, try inherited?.contains(cid) == true {
            try neededInherited.insert(cid)
        }
        return try planned.insertIfAbsent(SpillKey(keys.key(of: cid)), 0) == nil
    }

    /// - Returns: Whether the block has become a candidate.
    private func consider(_ cid: CID, _ block: BlockBytes) throws -> Bool {
        log.put(cid, block)
        let (content, isLeaf) = (contentRange(cid, block), block.isLeaf(cid))
        let isNew = try isUnplanned(cid)
        guard isNew, try !isLeaf || inherited?.contains(cid) != true else {
            if isNew { storedByteCount += UInt64(block.byteCount) }
            if isLeaf { router.meter?.add(block.payload.count) }
            return false
        }
        var candidate = PlannedBlock(cid, block, content: content, at: fileOffset, isLeaf: isLeaf)
        if !content.isEmpty {
            candidate.source = pending.first?.file.map { (fileNumber, $0) }
        }
        candidateByteCount += candidate.memoryByteCount
        if !content.isEmpty, router.needsContent {
            if slab == nil, let memory = block.slab {
                slab = SharedSlab(memory)
                candidateByteCount += memory.byteCount
            }
            if block.slab == nil { candidateByteCount += content.count }
            candidate.keepContent(
                UnsafeRawBufferPointer(rebasing: block.payload[content]),
                in: block.slab == nil ? nil : slab)
        }
        candidates.append(candidate)
        return true
    }

    private func settleCandidatesIfDue() async throws {
        if base.isExhaustive && slab == nil || candidates.count >= BaseDocument.lookupLimit
            || candidateByteCount > Self.candidateByteLimit
        {
            try await settleCandidates()
        }
    }

    private func settleCandidates() async throws {
        var blocks = exchange(&candidates, with: [])
        candidateByteCount = 0
        if !base.isExhaustive, !blocks.isEmpty {
            try await lookUp?(blocks.map(\.cid))
            try blocks.removeAll { block in
                guard try base.contains(block.cid) else { return false }
                if block.isLeaf { router.meter?.add(block.byteCount) }
                return true
            }
        }
        blocks.releaseSparseSlabs()
        for block in blocks {
            try await router.add(block)
            storedByteCount += UInt64(block.byteCount)
        }
    }

    /// The part of the block's payload that can be read again from the current file.
    private func contentRange(_ cid: CID, _ block: BlockBytes) -> Range<Int> {
        if pending.first?.isCopy == true { return 0..<0 }
        if cid.codec == .raw || !block.prefix.isEmpty { return 0..<block.payload.count }
        // A node with links starts with them, not with the Data tag.
        guard block.payload.first == 0x0a else { return 0..<0 }
        // Symlinks and empty directories are not leaves of a file.
        return (try? UnixFSLeaf.payloadRange(of: block.payload, cid: cid)) ?? 0..<0
    }
}

extension BlockBytes {
    /// Whether the block is a leaf of a file, which the service can take over without reading it.
    fileprivate func isLeaf(_ cid: CID) -> Bool {
        !prefix.isEmpty || cid.isFileLeaf(head: payload, byteCount: byteCount)
    }
}
