import ClusterCore
import DatasetEditing
import Importer
import IngestAPI
import Logging
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import Spill

/// Applies an edit to one version, and stores and commits the result.
struct EditAttempt {
    private struct NothingToStore: Error {}

    /// A flat version takes the blocks of shards up to this size into its own, so that repeated
    /// small edits do not leave a shard each. Each edit stores half of this again on average.
    static let copiedShardByteLimit = 16 << 10
    /// Listing more files than this would delay the edit noticeably.
    private static let shedFileLimit = 1 << 16
    /// Keeps the sizes that a DAG declares from overflowing a sum.
    private static let largestEstimate = 1 << 56

    let edit: TreeEdit
    let basis: EditMachine.Attempt
    let destination: EditDestination
    let editor: DatasetEditor
    /// A stack can list a lost shard, whereas a flat version must read or borrow every block.
    var prefersStack = false
    /// Whether it may use a spare upload, and commit with the command that seals its shard.
    var sharesUploads = false
    /// The writes of a commit that are removed from the draft without being applied.
    private(set) var skipped: Set<UploadID> = []

    var skippedChangeCount: Int {
        basis.writes.filter { skipped.contains($0.id) }.reduce(0) { $0 + $1.changeCount }
    }

    var runs: [CID] { basis.writes.filter { !skipped.contains($0.id) }.map(\.run) }
    var absorbed: [SealedUpload] { edit.payload.upload.map { [$0] } ?? [] }
    private var isCommit: Bool { !basis.writes.isEmpty }
    /// Names the content in the errors and leases of a reader.
    private var subject: CID { basis.base?.root ?? basis.writes.first?.run ?? .emptyInline }

    /// Finds the writes whose list of changes is lost, and skips them if the request allows that.
    mutating func checkRuns() async throws {
        guard case .commit(let skipsLost) = edit.operation else { return }
        for write in basis.writes where try await editor.drafts.reader.isLost(write) {
            skipped.insert(write.id)
        }
        guard skipped.isEmpty || skipsLost else {
            throw DatasetEditError.lostWrites(
                draft: destination.draft ?? "", changeCount: skippedChangeCount)
        }
    }

    /// Reads the base and the writes without holding them.
    private func openBase() async throws -> DatasetReader {
        let holders = [basis.base?.upload].compactMap(\.self) + basis.writes.map(\.id)
        return try await editor.reader.open(subject) { holders.flatMap($0.indexedLayers(of:)) }
    }

    /// Computes the result without storing anything.
    func preview() async throws -> EditResult {
        let content = try await openBase()
        var blocks = OverlaidBlocks(edit.payload, over: [content, edit.source].compactMap(\.self))
        blocks.hasLostShards = try await !lostShards(of: basis.base?.upload).isEmpty
        try await checkNotOvertaken(reading: editor.tree(blocks))
        let result = try await apply(reading: blocks) { _, _ in }
        try await checkNotHidden(reading: editor.tree(blocks))
        return result
    }

    /// After an error, the upload is aborted and the payload is as it was. After a success, the
    /// caller writes the root record.
    ///
    /// - Parameters:
    ///   - id: For the upload, unless the edit is small.
    ///   - keyed: The ID under which the state must remember the result.
    /// - Returns: Also the upload that has been committed.
    func commit(as id: UploadID, keyedAs keyed: UploadID?) async throws -> (
        result: EditResult, upload: UploadID
    ) {
        if isSmall {
            let builder = try await editor.drafts.writer.spares.openLayer(plan(.random()))
            do {
                return (try await commit(with: builder, keyedAs: keyed), builder.id)
            } catch is NothingToStore {
                // Only the seal of a shard would have given the spare upload its options.
            } catch {
                try await checkBaseIsCurrent(after: error)
                throw error
            }
        }
        let builder = LayerBuilder(plan(id), peer: editor.peer, reader: editor.reader)
        try await builder.open()
        return (try await commit(with: builder, keyedAs: keyed == id ? nil : keyed), id)
    }

    /// Others yield to an edit that has lost repeatedly only if they see its upload.
    private var isSmall: Bool {
        sharesUploads && basis.options.sources.isEmpty && !prefersStack
            && basis.options.request?.conflictCount == 0
    }

    private func plan(_ id: UploadID) -> CommitMachine.Plan {
        var attempted = destination
        (attempted.options, attempted.intent) = (basis.options, basis.intent)
        // The reservation grows with the nodes that are written.
        attempted.options.expectedByteCount = edit.payload.memoryByteCount + 1
        var plan = attempted.plan(id)
        plan.defersRecord = true
        return plan
    }

