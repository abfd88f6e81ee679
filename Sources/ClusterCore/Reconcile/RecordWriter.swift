import AsyncSupport
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage
import Synchronization

/// Writes and deletes root records in an order that keeps the directory sufficient for a rebuild.
///
/// - A layer's record is written before any record that names the layer, and deleted after them.
/// - A pin or a draft write is erased only after whatever has replaced it is recorded.
final class RecordWriter: Sendable {
    private enum Attempt {
        /// `nil` if nothing uses the record.
        case finished(RecordedUse?)
        case needsLayers([UploadID])
        case needsSuccessors(RecordedUse)
        /// The state has changed meanwhile.
        case outdated
    }

    /// Shards examined in one read of the state.
    private static let sliceCount = 1024
    private static let concurrentLayerCount = 8

    private let peer: PeerID
    private let driver: any ReplicatedState
    private let roots: RootRecords
    private let monitor: WorkerMonitor
    /// The records that this process has read or written, or `nil` after a failed write, whose
    /// file may be visible without being durable. No lock is held across I/O.
    private let recorded = Mutex<[UploadID: RecordedUse?]>([:])
    private let failed = Mutex<Set<UploadID>>([])
    private let references = Mutex(LayerReferences())
    private let hasReadStacks = Atomic(false)
    /// Serializes changes to one file, while most changes to different files run concurrently.
    /// A task holds one at a time.
    private let stripes = (0..<32).map { _ in AsyncLock() }

    init(peer: PeerID, driver: any ReplicatedState, roots: RootRecords, monitor: WorkerMonitor) {
        self.peer = peer
        self.driver = driver
        self.roots = roots
        self.monitor = monitor
    }

    /// The records whose last write failed.
    var failedRecords: Set<UploadID> { failed.withLock { $0 } }

    /// Whether a record is needed that this process has not seen in its current form.
    func isOutdated(_ id: UploadID, in state: PinsetState) -> Bool {
        guard let wanted = WantedRecord(id, in: state) else { return false }
        return known(id).map(wanted.isSatisfied) != true
    }

    /// Makes the next `save` read the file, which another program may have deleted.
    func forget(_ id: UploadID) async throws {
        try await stripe(of: id).withLock {
            self.recorded.withLock { if case .some(.some) = $0[id] { $0[id] = nil } }
        }
    }

    // MARK: Saving

    /// Writes a record if it is missing or outdated.
    ///
    /// - Returns: What is durable; `nil` if nothing uses the record.
    @discardableResult
    func save(_ id: UploadID) async throws -> RecordedUse? {
        var hasSuccessors = false
        while true {
            switch try await locking(id, { try await attempt(id, hasSuccessors: hasSuccessors) }) {
            case .finished(let use): return use
            case .needsLayers(let layers): try await provide(layers)
            case .needsSuccessors(let ended):
                try await saveSuccessors(of: ended)
                hasSuccessors = true
            case .outdated: break
            }
        }
    }

    func saveLayouts(of root: CID) async throws {
        var saved: [UploadID] = []
        // A concurrent add can replace a layout before its record is written.
        while true {
            let current = try await driver.read {
                $0.clusterVersion >= 2 ? $0.contentUploads(of: root) : []
            }
            if current == saved { return }
            // New layouts first: a record must not name a layout whose shard list is not saved.
            for id in current.filter({ !roots.contains($0) }) + current { try await save(id) }
            saved = current
        }
    }

    /// Saves whatever holds the changes of a draft write now: that write, a merged one or a version.
    func saveChanges(at sequence: Int, in draft: DraftID) async throws {
        while true {
            let (write, root) = try await driver.read { state in
                (
                    state.draft(draft)?.writes.first { $0.sequences.contains(sequence) },
                    state.version(.latest, of: draft.dataset, in: .pinnedOrRemoved)?.root
                )
            }
            if let write {
                if try await save(write.recordID)?.write != nil { return }
                continue
            }
            guard let root else { return }
            try await saveLayouts(of: root)
            if try await driver.read({ $0.storedRoot(root) != nil }) { return }
        }
    }

    private func saveSuccessors(of ended: RecordedUse) async throws {
        if let root = ended.root { try await saveLayouts(of: root) }
        if let saved = ended.write {
            try await saveChanges(at: saved.write.sequence, in: saved.draft.id)
        }
    }

    private func attempt(_ id: UploadID, hasSuccessors: Bool) async throws -> Attempt {
        guard let wanted = try await wanted(id) else {
            failed.withLock { _ = $0.remove(id) }
            return .finished(nil)
        }
        let missing = wanted.use.layers.filter { $0 != id && known($0)?.isSequenced != true }
        guard missing.isEmpty else { return .needsLayers(missing) }
        if let stored = await stored(id, asOf: wanted.content.sequence) {
            if wanted.isSatisfied(by: stored) {
                note(stored, in: id)
                return .finished(stored)
            }
            if wanted.ends(stored), !hasSuccessors { return .needsSuccessors(stored) }
        }
        return try await write(wanted, as: id)
    }

