import ClusterCore
import CoreMetrics
import DatasetIndex
import EditService
import ImportPipeline
import Importer
import IngestAPI
import Logging
import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import ShardReading
import ShardStorage
import Spill

/// Routes each distinct block of an import to the base or to a new shard, and indexes it.
///
/// One task uses it. To continue an earlier session, `putAgain` its blocks and call `resume`.
final class UploadSession: BlockSink {
    private typealias Location = (shard: IndexRecorder.Shard, extent: BlockExtent)

    private let peer: CommitEnvironment
    private let writer: ShardedWriter
    private let reader: BlockReader
    private var storedBlocks: DatasetReader?
    private let base: UploadBase?
    private let index: IndexRecorder?
    /// Lists only the new blocks, in case the version becomes a stack.
    private let layerIndex: IndexRecorder?
    private var isIndexPublished = false
    /// Set once the version is known to be a stack: the bytes of the subtrees that it omits whole.
    private var provenByteCount: Int?
    private let totals: AddParameters.Totals
    private let log: Logger
    private let seen: SpillTable
    private let keys: CIDKeys
    private var fileCount = 0
    /// The shards of the base that a sealed flat layout lists.
    private var borrowedShards: [CID] = []
    /// Whether the client may use any block in the cluster, not only those of its base.
    var mayReadStoredBlocks = false
    /// The additional roots of a CAR become plain pins.
    var mayCreatePlainPins = true
    /// Takes the root instead of a pin. The upload is then a self-contained layer.
    var edit: UploadEdit?
    /// Receives each finished entry, with the peers of the newest shard.
    var report: (ImportedEntry, [PeerID]) throws -> Void = { _, _ in }

    init(
        _ plan: CommitMachine.Plan, in environment: CommitEnvironment, reader: BlockReader,
        base: UploadBase?,
        isIndexed: Bool, totals: AddParameters.Totals, log: Logger
    ) {
        self.reader = reader
        self.base = base
        self.totals = totals
        self.log = log
        peer = environment
        writer = ShardedWriter(plan, in: environment, log: log)
        index = isIndexed ? IndexRecorder(storage: environment.storage) : nil
        layerIndex = isIndexed && base != nil ? IndexRecorder(storage: environment.storage) : nil
        // A client must not be able to predict the layout of the table.
        let seed = UInt64.random(in: 0...UInt64.max)
        keys = CIDKeys(seed: seed)
        seen = SpillTable(scratch: environment.storage.scratch, seed: seed)
    }

    var id: UploadID { writer.plan.upload }
    var isLive: Bool { peer.claims.isLive(id) }
    var isIndexed: Bool { index != nil }
    var hasBase: Bool { base != nil }
    var baseSelection: BaseSelection? { base?.selection }
    var reuseChecksum: UInt64? { base?.checksum }
    var ownerWithQuota: String? {
        writer.plan.quotaByteCount == nil ? nil : writer.plan.options.owner
    }

    func open() async throws {
        try await writer.open()
        do {
            try await base?.follow(id)
        } catch {
            await writer.abort(reason: "\(error)")
            throw error
        }
    }

    func checkQuota(adding pending: Charge) async throws {
        try await writer.checkQuota(adding: pending)
    }

    // MARK: Blocks

    func put(_ cid: CID, _ block: BlockBytes) async throws {
        guard try isNew(cid) else { return }
        // A block with a separate frame is a file's leaf.
        let bytes = block.prefix.isEmpty ? block.payload : nil
        if let reused = try await takeFromBase(cid) { return record(cid, at: reused, bytes: bytes) }
        let extent = try await writer.append(cid, block.prefix, block.payload, block.suffix)
        record(cid, at: (.new(extent.shard), extent), bytes: bytes)
    }

    func putAgain(_ cid: CID, blockByteCount: Int) async throws {
        guard let location = try await replay(cid, byteCount: blockByteCount) else { return }
        record(cid, at: location, bytes: nil)
    }

