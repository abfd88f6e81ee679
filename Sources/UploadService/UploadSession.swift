import ClusterCore
import DatasetIndex
import EditService
import ImportPipeline
import Importer
import IngestAPI
import Logging
import Multiformats
import NIOCore
import Pinset
import ServiceLifecycle
import ShardPlanner
import ShardReading
import ShardStorage
import Synchronization

/// Routes each distinct block of an import to the base or to its layer, and commits the result.
///
/// One task uses it. To continue an earlier session, `putAgain` its blocks and call `resume`.
final class UploadSession: BlockSink {
    /// What the root must pass before it is pinned or put.
    struct Guards {
        let publisher: VersionPublisher
        let replacement: ReplacementGuard
        /// The additional roots of a CAR become plain pins.
        let mayCreatePlainPins: Bool
    }

    let peer: CommitEnvironment
    let layer: LayerBuilder
    let reader: BlockReader
    private var storedBlocks: DatasetReader?
    let base: UploadBase?
    /// The blocks of the upload that this one continues.
    let inherited: InheritedBlocks?
    /// Set once the version is known to be a stack, or the payload to list only its new blocks:
    /// the bytes of the subtrees that it omits whole.
    var provenByteCount: Int?
    let guards: Guards
    let totals: AddParameters.Totals
    let log: Logger
    private(set) var fileCount = 0
    private(set) var lastFile: ImportedEntry?
    /// Whether the client may use any block in the cluster, not only those of its base.
    var mayReadStoredBlocks = false
    /// Decides which other datasets a warning may mention.
    var token: TokenRecord?
    /// Takes the root instead of a pin.
    var edit: UploadEdit?
    /// A version with the same root, whose attributes the new one takes.
    var attributeSource: ClaimID?
    /// Any task sets it when another request waits for the upload.
    let isAwaited = Atomic(false)
    /// Set once the commit has reached a step whose time grows with the blocks. Any task reads it.
    let commitProgress = Mutex<UploadStatus.Commit?>(nil)
    /// Receives each finished entry, with the peers of the newest shard.
    var report: (ImportedEntry, [PeerID]) throws -> Void = { _, _ in }

    /// - Parameter buffers: For a short edit. The session is not opened, and its blocks share a shard
    ///   with the new directory nodes, or with concurrent writes to the draft.
    init(
        _ plan: CommitMachine.Plan, in environment: CommitEnvironment, reader: BlockReader,
        guards: Guards, base: UploadBase?, inherited: InheritedBlocks? = nil,
        isIndexed: Bool, buffers: Bool = false, totals: AddParameters.Totals, log: Logger
    ) {
        self.reader = reader
        self.guards = guards
        self.base = base
        self.inherited = inherited
        self.totals = totals
        self.log = log
        peer = environment
        layer = LayerBuilder(
            plan, peer: environment, reader: reader, buffers: buffers,
            indexing: !isIndexed ? .none : base == nil ? .allBlocks : .allAndNewBlocks, log: log)
    }

    var writer: ShardedWriter { layer.writer }
    var id: UploadID { layer.id }
    var isLive: Bool { peer.claims.isLive(id) }
    /// Set once another request has aborted the upload.
    var abortError: CommitError? { layer.isBuffering || isLive ? nil : .aborted(id) }
    var isIndexed: Bool { layer.index != nil }
    var hasBase: Bool { base != nil }
    var baseSelection: BaseSelection? { base?.selection }
    /// See `UploadBase.lostShards`; `nil` if there are none.
    var lostBaseShards: [String: Int]? {
        get { base.flatMap { $0.lostShards.isEmpty ? nil : $0.lostShards } }
        set { base?.lostShards = newValue ?? [:] }
    }
    var reuseChecksum: UInt64? {
        inherited.map { $0.checksum ^ (base?.checksum ?? 0) } ?? base?.checksum
    }
    /// The bytes of the blocks that the base lacks, whichever upload has stored them.
    var storedByteCount: Int { writer.storedByteCount + (inherited?.takenByteCount ?? 0) }
    var ownerWithQuota: String? {
        writer.plan.quotaByteCount == nil ? nil : writer.plan.options.owner
    }

    func open() async throws {
        try await layer.open()
        do {
            try await base?.follow(id)
        } catch {
            await abortKeepingInheritance(reason: "\(error)")
            throw error
        }
    }

    func checkQuota(adding pending: Charge) async throws {
        try await writer.checkQuota(adding: pending)
    }

    func checkInterruption() throws {
        if let abortError { throw abortError }
        if isAwaited.load(ordering: .relaxed) || Task.isShuttingDownGracefully {
            throw CancellationError()
        }
    }

    // MARK: Blocks

    /// Call it before the first block if no block will be put twice.
    func expectDistinctBlocks() { layer.expectsDistinctBlocks = true }

