import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// Writes and deletes root records in an order that keeps the directory sufficient for a rebuild.
///
/// - The record of a layer or a claim is written before any record that names it, and deleted after
///   them.
/// - A pin or a draft write is erased only after whatever has replaced it is recorded.
final class RecordWriter: Sendable {
    private enum Goal {
        case current
        /// A layer's shards are recorded. The rest of that record may be outdated.
        case shards
    }

    private enum Attempt {
        /// `nil` if nothing uses the record.
        case finished(RecordedUse?)
        case needsLayers([UploadID])
        case needsClaims(of: CID)
        case needsSuccessors(RecordedUse)
        case needsWrite(WantedRecord)
        /// The state has changed meanwhile.
        case outdated
    }

    /// Shards examined in one read of the state. Records with more are not written together.
    private static let sliceCount = 1024

    private let peer: PeerID
    private let driver: any ReplicatedState
    private let roots: RootRecords
    private let monitor: WorkerMonitor
    /// The records that this process has read or written, or `nil` after a failed write, whose
    /// file may be visible without being durable. No lock is held across I/O.
    private let recorded = Mutex<[UploadID: RecordedUse?]>([:])
    private let failed = Mutex<[UploadID: any Error]>([:])
    private let references = Mutex(LayerReferences())
    private let hasReadStacks = Atomic(false)
    /// For each root with many claims, the position in the log at which their records were current.
    private let claimsSavedAt = Mutex<[CID: LogIndex]>([:])
    private let locks = RecordLocks()

    init(peer: PeerID, driver: any ReplicatedState, roots: RootRecords, monitor: WorkerMonitor) {
        self.peer = peer
        self.driver = driver
        self.roots = roots
        self.monitor = monitor
    }

    /// The records whose last write failed.
    var failedRecords: Set<UploadID> { failed.withLock { Set($0.keys) } }

    /// Whether dropped shard files must stay, because a rebuild would find only the record that
    /// names them. A record that lacks space is no reason, since the deletion frees some.
    var holdsFiles: Bool {
        failed.withLock { $0.values.contains { ($0 as? IOError)?.isNoSpace != true } }
    }

    /// Whether a record is needed that this process has not seen in its current form.
    func isOutdated(_ id: UploadID, in state: PinsetState) -> Bool {
        guard let wanted = WantedRecord(id, in: state) else { return false }
        return known(id).map(wanted.isSatisfied) != true || hasOutdatedClaims(wanted, in: state)
    }

    /// Makes the next `save` read the file, which another program may have deleted.
    func forget(_ id: UploadID) async {
        await locks.withLocks([id]) {
            self.recorded.withLock { if case .some(.some) = $0[id] { $0[id] = nil } }
        }
    }

    // MARK: Saving

    /// Writes a record if it is missing or outdated.
    ///
    /// - Returns: What is durable; `nil` if nothing uses the record.
    @discardableResult
    func save(_ id: UploadID) async throws -> RecordedUse? { try await save([id], .current)[id] }

    /// Saves distinct records with few syncs.
    func save(_ ids: [UploadID]) async throws { _ = try await save(ids, .current) }

    private func save(_ ids: [UploadID], _ goal: Goal) async throws -> [UploadID: RecordedUse] {
        var pending = ids[...]
        var durable: [UploadID: RecordedUse] = [:]
        var withSuccessors: Set<UploadID> = []
        while !pending.isEmpty {
            let batch = Array(pending.prefix(RootRecords.batchCount))
            pending = pending.dropFirst(batch.count)
            let attempts = try await locks.withLocks(batch) {
                try await attempt(batch, goal, withSuccessors: withSuccessors)
            }
            var layers: Set<UploadID> = []
            for (id, attempt) in attempts {
                switch attempt {
                case .finished(let use):
                    durable[id] = use
                    continue
                case .needsLayers(let missing): layers.formUnion(missing)
                case .needsClaims(let root): try await saveClaims(on: root)
                case .needsSuccessors(let ended):
                    try await saveSuccessors(of: ended)
                    withSuccessors.insert(id)
                case .needsWrite, .outdated: break
                }
                pending.append(id)
            }
            _ = try await save(layers.sorted(), .shards)
        }
        return durable
    }