    func putAgain(_ cid: CID, bytes: [UInt8]) async throws {
        guard let location = try await replay(cid, byteCount: bytes.count) else { return }
        bytes.withUnsafeBytes { record(cid, at: location, bytes: $0) }
    }

    /// Takes a block that the client omitted from the base. Call it once per block.
    ///
    /// - Returns: The block's bytes if they are needed or may contain links.
    func reuse(_ cid: CID, needsBytes: Bool) async throws -> [UInt8]? {
        guard let base, let block = try await base.take(cid) else {
            throw BaseError.blockMissing(cid)
        }
        let location: Location = (.existing(block.location.shard), block.entry.extent)
        guard needsBytes || !block.isLeaf else {
            record(cid, at: location, bytes: nil)
            return nil
        }
        let bytes = try await base.bytes(of: block)
        bytes.withUnsafeBytes { record(cid, at: location, bytes: $0) }
        return bytes
    }

    /// Stores a block that the client omitted and another pin has. Call it once per block.
    ///
    /// - Returns: Its bytes, or `nil` if the cluster does not have it.
    func copyStoredBlock(_ cid: CID) async throws -> [UInt8]? {
        if storedBlocks == nil { storedBlocks = try await reader.open(cid) }
        do {
            guard let buffer = try await storedBlocks?.block(cid) else { return nil }
            let bytes = Array(buffer.readableBytesView)
            let extent = try await writer.append(cid, bytes)
            bytes.withUnsafeBytes { record(cid, at: (.new(extent.shard), extent), bytes: $0) }
            return bytes
        } catch BlockReadError.notFound {
            return nil
        }
    }

    /// `nil` if the version cannot be a stack, so that a proof would save nothing.
    func makeOmittedBlocks() async throws -> OmittedBlocks? {
        try await sharesLayers(keeping: .max) ? OmittedBlocks(scratch: peer.storage.scratch) : nil
    }

    func prove(_ omitted: OmittedBlocks) async throws { try await base?.prove(omitted) }

    /// Makes the version a stack if the rule allows it. Otherwise the caller must `reuse` every
    /// block of the proven subtrees.
    func shareLayers(with omitted: OmittedBlocks) async throws -> Bool {
        let kept = (base?.reusedByteCount ?? 0) + omitted.provenByteCount
        guard try await sharesLayers(keeping: kept) else { return false }
        provenByteCount = omitted.provenByteCount
        return true
    }

    private func sharesLayers(keeping byteCount: Int) async throws -> Bool {
        guard edit == nil, let base, isIndexed else { return false }
        return try await base.sharesLayers(with: writer.plan.options, keptByteCount: byteCount)
    }

    func entryDone(_ entry: ImportedEntry) async throws {
        if entry.kind == .file { fileCount += 1 }
        try report(entry, writer.allocations)
    }

    private func isNew(_ cid: CID) throws -> Bool {
        try seen.insertIfAbsent(SpillKey(keys.key(of: cid)), 0) == nil
    }

    private func takeFromBase(_ cid: CID) async throws -> Location? {
        guard let block = try await base?.take(cid) else { return nil }
        return (.existing(block.location.shard), block.entry.extent)
    }

    /// - Returns: `nil` for a duplicate.
    private func replay(_ cid: CID, byteCount: Int) async throws -> Location? {
        guard try isNew(cid) else { return nil }
        if let reused = try await takeFromBase(cid) { return reused }
        let extent = try await writer.replay(cid, byteCount: byteCount)
        return (.new(extent.shard), extent)
    }

    private func record(_ cid: CID, at location: Location, bytes: UnsafeRawBufferPointer?) {
        let isNode = bytes.map { Skeleton.includes(cid, head: $0, byteCount: $0.count) } ?? false
        index?.add(
            key: cid.multihashKey32, codec: cid.codec, in: location.shard, at: location.extent,
            node: isNode ? bytes : nil)
        guard case .new = location.shard else { return }
        layerIndex?.add(
            key: cid.multihashKey32, codec: cid.codec, in: location.shard, at: location.extent,
            node: isNode ? bytes : nil)
    }