    /// A spare upload does not hold the base, so its blocks may have been deleted under the attempt.
    private func checkBaseIsCurrent(after error: any Error) async throws {
        guard error is BlockReadError || error.isDamage, let base = basis.base?.upload,
            let version = basis.version?.id
        else { return }
        let current = try await editor.peer.driver.read { state in
            state.claim(version).flatMap { state.record(of: $0)?.upload }
        }
        if current != base { throw CommandRefused(refusal: .baseUnavailable(base)) }
    }

    private func commit(with builder: LayerBuilder, keyedAs keyed: UploadID?) async throws
        -> EditResult
    {
        do {
            return try await store(in: builder, keyedAs: keyed)
        } catch {
            await builder.abort(reason: "\(error)")
            throw error
        }
    }

    private func store(in builder: LayerBuilder, keyedAs keyed: UploadID?) async throws
        -> EditResult
    {
        let isSpare = builder.writer.plan.isSpare
        let held =
            try await isSpare ? openBase() : builder.heldReader(root: subject, including: absorbed)
        let lost = try await lostShards(of: basis.base?.upload)
        var blocks = OverlaidBlocks(edit.payload, over: [held])
        blocks.hasLostShards = !lost.isEmpty
        try await checkNotOvertaken(reading: editor.tree(blocks))
        let nodes = NodeWriter(
            builder: builder, memory: blocks.memory, held: held,
            copiedShardByteLimit: isCommit ? 0 : Self.copiedShardByteLimit)
        var sharesLayers = try await mayShareLayers(keptByteCount: baseByteCount)
        let extendsSmallBase = try await sharesLayers ? false : onlyAdds(reading: blocks)
        if extendsSmallBase { sharesLayers = true }
        // The tree need not change when a file is put again to replace a lost copy.
        if !blocks.memory.isEmpty, case .put(let entry, _) = edit.operation,
            try await keepsMemoryPayload()
        {
            try await nodes.addTargets(of: [entry.cid], isFlat: !sharesLayers)
        }
        if sharesLayers, case .put(let entry, _) = edit.operation,
            try await lacksOmittedLayers(builder.id)
        {
            try await nodes.addTargets(of: [entry.cid], isFlat: true)
        }
        let result = try await write(to: nodes, isFlat: !sharesLayers, reading: blocks)
        let added = try await newByteCount(in: result)
        let kept = try await keptByteCount(after: result, adding: added, reading: blocks)
        if sharesLayers, !extendsSmallBase, try await !mayShareLayers(keptByteCount: kept) {
            sharesLayers = false
            _ = try await write(to: nodes, isFlat: true, reading: blocks)
        }
        if sharesLayers { try await restoreNodes(of: lost, from: held, in: builder) }
        let totals = try await baseTotals(reading: blocks)
        let sealsWithCommit = try await isSmall ? builder.isSmall(isStacked: sharesLayers) : false
        if builder.writer.shardCount == 0, isSpare { throw NothingToStore() }
        let sealed = sealsWithCommit ? nil : try await builder.seal(root: result.root.cid)
        var content = CommitMachine.Content(
            root: result.root.cid,
            contentByteCount: Self.total(totals.byteCount, adding: result.fileByteCountDelta),
            storedByteCount: builder.storedByteCount)
        content.fileCount = Self.total(totals.fileCount, adding: result.fileCountDelta)
        let listed = absorbed.isEmpty && !isCommit ? 0 : added
        // The new directory nodes replace some of the base's, too.
        let live = try await keptByteCount(
            after: result, adding: max(added, listed + builder.storedByteCount), reading: blocks)
        content.reusedByteCount = sharesLayers ? live + listed : builder.borrowedByteCount
        content.composition = Composition(sharesLayers: sharesLayers, absorbed: absorbed)
        if sharesLayers, keepsNewBlocks { content.composition?.keepsNewBlocks = true }
        content.keyedUpload = keyed
        try await commit(content, of: sealed, in: builder, over: held, reading: blocks)
        return result
    }

    // MARK: The tree

    private func write(to nodes: NodeWriter, isFlat: Bool, reading blocks: OverlaidBlocks)
        async throws -> EditResult
    {
        let result = try await apply(reading: blocks) {
            try await nodes.append($0, $1, isFlat: isFlat)
        }
        try await nodes.addTargets(of: [result.root.cid], isFlat: isFlat)
        return result
    }