    /// Lets the index read its nodes from the journal. Call it before the first block.
    ///
    /// - Returns: Takes each node that is journaled.
    func indexNodesFromJournal() -> ExternalNodes {
        let path = peer.storage.journals.path(of: id)
        let nodes = ExternalNodes(source: JournaledNodes(journalPath: path))
        layer.externalNodes = nodes
        return nodes
    }

    /// Call it before putting a node. The upload that continues a stream takes its blocks for leaves.
    func noteNodeOfStream() async throws {
        guard writer.plan.leader != nil else { return }
        let command = Command.lease(.noteNodes(id))
        let isDue = try await peer.driver.read { [id] in
            $0.upload(id)?.storesOnlyLeaves == true
        }
        // An upload that has ended seals nothing more.
        if isDue { try await peer.driver.performUnlessEnded(command) }
    }

    func put(_ cid: CID, _ block: BlockBytes) async throws {
        guard base != nil || inherited != nil else { return try await layer.put(cid, block) }
        guard try layer.isNew(cid) else { return }
        if let reused = try await base?.takeIfReadable(cid) {
            layer.list(cid, at: reused, bytes: block.unframed)
        } else if let stored = try inherited?.find(cid, byteCount: block.byteCount) {
            adopt(cid, stored, bytes: block.unframed)
        } else {
            try await layer.store(cid, block)
        }
    }

    func putAgain(_ cid: CID, blockByteCount: Int) async throws {
        try await replay(cid, byteCount: blockByteCount, bytes: nil)
    }

    func putAgain(_ cid: CID, bytes: [UInt8]) async throws {
        try await replay(cid, byteCount: bytes.count, bytes: bytes)
    }

    /// Takes a block that the client omitted, from the base or the inherited shards. Call it once per
    /// block.
    ///
    /// - Returns: The block's bytes if they are needed or may contain links.
    func reuse(_ cid: CID, needsBytes: Bool) async throws -> [UInt8]? {
        guard let base, let block = try await base.take(cid) else {
            if try inherited?.isOmittedLeaf(cid) == true { return nil }
            guard let inherited, let stored = try await inherited.verified(cid) else {
                throw BaseError.blockMissing(cid)
            }
            let bytes =
                needsBytes || !stored.isLeaf ? try await inherited.bytes(of: cid, stored) : nil
            (bytes ?? []).withUnsafeBytes { adopt(cid, stored, bytes: bytes == nil ? nil : $0) }
            return bytes
        }
        guard needsBytes || !block.isLeaf else {
            layer.list(cid, at: block, bytes: nil)
            return nil
        }
        let bytes = try await base.bytes(of: block)
        bytes.withUnsafeBytes { layer.list(cid, at: block, bytes: $0) }
        return bytes
    }

    /// Takes the inherited leaves that received blocks link to, and that neither the client nor the
    /// base has supplied.
    func adoptOmittedLeaves(
        of links: ReceivedLinks, where isMissing: @escaping (CID) throws -> Bool
    )
        async throws
    {
        guard let inherited else { return }
        let join = LeafJoin(
            links: links, inherited: inherited,
            // A node in an incomplete base can link to a block that the base lacks.
            trustsLinks: base?.selection.isComplete != false,
            areMissing: { [base] cids in
                let missing = try cids.map(isMissing)
                guard let stored = try await base?.contains(cids) else { return missing }
                return zip(missing, stored).map { $0 && !$1 }
            },
            adopt: { self.adopt($0, $1, bytes: nil) },
            report: { self.reportCommit(UploadStatus.Commit.verifying, $0, of: $1) })
        try await join.run()
    }

    func reportCommit(_ step: String, _ done: Int, of total: Int) {
        commitProgress.withLock { $0 = UploadStatus.Commit(step: step, done: done, total: total) }
    }

    private func adopt(_ cid: CID, _ block: InheritedBlocks.Block, bytes: UnsafeRawBufferPointer?) {
        inherited?.take(cid, block)
        layer.adopt(cid, in: block.shard, at: block.extent, bytes: bytes)
    }

    /// Stores a block that the client omitted and another pin has. Call it once per block.
    ///
    /// - Returns: Its bytes, or `nil` if the cluster does not have it.
    func copyStoredBlock(_ cid: CID) async throws -> [UInt8]? {
        do {
            if storedBlocks == nil { storedBlocks = try await reader.open(cid) }
            guard let buffer = try await storedBlocks?.block(cid) else { return nil }
            let bytes = Array(buffer.readableBytesView)
            try await layer.isBuffering ? layer.append(cid, bytes) : layer.store(cid, bytes)
            return bytes
        } catch BlockReadError.notFound {
            return nil
        } catch is BlockUnavailable where inherited != nil {
            // Its shard was not inherited. The client waits for that shard or sends it again.
            return nil
        }
    }

