import FileImport
import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import Spill

/// Imports a source locally and collects the blocks that its base lacks.
///
/// The plan depends only on the source and the base's blocks, never on the cache: a file is skipped
/// only if none of its blocks would be sent. If the base's blocks are not all known, those that the
/// cache does not account for are looked up in batches.
final class VersionPlanner: BlockSink {
    private struct PendingFile {
        let file: ArchiveRecipe.File
        /// Whether the cache describes the base, so that `cached` is the file's CID there.
        let isCacheOfBase: Bool
        let cached: CID?
        /// Its content may change before it is sent, so the recipe holds the bytes themselves.
        var isCopy = false
    }

    /// A block that is sent unless a lookup finds it in the base.
    private struct Candidate {
        let cid: CID
        let byteCount: Int
        let section: ArchiveRecipe.Section
        /// The file that has its content, numbered in the order of the walk.
        let source: (number: Int, file: ArchiveRecipe.File)?
    }

    /// Bounds the memory of the candidates.
    private static let candidateByteLimit = 4 << 20

    private let options: ImportOptions
    private let base: BaseBlocks
    private let log: EntryLog
    private let workshop: ImportWorkshop
    private let recipe: ArchiveRecipe
    private let keys: CIDKeys
    private let planned: SpillTable
    /// Files that the pipeline has received and not finished. Leaves belong to the first.
    private var pending: ArraySlice<PendingFile> = []
    private var fileOffset = 0
    private var fileNumber = 0
    private var fileInRecipe: Int?
    private var candidates: [Candidate] = []
    private var candidateByteCount = 0
    private var counts = VersionSummary.FileCounts()
    private var storedByteCount: UInt64 = 0
    private var contentByteCount: UInt64 = 0
    private var fingerprint: UInt64 = 0
    private var listingFailure: (any Error)?

    var cache: HashCacheReader?
    /// Compares paths when the cache does not describe the base.
    var listing: BaseListing?
    /// The number of regular files in the base, if the service has counted them.
    var baseFileCount: Int?
    /// Adds to `base` those of the blocks that it has. Required unless `base` is exhaustive.
    var lookUp: (([CID]) async throws -> Void)?
    /// The blocks of the upload that this one continues. Its leaves are omitted.
    var inherited: BaseBlocks?
    /// Also receives each block of the partial CAR. Requires an exhaustive `base`.
    var newBlocks: (any BlockSink)?

    init(_ options: ImportOptions, base: BaseBlocks, log: EntryLog, workshop: ImportWorkshop) throws
    {
        let seed = UInt64.random(in: 0...UInt64.max)
        self.options = options
        self.base = base
        self.log = log
        self.workshop = workshop
        recipe = try ArchiveRecipe(scratch: workshop.scratch)
        keys = CIDKeys(seed: seed)
        planned = SpillTable(scratch: workshop.scratch, memoryEntryLimit: 1 << 16, seed: seed)
    }

    /// - Parameter meter: Counts the bytes that are read.
    func plan(_ input: AddInput, meter: ProgressMeter) async throws -> VersionPlan {
        var job = LocalImport(
            input: input, pipeline: try workshop.makePipeline(options, sink: self), meter: meter)
        job.knownRoot = knownRoot
        job.previousRoot = previousRoot
        let (root, omissions) = try await job.run()
        try await settleCandidates()
        try log.closeBefore(root)
        counts.removed = baseFileCount.map { max(0, $0 - counts.changed - counts.unchanged) }
        let summary = VersionSummary(
            base: base.root, files: input.stream == nil && input.archive == nil ? counts : nil,
            // A stream or an archive is not read twice, so all of it is sent.
            sentByteCount: input.stream != nil || input.archive != nil
                ? UInt64(meter.byteCount)
                : UInt64(CARHeader(roots: [root.cid]).encoded.count) + recipe.byteCount,
            storedByteCount: storedByteCount,
            reusedByteCount: max(root.cumulativeByteCount, storedByteCount) - storedByteCount)
        var totals = AddParameters().totals
        totals.contentByteCount = Int(clamping: contentByteCount)
        totals.fileCount = counts.new + counts.changed + counts.unchanged
        return VersionPlan(
            root: root, omissions: omissions, summary: summary, totals: totals, base: base,
            recipe: recipe,
            fingerprints: [root.cid.multihashKey32.word0, fingerprint])
    }

    // MARK: Files