    private func apply(
        reading blocks: OverlaidBlocks, emit: (CID, [UInt8]) async throws -> Void
    ) async throws -> EditResult {
        let (tree, root) = (editor.tree(blocks), basis.base?.root)
        let treeEditor = TreeEditor(
            reader: tree, options: try destination.importOptions(),
            conflicts: edit.mayChangeKinds ? .overwrite : .refuse)
        try await destination.conditions.checkEntries(below: root, in: tree)
        let changes: any ChangeSource
        switch edit.operation {
        case .put(let entry, let path):
            changes = ChangeBatch([PathChange(path, .put(entry))]).source
        case .duplicate(let entry, let from, let to):
            guard let root, try await tree.entry(at: from, in: root)?.cid == entry.cid else {
                throw TreeEdit.SourceMissing()
            }
            changes = ChangeBatch([PathChange(to, .put(entry))]).source
        case .remove(let paths):
            guard root != nil else { throw DatasetEditError.noVersion(dataset: destination.name) }
            changes = ChangeBatch(paths.map { PathChange($0, .remove) }).source
        case .move(let from, let to):
            guard let root else { throw DatasetEditError.noVersion(dataset: destination.name) }
            return try await treeEditor.move(from, to: to, in: root, emit: emit)
        case .commit: changes = edit.selection(tree.changes(inRuns: runs))
        }
        let result = try await treeEditor.apply(changes, to: root, emit: emit)
        if edit.terms.addsOnly, result.replacedCount > 0 {
            throw DatasetEditError.notAbsent(dataset: destination.name, count: result.replacedCount)
        }
        return result
    }

    /// Stores the base's nodes again that only an index still has. No edit would write them, so
    /// their lost shard would stay needed after all lost files have been replaced.
    private func restoreNodes(of lost: Set<CID>, from held: DatasetReader, in builder: LayerBuilder)
        async throws
    {
        guard let base = basis.base, !lost.isEmpty else { return }
        let restored = editor.restoredShards.withLock { $0.value(for: base.upload) } ?? []
        let isNode = { (cid: CID) in cid.codec == .dagPB }
        do {
            if !lost.isSubset(of: restored) {
                try await held.walk(base.root, skipsUnlisted: true, entering: isNode) {
                    block, bytes in
                    guard let bytes, lost.contains(block.location.shard) else { return }
                    try await builder.append(block.location.cid, Array(bytes.readableBytesView))
                }
            }
            editor.restoredShards.withLock { $0.insert(lost, for: builder.id.stackID) }
        } catch  where error.isDamage {
            editor.peer.log.warning(
                "cannot restore all lost directory nodes of a dataset",
                metadata: ["dataset": "\(destination.name)", "error": "\(error)"])
        }
    }

    private func lostShards(of layout: UploadID?) async throws -> Set<CID> {
        guard let layout else { return [] }
        return try await editor.peer.driver.read { $0.lostShards(ofLayout: layout) }
    }

    private func baseTotals(reading blocks: OverlaidBlocks) async throws
        -> (fileCount: Int, byteCount: Int)
    {
        guard let base = basis.base else { return (0, 0) }
        if let fileCount = base.fileCount { return (fileCount, base.contentByteCount) }
        // A version that came as a CAR has no file count, and the size of the archive.
        let tree = editor.tree(blocks)
        let totals = try await tree.totals(of: tree.entry(base.root))
        return (totals.fileCount, totals.fileByteCount)
    }

    /// A client may have stated wrong totals for the base, and a DAG can declare any size.
    private static func total(_ base: Int, adding delta: Int) -> Int {
        max(0, Int(clamping: Int128(base) + Int128(delta)))
    }

    // MARK: Flat or stack

    private var baseByteCount: Int {
        basis.base.map { $0.liveByteCount ?? $0.payloadByteCount } ?? 0
    }

    private var addedByteCount: Int {
        let sum = basis.writes.reduce(edit.addedByteCount) { Self.total($0, adding: $1.byteCount) }
        return min(sum, Self.largestEstimate)
    }

    /// Whether the base of an attempt may lack blocks that the payload omits, because it is not the
    /// payload's base or an extension of that.
    private func lacksOmittedLayers(_ upload: UploadID) async throws -> Bool {
        guard !edit.omittedLayers.isEmpty else { return false }
        let listed = try await editor.peer.driver.read { $0.upload(upload)?.baseLayers ?? [] }
        return !Set(listed).isSuperset(of: edit.omittedLayers)
    }

    /// Whether the stack must stay even if its root is stored already. A draft does not record
    /// whether its writes have allowed a base.
    private var keepsNewBlocks: Bool {
        edit.terms.keepsAllBlocks || basis.writes.contains { $0.byteCount > 0 }
    }

    private func keepsMemoryPayload() async throws -> Bool {
        if edit.terms.keepsAllBlocks { return true }
        guard let base = basis.base?.upload else { return false }
        return try await editor.peer.driver.read { !$0.unusableShards(ofLayout: base).isEmpty }
    }

    private func mayShareLayers(keptByteCount: Int) async throws -> Bool {
        guard basis.mayStack, prefersStack || !basis.needsStrengthening else { return false }
        guard let base = basis.base?.upload else { return prefersStack && isCommit }
        guard try await !shedsDeadShards() else { return false }
        return try await editor.peer.driver.read { [options = basis.options, prefersStack] in
            prefersStack
                ? $0.mayListLayers(of: base, with: options)
                : $0.sharesLayers(of: base, with: options, keptByteCount: keptByteCount)
        }
    }