    /// `nil` if the version cannot be a stack, so that a proof would save nothing.
    func makeOmittedBlocks() async throws -> OmittedBlocks? {
        try await sharesLayers(keeping: .max) ? OmittedBlocks(scratch: peer.storage.scratch) : nil
    }

    func prove(_ omitted: OmittedBlocks) async throws {
        guard let base else { return }
        guard let edit else { return try await base.prove(omitted) }
        // A search from the root would visit the rest of the dataset.
        let content = try await reader.open(base.root, layers: baseLayers())
        if let target = try await edit.target(in: base.root, of: content) {
            try await base.prove(omitted, from: target)
        }
    }

    func baseLayers() async throws -> [IndexedLayer] {
        guard let keeper = base?.keeper(for: id) else { return [] }
        return try await peer.driver.read { $0.indexedLayers($0.upload(keeper)?.baseLayers ?? []) }
    }

    /// Makes the version a stack if the rule allows it. Otherwise the caller must `reuse` every
    /// block of the proven subtrees.
    func shareLayers(with omitted: OmittedBlocks) async throws -> Bool {
        let kept = (base?.reusedByteCount ?? 0) + omitted.provenByteCount
        guard try await sharesLayers(keeping: kept) else { return false }
        provenByteCount = omitted.provenByteCount
        return true
    }

    func sharesLayers(keeping byteCount: Int) async throws -> Bool {
        guard let base, isIndexed else { return false }
        guard let edit else {
            return try await base.sharesLayers(with: writer.plan.options, keptByteCount: byteCount)
        }
        try await writer.flush()
        // A write to a draft owns its blocks. An edit decides itself whether it keeps enough.
        guard edit.destination.draft == nil, byteCount > storedByteCount else {
            return false
        }
        return try await base.sharesLayers(with: writer.plan.options, keptByteCount: .max)
    }

    func entryDone(_ entry: ImportedEntry) async throws {
        if entry.kind == .file {
            fileCount += 1
            lastFile = entry
        }
        try report(entry, writer.allocations)
    }

    private func replay(_ cid: CID, byteCount: Int, bytes: [UInt8]?) async throws {
        guard try layer.isNew(cid) else { return }
        if let reused = try await base?.takeAgain(cid) {
            (bytes ?? []).withUnsafeBytes {
                layer.list(cid, at: reused, bytes: bytes == nil ? nil : $0)
            }
        } else if let stored = try inherited?.find(cid, byteCount: byteCount) {
            (bytes ?? []).withUnsafeBytes { adopt(cid, stored, bytes: bytes == nil ? nil : $0) }
        } else {
            try await layer.replay(cid, byteCount: byteCount, bytes: bytes)
        }
    }

    // MARK: Lifecycle

    /// Starts making the blocks so far durable.
    func checkpoint() async throws -> ShardFlush { try await writer.checkpoint() }

    /// Takes the writer's log after a checkpoint, or sets it before the replay of one.
    @discardableResult
    func exchangeEnvelopeLog(with encoded: [UInt8] = []) -> [UInt8] {
        exchange(&writer.envelopeLog, with: EnvelopeLog(encoded: encoded)).encoded
    }

    /// Continues after the replay, with the values of the last checkpoint.
    func resume(rest: [UInt8], reuseChecksum: UInt64?) async throws {
        guard reuseChecksum == self.reuseChecksum else { throw BaseError.changed }
        try await writer.resume(rest: rest)
    }

    /// Seals the last shard of a stream, and leaves its shards to the group.
    func sealStream() async throws {
        _ = try await writer.seal()
        let reason = UploadStatus.sealedStreamReason
        try await peer.driver.performUnlessEnded(.lease(.fence(id, reason: reason)))
        // A fenced upload keeps its sealed shards, so this releases only what this peer holds.
        await writer.abort(reason: reason)
    }

    func abort(reason: String) async {
        guard !layer.isBuffering else { return }
        log.notice("upload aborted", metadata: ["upload": "\(id)", "reason": "\(reason)"])
        await writer.abort(reason: reason)
    }

    /// Like `abort`, but an upload that continues another keeps the shards for the next attempt.
    func abortKeepingInheritance(reason: String) async {
        do {
            if inherited != nil {
                try await peer.driver.performUnlessEnded(.lease(.fence(id, reason: reason)))
            }
            await abort(reason: reason)
        } catch {
            // The reconciler fences an upload that is not registered.
            log.warning(
                "cannot fence an upload", metadata: ["upload": "\(id)", "error": "\(error)"])
            await suspend()
            peer.claims.uploadEnded(id)
        }
    }

    func suspend() async { await writer.suspend() }
}