    func saveLayouts(of root: CID) async throws {
        var saved: [UploadID] = []
        // A concurrent add can replace a layout before its record is written.
        while true {
            let current = try await driver.read { $0.contentUploads(of: root) }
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
        if let root = ended.root ?? ended.claim?.claims.first?.root {
            try await saveLayouts(of: root)
        }
        if let saved = ended.write {
            try await saveChanges(at: saved.write.sequence, in: saved.draft.id)
        }
    }

    private func saveClaims(on root: CID) async throws {
        let previous = claimsSavedAt.withLock { $0[root] }
        let (ids, index) = try await driver.read {
            ($0.claimRecords(of: root, changedAfter: previous), $0.appliedIndex)
        }
        try await save(ids)
        claimsSavedAt.withLock { $0[root] = max($0[root] ?? index, index) }
    }

    private func hasOutdatedClaims(_ wanted: WantedRecord, in state: PinsetState) -> Bool {
        guard let root = wanted.use.root else { return false }
        return !state.claimRecords(of: root, changedAfter: claimsSavedAt.withLock { $0[root] })
            .isEmpty
    }

    /// Writes the records that need nothing else first. The caller holds their locks.
    private func attempt(_ ids: [UploadID], _ goal: Goal, withSuccessors: Set<UploadID>)
        async throws -> [UploadID: Attempt]
    {
        var attempts: [UploadID: Attempt] = [:]
        var small: [RootRecordFile] = []
        for id in ids {
            attempts[id] = try await examine(id, goal, hasSuccessors: withSuccessors.contains(id))
            guard case .needsWrite(let wanted) = attempts[id],
                let file = try await file(id, with: wanted.content)
            else { continue }
            if file.shards.count < Self.sliceCount {
                small.append(file)
            } else {
                attempts.merge(try await write([file])) { $1 }
            }
        }
        return attempts.merging(try await write(small)) { $1 }
    }

    private func examine(_ id: UploadID, _ goal: Goal, hasSuccessors: Bool) async throws -> Attempt
    {
        guard let (wanted, needsClaims) = try await wanted(id) else {
            failed.withLock { $0[id] = nil }
            return .finished(nil)
        }
        let missing = wanted.use.layers.filter { $0 != id && known($0)?.isSequenced != true }
        guard missing.isEmpty || goal == .shards else { return .needsLayers(missing) }
        let stored = await stored(id, asOf: wanted.content.sequence)
        if goal == .shards, stored?.isSequenced == true { return .finished(stored) }
        if needsClaims, let root = wanted.use.root { return .needsClaims(of: root) }
        guard let stored, goal == .current else { return .needsWrite(wanted) }
        if wanted.isSatisfied(by: stored) {
            note(stored, in: id)
            return .finished(stored)
        }
        return wanted.ends(stored) && !hasSuccessors
            ? .needsSuccessors(stored) : .needsWrite(wanted)
    }

    private func wanted(_ id: UploadID) async throws -> (WantedRecord, needsClaims: Bool)? {
        try await driver.read { state in
            guard let wanted = WantedRecord(id, in: state) else { return nil }
            // While the state is held, so that the deletion of one of these layers waits for us.
            self.references.withLock { $0.add(wanted.use.layers, to: id) }
            return (wanted, self.hasOutdatedClaims(wanted, in: state))
        }
    }

    private func write(_ files: [RootRecordFile]) async throws -> [UploadID: Attempt] {
        if files.isEmpty { return [:] }
        let ids = files.map(\.upload)
        let new = ids.filter { !roots.contains($0) }
        recorded.withLock { recorded in for id in ids { recorded[id] = .some(nil) } }
        do {
            try await roots.write(files)
        } catch {
            failed.withLock { failed in for id in ids { failed[id] = error } }
            throw error
        }
        monitor.recordSuccess(count: files.count)
        var attempts: [UploadID: Attempt] = [:]
        for file in files {
            let (id, use) = (file.upload, RecordedUse(file))
            note(use, in: id)
            attempts[id] = new.contains(id) ? try await recheck(id, use) : .finished(use)
        }
        return attempts
    }

    /// A change that precedes a record's first file may have been skipped for that reason.
    private func recheck(_ id: UploadID, _ use: RecordedUse) async throws -> Attempt {
        guard let current = try await driver.read({ WantedRecord(id, in: $0) }) else {
            try await delete(id)
            return .finished(nil)
        }
        return current.ends(use) ? .outdated : .finished(use)
    }

    /// Reads a layer in slices; `nil` if it is released meanwhile.
    private func file(_ id: UploadID, with content: RootRecordFile.Content) async throws
        -> RootRecordFile?
    {
        var shards: [RootRecordFile.Shard] = []
        var placement: RootRecordFile.Placement?
        while placement == nil, content.listsShards(of: id) {
            let slice = try await driver.read {
                [peer, start = shards.count]
                state -> ([RootRecordFile.Shard], RootRecordFile.Placement?)? in
                guard state.hasContent(of: id) || state.keepsLayer(id) else { return nil }
                let slice = state.shards(ofUpload: id, from: start, limit: Self.sliceCount).map {
                    RootRecordFile.Shard($0, on: peer)
                }
                let isLast = slice.count < Self.sliceCount
                return (slice, isLast ? RootRecordFile.Placement(of: id, in: state) : nil)
            }
            guard let slice else { return nil }
            shards += slice.0
            placement = slice.1
        }
        var file = try RootRecordFile(id, content, shards: shards, on: peer)
        if let placement { file.add(placement) }
        return file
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
            if file.claim != nil { try await forgetClaimsIfFew(on: file.commit.root) }
        }
        references.withLock { $0.replace(with: [], in: id) }
        while let user = references.withLock({ $0.anyRecord(naming: id) }) {
            if try await save(user) == nil { try await remove(user) }
        }
        try await locks.withLocks([id]) { try await delete(id) }
    }

    private func forgetClaimsIfFew(on root: CID) async throws {
        guard try await driver.read({ !$0.hasClaimRecords(on: root) }) else { return }
        claimsSavedAt.withLock { $0[root] = nil }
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
            await locks.withLocks([id]) { _ = await stored(id, asOf: index) }
        }
        hasReadStacks.store(true, ordering: .releasing)
    }

    // MARK: What is on disk

    private func known(_ id: UploadID) -> RecordedUse? { recorded.withLock { $0[id] ?? nil } }

    private func note(_ use: RecordedUse, in id: UploadID) {
        recorded.withLock { $0[id] = use }
        failed.withLock { $0[id] = nil }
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
}
