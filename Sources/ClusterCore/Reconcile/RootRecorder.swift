import AsyncSupport
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// Keeps a root record of every pinned or restorable layout on this peer.
///
/// Each peer derives all records from its own state. Any disk that has a shard therefore has the
/// records that name it, wherever drains and repairs have moved the shard.
///
/// It writes nothing before cluster version 2: older programs cannot read sequenced records.
package final class RootRecorder: BackgroundWorker {
    private struct Backlog {
        var dirty: Set<UploadID> = []
        var needsListing = false
        /// The part of `dirty` whose last write failed.
        var failed: Set<UploadID> = []
        var passStart: ContinuousClock.Instant?
    }

    /// Gives the request that changed a pin time to write its record first.
    private static let refreshDelay = Duration.seconds(1)
    /// A pass that takes longer is reported.
    private static let overdueDelay = Duration.seconds(60)
    /// Records or shards examined in one read of the state.
    private static let sliceCount = 1024

    package let monitor = WorkerMonitor(name: "root-records")
    private let peer: PeerID
    private let driver: any ReplicatedState
    private let roots: RootRecords
    private let log: Logger
    /// The pin in each record that this process has read or written, or `nil` after a failed
    /// write, whose file may be visible without being durable. The lock is never held across I/O.
    private let recorded = Mutex<[UploadID: SavedPin?]>([:])
    private let backlog = Mutex(Backlog())
    /// Serializes changes to one file, while most changes to different files run concurrently.
    private let stripes = (0..<32).map { _ in AsyncLock() }

    init(peer: PeerID, driver: any ReplicatedState, roots: RootRecords, log: Logger) {
        self.peer = peer
        self.driver = driver
        self.roots = roots
        self.log = log
    }

    /// The number of records that could not be written or that a long pass has yet to create, and
    /// the last error.
    var overdue: (count: Int, error: String?) {
        let (failed, waiting) = backlog.withLock { backlog -> (Set<UploadID>, Set<UploadID>) in
            let isLate = backlog.passStart.map { .now - $0 > Self.overdueDelay } ?? false
            return (backlog.failed, isLate ? backlog.dirty : [])
        }
        let count = failed.union(waiting.filter { !roots.contains($0) }).count
        return (count, failed.isEmpty ? nil : monitor.status.lastError?.message)
    }

    /// Makes the current pin of a root durable, in one record per shard layout.
    package func record(_ root: CID) async throws {
        var saved: [UploadID] = []
        // A concurrent add can replace a layout before its record is written.
        while true {
            let current = try await uploads(of: root)
            if current == saved { return }
            // New layouts first: a record must not name a layout whose shard list is not saved.
            for upload in current.filter({ !roots.contains($0) }) + current {
                try await save(upload)
            }
            saved = current
        }
    }

    /// Writes missing and outdated records: those from version 1, those of pins that were added or
    /// changed through another peer, and those whose last write failed.
    package func run() async throws {
        while true {
            try await Task.sleep(for: Self.refreshDelay)
            try await monitor.attempt("cannot update root records; retrying", log: log) {
                try await refresh()
            }
        }
    }

    /// Deletes the records of uploads that are neither open nor used by a pin.
    func removeUnused() async throws {
        try await remove(select(roots.uploads) { ReconcileWorkflow.isRecordUnused($0, in: $1) })
    }

    /// Deletes the records of these uploads, where present.
    func remove(_ uploads: [UploadID]) async throws {
        try await uploads.filter { roots.contains($0) }.forEachDespiteFailures {
            try await removeRecord(of: $0)
        }
    }

    /// - Parameter changes: `nil` if anything may have changed.
    func note(_ changes: ChangeSet?) {
        updateBacklog { backlog in
            backlog.dirty.formUnion(changes?.layouts ?? [])
            // The activation of a cluster version outdates every record.
            if changes?.settings ?? true { backlog.needsListing = true }
        }
    }

    /// Schedules the records that another program has deleted.
    func noteDeletedFiles() async throws {
        let deleted = try await roots.findDeleted()
        for upload in deleted {
            // The next pass then reads the file, which may just have been written after all.
            try await stripe(of: upload).withLock {
                self.recorded.withLock { if case .some(.some) = $0[upload] { $0[upload] = nil } }
            }
        }
        updateBacklog { $0.dirty.formUnion(deleted) }
    }

    func refresh() async throws {
        backlog.withLock { $0.passStart = .now }
        defer { backlog.withLock { $0.passStart = nil } }
        try await listLayoutsIfNeeded()
        let uploads = backlog.withLock { Array($0.dirty) }
        try await uploads.forEachDespiteFailures { upload in
            try Task.checkCancellation()
            monitor.setProgress("checking the record of upload \(upload)")
            updateBacklog { _ = $0.dirty.remove(upload) }
            try await save(upload)
            backlog.withLock { _ = $0.failed.remove(upload) }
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
        var layouts = try await driver.read { $0.allRemovedRoots.flatMap(\.record.uploads) }
        var cursor: CID?
        repeat {
            let page = try await driver.read { [cursor] in
                $0.roots(after: cursor, limit: Self.sliceCount)
            }
            layouts += page.flatMap(\.uploads)
            cursor = page.count < Self.sliceCount ? nil : page.last?.root
        } while cursor != nil
        let changed = try await select(layouts) { self.changedPin(using: $0, in: $1) != nil }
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

    private func removeRecord(of upload: UploadID) async throws {
        // After a merge or a compaction, this may be the only record of the pin.
        if let root = try await roots.loadIfValid(upload)?.commit.root { try await record(root) }
        try await stripe(of: upload).withLock { try await self.delete(upload) }
    }

    private func delete(_ upload: UploadID) async throws {
        recorded.withLock { _ = $0.removeValue(forKey: upload) }
        try await roots.remove(upload)
    }

    private func uploads(of root: CID) async throws -> [UploadID] {
        try await driver.read { $0.clusterVersion >= 2 ? $0.contentUploads(of: root) : [] }
    }

    /// The pin that uses a layout, unless this process has already recorded it.
    private func changedPin(using upload: UploadID, in state: PinsetState) -> WantedRecord? {
        guard let wanted = WantedRecord(upload, in: state) else { return nil }
        guard let known = recorded.withLock({ $0[upload, default: nil] }) else { return wanted }
        return wanted.isSatisfied(by: known) ? nil : wanted
    }

    /// Writes a record if it is missing or outdated. After a failure, the worker retries.
    private func save(_ upload: UploadID) async throws {
        // A cancelled request has still changed the pin.
        await stripe(of: upload).lockIgnoringCancellation()
        defer { stripe(of: upload).unlock() }
        guard let current = try await driver.read({ self.changedPin(using: upload, in: $0) })
        else { return }
        if let stored = await storedPin(of: upload, satisfying: current) {
            return recorded.withLock { $0[upload] = stored }
        }
        let isNew = !roots.contains(upload)
        guard let shards = try await shards(of: upload) else { return }
        try await write(RootRecordFile(upload, pin: current.sequenced, shards: shards))
        // The reconciler skips a layout that is released before its first record exists.
        if isNew, try await !driver.read({ $0.hasContent(of: upload) }) {
            return try await delete(upload)
        }
        recorded.withLock { $0[upload] = current.sequenced.pin }
    }

    private func write(_ file: RootRecordFile) async throws {
        recorded.withLock { $0[file.upload] = .some(nil) }
        do {
            try await roots.write(file)
        } catch {
            updateBacklog {
                $0.dirty.insert(file.upload)
                $0.failed.insert(file.upload)
            }
            throw error
        }
        monitor.recordSuccess()
    }

    /// Reads a layout in slices; `nil` if it is released meanwhile.
    private func shards(of upload: UploadID) async throws -> [RootRecordFile.Shard]? {
        var shards: [RootRecordFile.Shard] = []
        while true {
            let slice = try await driver.read {
                [peer, start = shards.count] state -> [RootRecordFile.Shard]? in
                guard state.hasContent(of: upload) else { return nil }
                return state.shards(ofUpload: upload, from: start, limit: Self.sliceCount).map {
                    RootRecordFile.Shard($0, on: peer)
                }
            }
            guard let slice else { return nil }
            shards += slice
            if slice.count < Self.sliceCount { return shards }
        }
    }

    /// The pin in a record from an earlier process, unless the record must be written again.
    private func storedPin(of upload: UploadID, satisfying wanted: WantedRecord) async -> SavedPin?
    {
        guard recorded.withLock({ $0.index(forKey: upload) == nil }), roots.contains(upload),
            // Replacing an unreadable record is safe: the new one is complete before it takes its place.
            let stored = try? await roots.loadIfValid(upload)?.sequenced,
            // A sequence from the future belongs to a state that has been replaced.
            stored.sequence <= wanted.sequenced.sequence, wanted.isSatisfied(by: stored.pin)
        else { return nil }
        return stored.pin
    }

    private func stripe(of upload: UploadID) -> AsyncLock {
        stripes[abs(upload.hashValue % stripes.count)]
    }
}