    private func knownRoot(_ entry: WalkedEntry, isCopy: Bool) throws -> HashedFile? {
        let stamp = FileStamp(entry.status)
        let record = cache?.record(for: entry.path)
        log.cache?.expect(entry.path, stamp)
        let isCacheOfBase = cache?.root?.asV1 == base.root.asV1
        pending.append(
            PendingFile(
                file: ArchiveRecipe.File(entry.path, entry.status), isCacheOfBase: isCacheOfBase,
                cached: record?.file.cid, isCopy: isCopy))
        if isCacheOfBase, !base.isExhaustive, let cid = record?.file.cid, !cid.isIdentity {
            try base.insert(cid)
        }
        guard let record, record.matches(stamp), base.isComplete || record.file.cid.codec == .raw,
            try base.contains(record.file.cid)
        else { return nil }
        return record.file
    }

    private func previousRoot(_ entry: WalkedEntry) async throws -> HashedFile? {
        let names = entry.path.components.dropFirst(options.wrap ? 0 : 1)
        // A listing that is lost to the counts must not be mistaken for a base without the file.
        if let listingFailure { throw listingFailure }
        guard let previous = try await listing?.file(at: names) else { return nil }
        log.cache?.expect(entry.path, nil)
        pending.append(
            PendingFile(
                file: ArchiveRecipe.File(entry.path, entry.status), isCacheOfBase: true,
                cached: previous.cid))
        return previous
    }

    func entryDone(_ entry: ImportedEntry) async throws {
        try log.entryDone(entry)
        guard entry.kind == .file, let done = pending.popFirst() else { return }
        (fileOffset, fileNumber) = (0, fileNumber + 1)
        contentByteCount += entry.fileByteCount
        var previous = done.cached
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
            let names = done.file.path.components.dropFirst(options.wrap ? 0 : 1)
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
        let content = contentRange(cid, block)
        defer { fileOffset += content.count }
        guard try !base.contains(cid),
            try planned.insertIfAbsent(SpillKey(keys.key(of: cid)), 0) == nil
        else { return }
        if try inherited?.contains(cid) == true,
            !block.prefix.isEmpty || cid.isFileLeaf(head: block.payload, byteCount: block.byteCount)
        {
            storedByteCount += UInt64(block.byteCount)
            return
        }
        var section = ArchiveRecipe.Section(
            head: [], content: fileOffset..<fileOffset + content.count)
        CARWriter.appendSectionHead(cid, blockByteCount: block.byteCount, to: &section.head)
        section.head.append(contentsOf: block.prefix)
        section.head.append(contentsOf: block.payload[..<content.lowerBound])
        section.tail.append(
            contentsOf: UnsafeRawBufferPointer(rebasing: block.payload[content.upperBound...]))
        section.tail.append(contentsOf: block.suffix)
        let source = content.isEmpty ? nil : pending.first.map { (fileNumber, $0.file) }
        candidates.append(
            Candidate(cid: cid, byteCount: block.byteCount, section: section, source: source))
        candidateByteCount += section.head.count + section.tail.count
        if base.isExhaustive || candidates.count == BaseDocument.lookupLimit
            || candidateByteCount >= Self.candidateByteLimit
        {
            try await settleCandidates()
        }
        try await newBlocks?.put(cid, block)
    }

    private func settleCandidates() async throws {
        let isUncertain = !base.isExhaustive
        if !base.isExhaustive, !candidates.isEmpty { try await lookUp?(candidates.map(\.cid)) }
        for candidate in candidates where try !isUncertain || !base.contains(candidate.cid) {
            if let source = candidate.source, source.number != fileInRecipe {
                try recipe.append(.file(source.file))
                fileInRecipe = source.number
            }
            try recipe.append(.section(candidate.section))
            storedByteCount += UInt64(candidate.byteCount)
            fingerprint = fingerprint &* 0x100_0000_01B3 &+ candidate.cid.multihashKey32.word0
        }
        candidates.removeAll(keepingCapacity: true)
        candidateByteCount = 0
    }

    /// The part of the block's payload that can be read again from the current file.
    private func contentRange(_ cid: CID, _ block: BlockBytes) -> Range<Int> {
        if pending.first?.isCopy == true { return 0..<0 }
        // Inlined leaves never arrive here, so the offsets of the leaves after them are unknown.
        guard options.inlineLimit ?? 0 < options.chunker.minimumChunkByteCount else { return 0..<0 }
        if cid.codec == .raw || !block.prefix.isEmpty { return 0..<block.payload.count }
        // A node with links starts with them, not with the Data tag.
        guard block.payload.first == 0x0a else { return 0..<0 }
        // Symlinks and empty directories are not leaves of a file.
        return (try? UnixFSLeaf.payloadRange(of: block.payload, cid: cid)) ?? 0..<0
    }
}
