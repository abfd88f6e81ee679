import DatasetIndex
import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import Pinset
import PosixIO
import ShardStorage
import Spill

/// Takes in the blocks of a CAR, whatever brings its bytes: each is verified and stored as it is, and all
/// must be there below the root.
final class ArchiveImport {
    /// The empty inline block, which tools write as the root of a CAR that is a piece of a DAG.
    private static let placeholder = CID.identity(codec: .raw, data: .init(start: nil, count: 0))

    private let sink: UploadSession
    private let scratch: any ScratchSpace
    private var reader = SectionReader()
    private var completeness: CARImport?
    /// Set for an upload that continues another. `completeness` then gets the links at the end.
    private let links: ReceivedLinks?
    private let verifier: SectionVerifier
    /// The checkpoint that is reached when this many batches are stored.
    private var mark: (batchCount: Int, tail: [UInt8], reached: ImportCheckpoint.Handler)?
    /// Encoded `ArchiveRecord`s since the last checkpoint; `nil` when nobody wants them.
    private var records: [UInt8]?
    /// Set if the index reads the recorded nodes from the journal.
    private var journaledNodes: ExternalNodes?
    private(set) var byteCount: UInt64 = 0
    private(set) var summary = ArchiveSummary()
    /// The roots in all headers, as CIDv1.
    private var declaredRoots: Set<CID> = []

    init(sink: UploadSession, storage: LocalStorage, slabs: SlabPool, isRecorded: Bool = false) {
        self.sink = sink
        scratch = storage.scratch
        links = sink.inherited == nil ? nil : ReceivedLinks(scratch: storage.scratch)
        verifier = SectionVerifier(workers: storage.hashers, slabs: slabs)
        records = isRecorded ? [] : nil
        sink.expectDistinctBlocks()
    }

    /// The sections that the bytes complete; to be added in their order, before any more bytes are taken.
    func sections(in bytes: UnsafeRawBufferPointer) throws -> [PooledSection] {
        byteCount += UInt64(bytes.count)
        var sections: [PooledSection] = []
        for event in try reader.feed(bytes) {
            switch event {
            case .header(let header):
                try begin(header.roots)
                record(.header(roots: header.roots))
            case .section(let section): sections.append(section)
            }
        }
        return sections
    }

    func beginNextFile() throws { try reader.beginNextFile() }

    func add(_ section: PooledSection) async throws {
        summary.blockCount += 1
        summary.blockByteCount += section.block.count
        while !verifier.prepare(for: section) { try await storeOldestBatch() }
        verifier.append(section)
    }

    private func storeOldestBatch() async throws {
        do {
            for section in try await verifier.takeOldest() { try await store(section) }
        } catch let mismatch as SectionVerifier.Mismatch {
            throw ArchiveContentError.wrongHash(mismatch.cid, offset: mismatch.offset)
        }
        try await reachMarkIfDue()
    }

    private func store(_ section: PooledSection) async throws {
        defer { withExtendedLifetime(section) {} }
        let block = section.block
        let added = try completeness!.add(section.cid, block)
        guard case .new(let facts) = added else { return }
        try links?.add(facts.links, of: section.cid, bytes: block)
        if !facts.roots.isEmpty { noteRoot(section.cid, block) }
        let isNode = Skeleton.includes(section.cid, head: block, byteCount: block.count)
        if isNode || Self.isNodeInOtherCodec(section.cid, block) {
            try await sink.noteNodeOfStream()
        }
        if sink.isIndexed, isNode {
            record(.node(section.cid, Array(block)))
            journaledNodes?.announce(section.cid, byteCount: block.count)
        } else {
            record(.block(section.cid, byteCount: block.count, facts))
        }
        try await sink.put(section.cid, BlockBytes(payload: block))
    }

    private func noteRoot(_ cid: CID, _ block: UnsafeRawBufferPointer) {
        // Completeness reports a malformed node.
        guard cid.codec == .dagPB, let links = try? DagPBNode(decoding: block).links else { return }
        summary.onlyEntryName = links.count == 1 ? links[0].name : nil
    }

    /// A shard lists its blocks by digest, so a later link can name any of them as dag-pb.
    private static func isNodeInOtherCodec(_ cid: CID, _ block: UnsafeRawBufferPointer) -> Bool {
        // A block that is not valid dag-pb has no links.
        cid.codec != .dagPB && (try? DagPBNode(decoding: block))?.links.isEmpty == false
    }