    /// Writes concurrently, because the file system then joins the flushes.
    private func provide(_ layers: [UploadID]) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (number, layer) in layers.enumerated() {
                if number >= Self.concurrentLayerCount { try await group.next() }
                group.addTask { try await self.provide(layer) }
            }
            try await group.waitForAll()
        }
    }

    /// Makes sure that a layer's shards are recorded. The rest of that record may be outdated.
    private func provide(_ layer: UploadID) async throws {
        try await locking(layer) {
            guard let wanted = try await wanted(layer),
                await stored(layer, asOf: wanted.content.sequence)?.isSequenced != true
            else { return }
            _ = try await write(wanted, as: layer)
        }
    }

    private func wanted(_ id: UploadID) async throws -> WantedRecord? {
        try await driver.read { state in
            let wanted = WantedRecord(id, in: state)
            // While the state is held, so that the deletion of one of these layers waits for us.
            self.references.withLock { $0.add(wanted?.use.layers ?? [], to: id) }
            return wanted
        }
    }

    private func write(_ wanted: WantedRecord, as id: UploadID) async throws -> Attempt {
        let isNew = !roots.contains(id)
        guard let shards = try await shards(of: id, in: wanted.content) else { return .outdated }
        recorded.withLock { $0[id] = .some(nil) }
        do {
            try await roots.write(RootRecordFile(id, wanted.content, shards: shards, on: peer))
        } catch {
            failed.withLock { _ = $0.insert(id) }
            throw error
        }
        monitor.recordSuccess()
        let use = wanted.use
        note(use, in: id)
        guard isNew else { return .finished(use) }
        // A change that precedes a record's first file may have been skipped for that reason.
        guard let current = try await driver.read({ WantedRecord(id, in: $0) }) else {
            try await delete(id)
            return .finished(nil)
        }
        return current.ends(use) ? .outdated : .finished(use)
    }

    /// Reads a layer in slices; `nil` if it is released meanwhile.
    private func shards(of id: UploadID, in content: RootRecordFile.Content) async throws
        -> [RootRecordFile.Shard]?
    {
        guard content.listsShards(of: id) else { return [] }
        var shards: [RootRecordFile.Shard] = []
        while true {
            let slice = try await driver.read {
                [peer, start = shards.count] state -> [RootRecordFile.Shard]? in
                guard state.hasContent(of: id) || state.keepsLayer(id) else { return nil }
                return state.shards(ofUpload: id, from: start, limit: Self.sliceCount).map {
                    RootRecordFile.Shard($0, on: peer)
                }
            }
            guard let slice else { return nil }
            shards += slice
            if slice.count < Self.sliceCount { return shards }
        }
    }

    // MARK: Deleting

    /// Deletes records that nothing uses.
    func remove(_ ids: [UploadID]) async throws {
        if ids.isEmpty { return }
        try await driver.persist()
        try await readStacksIfNeeded(and: ids)
        try await ids.forEachDespiteFailures { try await remove($0) }
    }

    private func remove(_ id: UploadID) async throws {
        // After a merge, a compaction or a commit, this may be the only record of its data.
        if let file = try await roots.loadIfValid(id) {
            try await saveSuccessors(of: RecordedUse(file))
        }
        references.withLock { $0.replace(with: [], in: id) }
        while let user = references.withLock({ $0.anyRecord(naming: id) }) {
            if try await save(user) == nil { try await remove(user) }
        }
        try await locking(id) { try await delete(id) }
    }

    private func delete(_ id: UploadID) async throws {
        recorded.withLock { _ = $0.removeValue(forKey: id) }
        references.withLock { $0.replace(with: [], in: id) }
        try await roots.remove(id)
    }

    /// Learns which layers the records of an earlier process name.
    private func readStacksIfNeeded(and unused: [UploadID]) async throws {
        if hasReadStacks.load(ordering: .acquiring) { return }
        let (stacks, index) = try await driver.read { ($0.stackRecordIDs, $0.appliedIndex) }
        for id in stacks.isEmpty ? [] : stacks + unused {
            try await locking(id) { _ = await stored(id, asOf: index) }
        }
        hasReadStacks.store(true, ordering: .releasing)
    }

    // MARK: What is on disk

    private func known(_ id: UploadID) -> RecordedUse? { recorded.withLock { $0[id] ?? nil } }

    private func note(_ use: RecordedUse, in id: UploadID) {
        recorded.withLock { $0[id] = use }
        failed.withLock { _ = $0.remove(id) }
        references.withLock { $0.replace(with: use.layers, in: id) }
    }

    /// `nil` if the record is missing or cannot be relied on.
    private func stored(_ id: UploadID, asOf index: LogIndex) async -> RecordedUse? {
        if let cached = recorded.withLock({ $0[id] }) { return cached }
        // Replacing an unreadable record is safe: the new one is complete before it takes its place.
        guard roots.contains(id), let file = try? await roots.loadIfValid(id) else { return nil }
        let use = RecordedUse(file)
        references.withLock { $0.add(use.layers, to: id) }
        // A sequence from the future belongs to a state that has been replaced.
        guard file.sequence <= index else { return nil }
        recorded.withLock { $0[id] = use }
        return use
    }

    /// Ignores cancellation, because a cancelled request has still changed the state.
    private func locking<Value>(_ id: UploadID, _ body: () async throws -> Value) async throws
        -> Value
    {
        await stripe(of: id).lockIgnoringCancellation()
        defer { stripe(of: id).unlock() }
        return try await body()
    }

    private func stripe(of id: UploadID) -> AsyncLock { stripes[abs(id.hashValue % stripes.count)] }
}