    // MARK: Lifecycle

    /// Starts making the blocks so far durable.
    func checkpoint() async throws -> ShardFlush { try await writer.checkpoint() }

    /// Continues after the replay, with the values of the last checkpoint.
    func resume(rest: [UInt8], reuseChecksum: UInt64?) async throws {
        guard reuseChecksum == self.reuseChecksum else { throw BaseError.changed }
        try await writer.resume(rest: rest)
    }

    /// Completes the import and pins its root, or puts it at its target.
    func commit(_ content: any UploadContent, expecting root: CID?) async throws -> UploadResult {
        if let edit { return try await put(content, with: edit, expecting: root) }
        let start = ContinuousClock.now
        let (entry, newShards) = try await seal(content, expecting: root)
        let summary = summary(of: content, root: entry)
        var siblings: [ImportedEntry] = []
        do {
            if let others = content.archiveSummary?.otherRoots, !others.isEmpty {
                siblings = try await commit(summary, with: others, newShards: newShards)
            } else {
                await publishIndex(of: entry.cid, newShards: newShards)
                try await writer.commit(summary)
            }
        } catch CommitError.pinnedLonger(let root, let end) {
            throw UploadServiceError.pinnedLonger(root, end: end)
        }
        CoreMetrics.Timer(label: "ingestd_commit_duration_seconds")
            .recordSeconds(start.duration(to: .now) / Duration.seconds(1))
        log.notice(
            "upload complete",
            metadata: [
                "upload": "\(id)", "root": "\(entry.cid)", "bytes": "\(summary.contentByteCount)",
            ])
        let result = UploadResult(
            entry: entry, reuse: hasBase ? (summary.storedByteCount, summary.reusedByteCount) : nil,
            archive: content.archiveSummary, siblings: siblings)
        return try await peer.driver.read { [id] state in
            var result = result
            result.dataset = state.addedVersion(of: id)
            result.warning = state.spreadWarning(ofRoot: entry.cid)
            let files = newShards.last.flatMap(state.shard).map(state.files(of:)) ?? []
            let holders = files.flatMap(\.copies).map(\.peer)
            if holders.contains(where: { state.owner(of: $0) != $0 }) { result.disks = holders }
            return result
        }
    }

    /// Completes the import and leaves the pinning of its root to `joint`.
    func prepareCommit(_ content: any UploadContent, in joint: JointCommit) async throws
        -> (ImportedEntry, ShardedWriter)
    {
        let (entry, newShards) = try await seal(content, expecting: nil)
        await publishIndex(of: entry.cid, newShards: newShards)
        try await joint.add(summary(of: content, root: entry), of: writer)
        return (entry, writer)
    }

    func abort(reason: String) async {
        log.notice("upload aborted", metadata: ["upload": "\(id)", "reason": "\(reason)"])
        await writer.abort(reason: reason)
    }

    func suspend() async { await writer.suspend() }

    private func put(_ content: any UploadContent, with edit: UploadEdit, expecting root: CID?)
        async throws -> UploadResult
    {
        let (entry, newShards) = try await seal(content, expecting: root)
        try await writer.checkQuota()
        await publishIndex(of: entry.cid, newShards: newShards)
        let sealed = SealedUpload(
            upload: id, root: entry.cid, shardCount: newShards.count + borrowedShards.count)
        let result = try await edit.put(
            entry, of: content, fileCount: fileCount, from: .upload(sealed),
            reuse: base.map { (writer.storedByteCount, $0.reusedByteCount) })
        await writer.completeAbsorbed(in: peer)
        log.notice(
            "upload complete",
            metadata: [
                "upload": "\(id)", "root": "\(entry.cid)", "bytes": "\(content.contentByteCount)",
            ])
        return result
    }