    func finish() async throws -> ImportedEntry {
        verifier.submit()
        while verifier.pendingBatchCount > 0 { try await storeOldestBatch() }
        try reader.finish()
        guard !declaredRoots.isEmpty else { throw CARImportError.noRoots }
        try await adoptInheritedLeaves()
        if completeness?.mayMissBlocks == true {
            if sink.hasBase {
                try await completeFromBase()
            } else if sink.mayReadStoredBlocks {
                try await completeFromStore()
            } else if sink.inherited != nil {
                try await takeMissingBlocks()
            }
        }
        // The placeholder comes first, and is pinned only if there is no other root.
        let roots = try completeness?.finish() ?? []
        guard let root = roots.prefix(2).last else { throw CARImportError.noRoots }
        summary.otherRoots = roots.dropFirst(2).map(\.cid)
        summary.hasUnreachableBlocks = completeness?.hasUnreachableBlocks == true || roots.count > 2
        let entry = ImportedEntry(
            path: [], cid: root.cid, cumulativeByteCount: root.cumulativeByteCount,
            fileByteCount: UInt64(root.fileByteCount ?? 0), kind: root.kind ?? .file)
        try await sink.entryDone(entry)
        return entry
    }

    /// The leaves that the client omitted because an earlier upload has them count as part of the CAR.
    private func adoptInheritedLeaves() async throws {
        guard let links else { return }
        try await sink.adoptOmittedLeaves(of: links) { [completeness] cid in
            // The description of a root needs its bytes.
            try completeness?.contains(cid) == false && completeness?.isRoot(cid) == false
        }
        try links.forEachParent { try completeness?.addLinks($1, of: $0) }
    }

    /// Takes each block that the root reaches, and the CAR omits, from the base.
    private func completeFromBase() async throws {
        var omitted: OmittedBlocks?
        if declaredRoots.subtracting([Self.placeholder]).count == 1 {
            omitted = try await sink.makeOmittedBlocks()
        }
        if let omitted {
            while let missing = try completeness?.nextMissingBlock() {
                // The response describes the root, which needs its bytes.
                try await completeness?.isRoot(missing) == true
                    ? take(missing) : omitted.add(missing)
            }
            try await sink.prove(omitted)
            try await omitted.forEach(proven: false) { try await take($0) }
            try await takeMissingBlocks()
            if completeness?.hasUnreachedBlocks == false, try await sink.shareLayers(with: omitted)
            {
                return
            }
        }
        // A flat layout lists every block. Most are leaves, whose lookups are sequential once sorted.
        let leaves = ExternalSorter(scratch: scratch, memoryByteLimit: 8 << 20)
        try await omitted?.forEach(proven: true) { try await take($0, settingAside: leaves) }
        try await takeMissingBlocks(settingAside: leaves)
        try await take(sorted: leaves)
    }

    private func takeMissingBlocks(settingAside leaves: ExternalSorter? = nil) async throws {
        while let missing = try completeness?.nextMissingBlock() {
            try await take(missing, settingAside: leaves)
        }
    }

    /// - Parameter leaves: Takes the block's links to raw blocks, which the search then skips.
    private func take(_ missing: CID, settingAside leaves: ExternalSorter? = nil) async throws {
        let needsBytes = completeness?.isRoot(missing) == true
        guard let bytes = try await sink.reuse(missing, needsBytes: needsBytes) else { return }
        if needsBytes { bytes.withUnsafeBytes { noteRoot(missing, $0) } }
        let skipped = try bytes.withUnsafeBytes {
            try completeness?.descend(into: missing, $0, skippingRawBlocks: leaves != nil)
        }
        for leaf in skipped ?? [] { try leaf.bytes.withUnsafeBytes { try leaves?.add($0) } }
    }

    private func take(sorted leaves: ExternalSorter) async throws {
        let count = leaves.count
        let sorted = try leaves.takeSorted()
        var previous: CID?
        for number in 0..<count {
            if number.isMultiple(of: 1024) {
                sink.reportCommit(UploadStatus.Commit.verifying, number, of: count)
                // The lookups block their thread, which other tasks may be waiting for.
                await Task.yield()
            }
            guard let leaf = try sorted.next().map({ try CID(exactly: $0) }), leaf != previous
            else { continue }
            previous = leaf
            if try completeness?.isMissing(skipped: leaf) == true { try await take(leaf) }
        }
    }

