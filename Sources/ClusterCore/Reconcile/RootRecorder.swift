import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// Keeps a root record of every pinned or restorable layout, layer and draft write on this peer.
///
/// Each peer derives all records from its own state. Any disk that has a shard therefore has the
/// records that name it, wherever drains and repairs have moved the shard.
package final class RootRecorder: BackgroundWorker {
    private struct Backlog {
        var dirty: Set<UploadID> = []
        var dirtyDrafts: Set<DraftID> = []
        var needsListing = false
        var passStart: ContinuousClock.Instant?
    }

    /// Gives the request that changed a pin time to write its record first.
    private static let refreshDelay = Duration.seconds(1)
    /// A pass that takes longer is reported.
    private static let overdueDelay = Duration.seconds(60)
    /// Records examined in one read of the state.
    private static let sliceCount = 1024

    package let monitor = WorkerMonitor(name: "root-records")
    private let peer: PeerID
    private let driver: any ReplicatedState
    private let roots: RootRecords
    private let log: Logger
    private let backlog = Mutex(Backlog())
    private let writer: RecordWriter
    private let network = Mutex<(any PeerNetwork)?>(nil)

    init(peer: PeerID, driver: any ReplicatedState, roots: RootRecords, log: Logger) {
        self.peer = peer
        self.driver = driver
        self.roots = roots
        self.log = log
        writer = RecordWriter(peer: peer, driver: driver, roots: roots, monitor: monitor)
    }

    /// The number of records that could not be written or that a long pass has yet to create, and
    /// the last error.
    var overdue: (count: Int, error: String?) {
        let failed = writer.failedRecords
        let waiting = backlog.withLock { backlog -> Set<UploadID> in
            let isLate = backlog.passStart.map { .now - $0 > Self.overdueDelay } ?? false
            return isLate ? backlog.dirty : []
        }
        let count = failed.union(waiting.filter { !roots.contains($0) }).count
        return (count, failed.isEmpty ? nil : monitor.status.lastError?.message)
    }

    /// Whether a drop must wait for a record. As during a recovery, an immediate deletion does not.
    func holds(_ drop: DroppedShard) async throws -> Bool {
        guard writer.holdsFiles else { return false }
        return try await driver.read { !$0.isErasure(drop.generation) }
    }

    /// Makes the current pin of a root durable, in one record per shard layout and layer.
    package func record(_ root: CID) async throws {
        try await writer.saveLayouts(of: root)
        try await saveElsewhereIfNeeded { $0.contentUploads(of: root) }
    }

    /// Makes the write durable that an upload has added to a draft. That takes one file, and one
    /// more for each absorbed upload.
    package func recordWrite(of upload: UploadID) async throws {
        let found = try await driver.read { state -> (DraftID, Int)? in
            guard let record = state.upload(upload), let index = record.endedIndex,
                let draft = state.holder(upload.stackID)?.draft
                    ?? state.draftID(writtenWith: record.options)
            else { return nil }
            return (draft, Int(index.rawValue))
        }
        // Otherwise the dataset has been deleted since.
        guard let (draft, sequence) = found else { return }
        try await writer.saveChanges(at: sequence, in: draft)
        try await saveElsewhereIfNeeded { state in
            let write = state.draft(draft)?.writes.first { $0.sequences.contains(sequence) }
            let newest = state.version(.latest, of: draft.dataset, in: .pinnedOrRemoved)
            return write.map { [$0.recordID] } ?? newest.map { state.contentUploads(of: $0.root) }
                ?? []
        }
    }

    /// Makes a change to a dataset durable in the records of its drafts.
    package func recordDrafts(of dataset: DatasetID) async throws {
        let ids = try await driver.read { $0.drafts(of: dataset).flatMap(\.writes).map(\.recordID) }
        try await writer.save(ids)
    }

    /// Makes a record durable for a peer that has no online disk.
    package func save(_ id: UploadID) async throws { try await writer.save(id) }

    /// Call it before the peer starts.
    func delegate(to peers: any PeerNetwork) { network.withLock { $0 = peers } }

    /// Without an online disk, an acknowledged write would have its record only in the data directory
    /// until the other peers write theirs, so one of them is asked to do that now.
    private func saveElsewhereIfNeeded(_ select: @escaping @Sendable (PinsetState) -> [UploadID])
        async throws
    {
        guard let network = network.withLock({ $0 }), !roots.mirrors.hasOnlineDisk else { return }
        let (ids, helpers, index) = try await driver.read {
            [peer] state -> ([UploadID], [PeerRecord], LogIndex) in
            guard state.member(peer)?.storesShards == false else { return ([], [], .beforeFirst) }
            let owners = state.owners(
                of: state.holders.filter { $0.status == .up && $0.owner != peer }.map(\.peer))
            return (select(state), owners.compactMap(state.member), state.appliedIndex)
        }
        for helper in helpers {
            do {
                for id in ids { try await network.saveRecord(id, asOf: index, on: helper) }
                return
            } catch {
                try Task.checkCancellation()
                log.warning(
                    "another server cannot save a root record",
                    metadata: ["peer": "\(helper.name)", "error": "\(error)"])
            }
        }
    }

    /// Writes missing and outdated records: those from version 1, those of pins that were added or
    /// changed through another peer, and those whose last write failed.
    package func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await self.maintainMirrors() }
            while true {
                try await Task.sleep(for: Self.refreshDelay)
                try await monitor.attempt("cannot update root records; retrying", log: log) {
                    try await refresh()
                }
            }
        }
    }

    /// Call it after a disk was removed, which may have had the only copy of some records besides
    /// the data directory.
    package func replaceOfflineMirrors() async throws {
        try await updateMirrors(awaitsOfflineMirrors: false)
    }

    private func maintainMirrors() async throws {
        while true {
            try await Task.sleep(for: Self.refreshDelay)
            try await updateMirrors(awaitsOfflineMirrors: true)
        }
    }

    private func updateMirrors(awaitsOfflineMirrors: Bool) async throws {
        do {
            try await roots.mirrors.maintain(awaitsOfflineMirrors: awaitsOfflineMirrors)
        } catch {
            try Task.checkCancellation()
            log.warning("cannot copy root records to a disk", metadata: ["error": "\(error)"])
        }
    }

    /// Deletes the records that nothing uses.
    func removeUnused() async throws { try await removeUnused(among: roots.uploads) }

    /// Deletes the records of these uploads, layouts and draft writes, where present and unused.
    func remove(_ ids: [UploadID]) async throws {
        try await removeUnused(among: Set(ids + ids.map(\.stackID)).filter(roots.contains))
    }

    private func removeUnused(among ids: Set<UploadID>) async throws {
        try await writer.remove(select(ids) { ReconcileWorkflow.isRecordUnused($0, in: $1) })
    }

    /// - Parameter changes: `nil` if anything may have changed.
    func note(_ changes: ChangeSet?) {
        let layouts = changes?.layouts ?? []
        // A draft write is in the record of its upload's layer, which may outlast it.
        let ownLayers = layouts.map(\.stackID).filter(roots.contains)
        updateBacklog { backlog in
            backlog.dirty.formUnion(layouts.union(ownLayers))
            backlog.dirtyDrafts.formUnion(changes?.drafts ?? [])
            // The activation of a cluster version outdates every record.
            if changes?.settings ?? true { backlog.needsListing = true }
        }
    }

    /// Schedules the records that another program has deleted.
    func noteDeletedFiles() async throws { await reread(try await roots.findDeleted()) }

    /// Schedules the replacement of corrupt records, in the data directory and on all disks.
    func scrub() async throws {
        await reread(try await roots.findCorrupt())
        roots.mirrors.requestAudit()
    }

    /// The next pass reads each file first, which may just have been written after all.
    private func reread(_ uploads: Set<UploadID>) async {
        for upload in uploads { await writer.forget(upload) }
        updateBacklog { $0.dirty.formUnion(uploads) }
    }

    func refresh() async throws {
        backlog.withLock { $0.passStart = .now }
        defer { backlog.withLock { $0.passStart = nil } }
        try await listLayoutsIfNeeded()
        try await listChangedDrafts()
        let ids = Array(writer.failedRecords.union(backlog.withLock { $0.dirty }))
        try await stride(from: 0, to: ids.count, by: RootRecords.batchCount).forEachDespiteFailures
        {
            try await refresh(Array(ids[$0...].prefix(RootRecords.batchCount)))
        }
    }

    private func refresh(_ ids: [UploadID]) async throws {
        try Task.checkCancellation()
        monitor.setProgress("checking the record of upload \(ids[0])")
        updateBacklog { $0.dirty.subtract(ids) }
        do {
            try await writer.save(ids)
        } catch {
            updateBacklog { $0.dirty.formUnion(ids) }
            guard ids.count > 1, !error.stopsWorker else { throw error }
            // One record that cannot be written must not hold up the others.
            try await ids.forEachDespiteFailures { try await refresh([$0]) }
        }
    }

    private func updateBacklog(_ change: (inout Backlog) -> Void) {
        backlog.withLock { backlog in
            change(&backlog)
            monitor.setBacklog(backlog.dirty.count)
        }
    }

    /// Schedules every layout that this process has not recorded in its current form. Changes during
    /// the listing arrive through `note`.
    private func listLayoutsIfNeeded() async throws {
        let isNeeded = backlog.withLock { backlog in
            defer { backlog.needsListing = false }
            return backlog.needsListing
        }
        guard isNeeded else { return }
        var layouts = try await driver.read {
            $0.allRemovedRoots.flatMap(\.record.uploads) + $0.allLayers + $0.stackRecordIDs
        }
        var cursor: CID?
        repeat {
            let page = try await driver.read { [cursor] in
                $0.roots(after: cursor, limit: Self.sliceCount)
            }
            layouts += page.flatMap(\.uploads)
            cursor = page.count < Self.sliceCount ? nil : page.last?.root
        } while cursor != nil
        try await schedule(layouts)
    }

    private func listChangedDrafts() async throws {
        let drafts = backlog.withLock { exchange(&$0.dirtyDrafts, with: []) }
        if drafts.isEmpty { return }
        try await schedule(
            driver.read { drafts.compactMap($0.draft).flatMap(\.writes).map(\.recordID) })
    }

    private func schedule(_ ids: [UploadID]) async throws {
        let changed = try await select(ids) { [writer] in writer.isOutdated($0, in: $1) }
        updateBacklog { $0.dirty.formUnion(changed) }
    }

    /// Filters uploads in short reads of the state.
    private func select(
        _ uploads: some Sequence<UploadID>,
        where isIncluded: @escaping @Sendable (UploadID, PinsetState) -> Bool
    ) async throws -> [UploadID] {
        let all = Array(uploads)
        var selected: [UploadID] = []
        for start in stride(from: 0, to: all.count, by: Self.sliceCount) {
            selected += try await driver.read { state -> [UploadID] in
                all[start...].prefix(Self.sliceCount).filter { isIncluded($0, state) }
            }
        }
        return selected
    }
}

extension PinsetState {
    fileprivate func draftID(writtenWith options: UploadOptions) -> DraftID? {
        guard let name = options.request?.draft, let dataset = dataset(writtenWith: options) else {
            return nil
        }
        return DraftID(dataset: dataset.id, name: name)
    }
}