    private func seal(_ content: any UploadContent, expecting root: CID?) async throws
        -> (entry: ImportedEntry, newShards: [CID])
    {
        let entry = try await content.finish()
        try entry.cid.checkIsExpected(root)
        try await publishIndexDuringDelivery(of: entry.cid)
        let newShards = try await writer.seal()
        if provenByteCount == nil, content.archiveSummary?.hasUnreachableBlocks != true,
            try await sharesLayers(keeping: base?.reusedByteCount ?? 0)
        {
            provenByteCount = 0
        }
        if provenByteCount == nil, let base {
            borrowedShards = try await base.usedShards(by: id)
            try await writer.reuse(borrowedShards)
        }
        return (entry, newShards)
    }

    private func summary(of content: any UploadContent, root: ImportedEntry)
        -> CommitMachine.Content
    {
        var summary = CommitMachine.Content(
            root: root.cid, contentByteCount: Int(content.contentByteCount),
            storedByteCount: writer.storedByteCount)
        summary.reusedByteCount = (base?.reusedByteCount ?? 0) + (provenByteCount ?? 0)
        if provenByteCount != nil { summary.composition = Composition(sharesLayers: true) }
        summary.hasUnreachableBlocks = content.archiveSummary?.hasUnreachableBlocks ?? false
        summary.fileCount = content.archiveSummary != nil ? totals.fileCount : fileCount
        if let declared = totals.contentByteCount {
            summary.contentByteCount = declared
        } else if content.archiveSummary != nil, hasBase {
            summary.contentByteCount = summary.storedByteCount + summary.reusedByteCount
        }
        return summary
    }

    /// Pins all roots of a CAR or none, and returns the entries of the additional ones.
    private func commit(_ first: CommitMachine.Content, with others: [CID], newShards: [CID])
        async throws -> [ImportedEntry]
    {
        try await peer.versions.require(version: 2, for: "importing a CAR with several roots")
        guard let index else {
            throw UploadServiceError.resumeDataLost(
                reason:
                    "an upload that was opened before the cluster upgrade can have only one root")
        }
        try await writer.checkQuota()
        let pins = SiblingPins(
            plan: writer.plan,
            index: try await index.finish(root: first.root, newShards: newShards), peer: peer,
            reader: reader, log: log)
        let joint = JointCommit(in: peer)
        var prepared: [(entry: ImportedEntry, writer: ShardedWriter)] = []
        do {
            for other in others {
                prepared.append(try await pins.prepare(other, in: joint))
                // Each root has a record and an index of its own.
                try await writer.checkQuota()
            }
            await publishIndex(of: first.root, newShards: newShards)
            try await joint.add(first, of: writer)
            try await joint.commit()
        } catch {
            for sibling in prepared { await sibling.writer.abort(reason: "\(error)") }
            throw error
        }
        return prepared.map(\.entry)
    }

    /// On disks, this lets the index and the last shard share their flushes and round trips.
    ///
    /// With a base, the kind of index depends on the sealed shards, and a quota is checked first.
    private func publishIndexDuringDelivery(of root: CID) async throws {
        guard base == nil, writer.plan.quotaByteCount == nil,
            try await peer.driver.read({ $0.hasDisks })
        else { return }
        await publishIndex(of: root, newShards: try await writer.close())
    }

    /// The index is derived data, so a failure here does not fail the upload.
    private func publishIndex(of root: CID, newShards: [CID]) async {
        guard !isIndexPublished, let index = provenByteCount == nil ? index : layerIndex else {
            return
        }
        do {
            let needsIndex = try await peer.driver.read {
                [blockCount = writer.blockCount, plan = writer.plan] state in
                // An earlier session may have attached the index of the other kind of layout.
                state.index(ofLayout: plan.upload) != nil
                    || state.needsIndex(
                        shardCount: newShards.count, blockCount: blockCount, options: plan.options)
            }
            guard needsIndex || !borrowedShards.isEmpty else { return }
            let built = try await index.finish(root: root, newShards: newShards)
            try await IndexPublisher(peer).publish(built, for: id)
            isIndexPublished = true
        } catch {
            log.warning(
                "cannot store the dataset index; it will be rebuilt in the background",
                metadata: ["upload": "\(id)", "error": "\(error)"])
        }
    }
}