    /// Copies each block that a root reaches, and the CAR omits, from wherever the cluster has it.
    private func completeFromStore() async throws {
        while let missing = try completeness?.nextMissingBlock() {
            if try await sink.inherited?.verified(missing) != nil {
                try await take(missing)
                continue
            }
            guard let bytes = try await sink.copyStoredBlock(missing) else {
                if sink.inherited != nil { throw BaseError.blockMissing(missing) }
                try completeness!.reject(missing)
            }
            _ = try bytes.withUnsafeBytes { try completeness?.descend(into: missing, $0) }
        }
    }

    // MARK: Going on elsewhere

    var state: CARReader.State { reader.state }
    var unclaimedRecordByteCount: Int { mark == nil ? records?.count ?? 0 : 0 }

    /// See `ImportPipeline.beginCheckpoint`.
    func beginCheckpoint(_ reached: @escaping ImportCheckpoint.Handler) async throws {
        precondition(records != nil && mark == nil, "one recorded checkpoint at a time")
        verifier.submit()
        reader.releaseSlab()
        mark = (verifier.takenBatchCount + verifier.pendingBatchCount, reader.pending, reached)
        try await reachMarkIfDue()
    }

    func settleCheckpoint() async throws {
        while mark != nil { try await storeOldestBatch() }
    }

    private func reachMarkIfDue() async throws {
        guard mark?.batchCount == verifier.takenBatchCount, let (_, tail, reached) = mark.take()
        else { return }
        try await reached(ImportCheckpoint(records: exchange(&records, with: []) ?? [], tail: tail))
    }

    func replay(_ record: ArchiveRecord) async throws {
        switch record {
        case .header(let roots): try begin(roots)
        case .block(let cid, let byteCount, let facts):
            guard completeness != nil else { throw ImportRecordError(offset: 0) }
            try completeness!.addAgain(cid, facts)
            try links?.add(facts.links, of: cid, bytes: nil)
            try await sink.putAgain(cid, blockByteCount: byteCount)
        case .node(let cid, let bytes):
            guard completeness != nil else { throw ImportRecordError(offset: 0) }
            try bytes.withUnsafeBytes { block in
                guard case .new(let facts) = try completeness?.add(cid, block) else { return }
                try links?.add(facts.links, of: cid, bytes: block)
            }
            journaledNodes?.announce(cid, byteCount: bytes.count)
            try await sink.putAgain(cid, bytes: bytes)
        }
    }

    /// Goes on behind what was repeated.
    ///
    /// - Parameters:
    ///   - state: What `state` was.
    ///   - tail: That of the last checkpoint.
    ///   - byteCount: What `byteCount` was.
    func resume(_ state: CARReader.State, tail: [UInt8], byteCount: UInt64) {
        reader = SectionReader(resuming: state, pending: tail)
        self.byteCount = byteCount
    }

    private func begin(_ roots: [CID]) throws {
        if completeness == nil {
            // A client must not be able to predict the layout of the table.
            completeness = try CARImport(
                roots: [Self.placeholder], scratch: scratch, seed: UInt64.random(in: 0...UInt64.max)
            )
            completeness?.defersLinks = links != nil
            // Further roots would read the index in any order.
            if links != nil, records != nil, roots.count == 1 {
                journaledNodes = sink.indexNodesFromJournal()
            }
        }
        for root in roots where declaredRoots.insert(root.asV1).inserted && root != Self.placeholder
        {
            let count = declaredRoots.count - (declaredRoots.contains(Self.placeholder) ? 1 : 0)
            guard count <= PinsetState.jointCommitLimit else {
                throw ArchiveContentError.tooManyRoots(limit: PinsetState.jointCommitLimit)
            }
            guard count == 1 || sink.guards.mayCreatePlainPins else {
                throw ArchiveContentError.severalRootsRestricted
            }
            try completeness?.addRoot(root)
        }
    }

    private func record(_ record: ArchiveRecord) {
        guard records != nil else { return }
        record.append(to: &records!)
    }
}