    /// Whether the version is flat so that retention can free the shards that only earlier ones need.
    ///
    /// Compaction would free them too, but it starts over whenever retention removes a version.
    private func shedsDeadShards() async throws -> Bool {
        guard !prefersStack, let base = basis.base, let version = basis.version?.version,
            let fileCount = base.fileCount, fileCount <= Self.shedFileLimit,
            base.payloadByteCount / 4 > baseByteCount
        else { return false }
        // Each version thus pays for a few files, even if every shard is still needed.
        guard (version.number + 1).isMultiple(of: Self.shedPeriod(fileCount: fileCount)) else {
            return false
        }
        return try await editor.peer.driver.read {
            $0.dataset(version.dataset)?.policy.retention.isEmpty == false
                && $0.unusableShards(ofLayout: base.upload).isEmpty
        }
    }

    /// A power of two, so that the versions of a growing dataset reach a multiple of it.
    private static func shedPeriod(fileCount: Int) -> Int {
        max(64, 1 << (Int.bitWidth - (fileCount / 8).leadingZeroBitCount))
    }

    /// Whether a small put replaces nothing in a base that is too large to copy. A flat version
    /// would then free nothing, and need an index of its own.
    private func onlyAdds(reading blocks: OverlaidBlocks) async throws -> Bool {
        guard isSmall, case .put = edit.operation, basis.mayStack, !basis.needsStrengthening,
            let base = basis.base, base.payloadByteCount > Self.copiedShardByteLimit,
            try await !shedsDeadShards()
        else { return false }
        let mayList = try await editor.peer.driver.read { [options = basis.options] in
            $0.mayListLayers(of: base.upload, with: options)
        }
        guard mayList else { return false }
        let result = try await apply(reading: blocks) { _, _ in }
        return result.addedCount > 0 && result.replacedCount == 0 && result.removedCount == 0
    }

    /// What the edit adds, without the blocks that its payload has in common with the base.
    ///
    /// These count as new if the payload lists most blocks of the dataset. A flat version then
    /// costs no more than the payload did, whereas a stack would soon need a merge of that size.
    private func newByteCount(in result: EditResult) async throws -> Int {
        guard edit.reusedByteCount > 0, let payload = edit.payload.upload?.upload,
            let base = basis.base
        else { return addedByteCount }
        let isUnchanged = result.root.cid == base.root
        let isShared = try await editor.peer.driver.read { state in
            state.upload(payload)?.options.base == base.upload
                && (isUnchanged || state.listedBlockCount(ofLayer: payload) < base.blockCount / 2)
        }
        return isShared ? max(0, addedByteCount - edit.reusedByteCount) : addedByteCount
    }

    /// Estimates how much of the base the new version needs, from the sizes of the two DAGs.
    private func keptByteCount(
        after result: EditResult, adding addedByteCount: Int, reading blocks: OverlaidBlocks
    ) async throws -> Int {
        guard let root = basis.base?.root else { return 0 }
        let before = Double(try await editor.tree(blocks).entry(root).cumulativeByteCount)
        let kept = Double(result.root.cumulativeByteCount) - Double(addedByteCount)
        return Int(Double(baseByteCount) * min(1, max(0, kept / max(1, before))))
    }
}

/// Writes new directory nodes to a layer, with the blocks that they need it to have.
private struct NodeWriter {
    let builder: LayerBuilder
    /// The payload, of which only the blocks that a node links to are stored.
    let memory: [CID: [UInt8]]
    let held: DatasetReader
    let copiedShardByteLimit: Int

    /// New children must come before their parents.
    func append(_ cid: CID, _ bytes: [UInt8], isFlat: Bool) async throws {
        if isFlat || !memory.isEmpty {
            let links = try bytes.withUnsafeBytes { try DAGLinks.links(of: cid, $0) }
            try await addTargets(of: links, isFlat: isFlat)
        }
        // A flat version lists one copy of a block, and other files may have this one.
        guard isFlat, memory[cid] != nil else { return try await builder.append(cid, bytes) }
        try await builder.append(cid, bytes, replacingCopyIn: held)
    }

    func addTargets(of links: [CID], isFlat: Bool) async throws {
        var stored: [CID] = []
        for link in links where try !builder.contains(link) {
            if let bytes = memory[link] ?? link.identityData {
                try await append(link, bytes, isFlat: isFlat)
            } else if isFlat {
                stored.append(link)
            }
        }
        try await builder.take(stored, from: held, copyingShardsUpTo: copiedShardByteLimit)
    }
}
