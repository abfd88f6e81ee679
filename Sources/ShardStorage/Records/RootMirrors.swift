import AsyncSupport
import Foundation
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import Synchronization

/// Keeps complete copies of the root records on as many disks as their strongest redundancy.
///
/// A change reaches every mirror before it is acknowledged. A disk that misses one leaves the
/// manifest's `current` list first, and another disk takes its place.
/// A write fails if too few disks are left for it, but a removal never does.
///
/// The other disks follow in the background, so that any disk with shards also has their records.
package final class RootMirrors: Sendable {
    package struct Disk: Sendable {
        let path: String
        let workers: WorkerPool
        let journal: DiskJournal
    }

    /// Returns the disks that are online.
    package typealias Disks = @Sendable () -> [PeerID: Disk]

    package struct Delays: Sendable {
        /// The longest wait of a writer for one disk.
        var write = Duration.seconds(10)
        var sleep: Sleep = systemSleep
        /// Before a disk is used again after an error, and before an offline mirror is replaced
        /// without a writer that needs it.
        var retry = Duration.seconds(30)
        /// Between comparisons of a mirror with the data directory.
        var audit = Duration.seconds(86_400)
        /// Between updates of the disks that are not mirrors. Most draft writes are merged sooner.
        var follow = Duration.seconds(30)

        package init() {}
    }

    private struct State {
        var manifest: MirrorManifest
        /// The mirrors that have not been compared with the data directory yet.
        var filling: Set<PeerID> = []
        /// The disks that have this manifest.
        var informed: Set<PeerID> = []
        var isSaved = true
        var failedAt: [PeerID: ContinuousClock.Instant] = [:]
        /// The last error of each disk that has not caught up since. It does not apply once the disk
        /// has been opened again, with other workers.
        var errors: [PeerID: (cause: any Error, workers: WorkerPool)] = [:]
        /// The last complete comparison. Until its first, a disk may have records of a newer state.
        var auditedAt: [PeerID: ContinuousClock.Instant] = [:]
        /// Comparisons from before this must be repeated.
        var auditRequestedAt: ContinuousClock.Instant?
        /// Disks that are not mirrors, and lack only the changes in `unfollowed`.
        var followers: Set<PeerID> = []
        var unfollowed: Set<UploadID> = []
        /// The last update of the followers, and the manifest that they received.
        var followed: (at: ContinuousClock.Instant, epoch: UInt64)?
        var offlineSince: ContinuousClock.Instant?
        var failure: (any Error)?

        var mirrors: Set<PeerID> { manifest.current.union(filling) }

        mutating func change(_ body: (inout MirrorManifest) -> Void) {
            var changed = manifest
            body(&changed)
            guard changed != manifest else { return }
            // The clock orders manifests even if the data directory has lost the last one.
            changed.epoch = max(
                changed.epoch + 1, UInt64(max(0, Date().timeIntervalSince1970 * 1000)))
            (manifest, informed, isSaved) = (changed, [], false)
        }

        mutating func drop(_ disk: PeerID) {
            filling.remove(disk)
            followers.remove(disk)
            // Saving the manifest again also replaces a folder that has been deleted.
            informed.remove(disk)
            change { $0.current.remove(disk) }
        }
    }

    private let source: RecordFolder
    private let isKnown: @Sendable (UploadID) -> Bool
    private let workers: WorkerPool
    private let disks: Disks
    private let delays: Delays
    /// Never held across I/O.
    private let state: Mutex<State>
    private let manifestLock = AsyncLock()
    private let maintenanceLock = AsyncLock()
    /// By folder. A follower can become a mirror while it receives the manifest.
    private let manifestWrites = KeyedLock<String>()
    /// Serializes the copying of each record.
    private let locks = RecordLocks()

    /// - Parameter isKnown: Whether the data directory has a record, or is about to write it.
    init(
        of source: RecordFolder, workers: WorkerPool, on disks: @escaping Disks, delays: Delays,
        isKnown: @escaping @Sendable (UploadID) -> Bool
    ) throws {
        self.source = source
        self.isKnown = isKnown
        self.workers = workers
        self.disks = disks
        self.delays = delays
        state = Mutex(State(manifest: try source.loadManifest() ?? MirrorManifest()))
    }

    package var hasOnlineDisk: Bool { !disks().isEmpty }

    var isInUse: Bool { state.withLock { !$0.mirrors.isEmpty } }

    /// The online disks that lack records after an error, by path.
    package var failures: [String: any Error] {
        let errors = state.withLock { $0.errors }
        return disks().reduce(into: [:]) { failures, disk in
            guard let error = errors[disk.key], error.workers === disk.value.workers else { return }
            failures[disk.value.path] = error.cause
        }
    }

    /// Copies records from the data directory to all mirrors, even if the task is cancelled.
    ///
    /// - Throws: A disk's `IOError`, or `TooFewMirrors`, if fewer disks have them than `strength`.
    func save(_ ids: [UploadID], strength: Int) async throws {
        let start = ContinuousClock.now
        var stored = await update(ids, strength: strength)
        if stored.count >= requiredCount(for: strength) { return }
        stored.formUnion(await update(ids, strength: strength, retryingFailuresBefore: start))
        let required = requiredCount(for: strength)
        if stored.count >= required { return }
        let cause = failures.min { $0.key < $1.key }?.value
        if let error = cause as? IOError { throw error }
        throw TooFewMirrors(count: stored.count, required: required, cause: cause.map { "\($0)" })
    }

    /// One disk must not stop the writes of a server that has few, unless it is the only one.
    private func requiredCount(for strength: Int) -> Int {
        let count = disks().count
        return min(strength, count > 1 ? count - 1 : count)
    }

    /// Applies the data directory's changes of records to all mirrors, even if the task is cancelled.
    ///
    /// - Returns: The disks that have received them.
    @discardableResult
    func update(
        _ ids: [UploadID], strength: Int = 1,
        retryingFailuresBefore limit: ContinuousClock.Instant? = nil
    ) async -> Set<PeerID> {
        guard !disks().isEmpty || isInUse else { return [] }
        state.withLock { $0.change { $0.strength = max($0.strength, strength) } }
        defer { state.withLock { $0.unfollowed.formUnion(ids) } }
        // Unstructured, so that the caller's cancellation does not look like a failure of the disks.
        return await Task {
            await locks.withLocks(ids) {
                var (done, stored): (Set<PeerID>, Set<PeerID>) = ([], [])
                while true {
                    let pending = await select(retryingFailuresBefore: limit).filter {
                        !done.contains($0.key)
                    }
                    if pending.isEmpty { return stored }
                    done.formUnion(pending.keys)
                    stored.formUnion(await copy(ids, to: pending))
                }
            }
        }.value
    }

    /// Replaces offline mirrors, fills new ones, and updates the other disks. It writes nothing if all
    /// are up to date.
    ///
    /// - Parameter awaitsOfflineMirrors: False once a disk is known not to return.
    /// - Throws: The last failure since the previous call, for the log.
    package func maintain(awaitsOfflineMirrors: Bool = true) async throws {
        await maintenanceLock.lockIgnoringCancellation()
        defer { maintenanceLock.unlock() }
        let (online, delay) = (disks(), awaitsOfflineMirrors ? delays.retry : .zero)
        let isDue = state.withLock { state in
            let isComplete = state.mirrors.allSatisfy { online[$0] != nil }
            state.offlineSince = isComplete ? nil : state.offlineSince ?? .now
            // At startup, the disks come online one by one.
            return !online.isEmpty && state.offlineSince.map { .now - $0 >= delay } ?? true
        }
        if isDue {
            let mirrors = await select()
            for (id, disk) in mirrors where needsAudit(id) { try await audit(id, disk) }
            await locking(manifestLock) { await publish() }
            try await updateFollowers(among: online.filter { mirrors[$0.key] == nil })
        }
        if let failure = state.withLock({ $0.failure.take() }) { throw failure }
    }

    /// Makes `maintain` compare every disk with the data directory again.
    package func requestAudit() {
        state.withLock { ($0.auditRequestedAt, $0.followers) = (.now, []) }
    }

    // MARK: Choosing mirrors

    /// The mirrors, after the offline ones have been replaced and the manifest is durable.
    private func select(retryingFailuresBefore limit: ContinuousClock.Instant? = nil) async
        -> [PeerID: Disk]
    {
        await locking(manifestLock) {
            while true {
                let online = disks()
                state.withLock { state in
                    for id in state.mirrors where online[id] == nil { state.drop(id) }
                    let spare = online.keys.filter { id in
                        !state.mirrors.contains(id) && !hasFailed(id, in: state, since: limit)
                    }
                    let missing = max(0, state.manifest.strength - state.mirrors.count)
                    state.filling.formUnion(spare.sorted().prefix(missing))
                    state.followers.subtract(state.filling)
                }
                await publish()
                let (mirrors, informed) = state.withLock { ($0.mirrors, $0.informed) }
                if mirrors.isSubset(of: informed), mirrors.isSubset(of: online.keys) {
                    return online.filter { mirrors.contains($0.key) }
                }
            }
        }
    }

    /// Saves the manifest where it is missing. The caller holds `manifestLock`.
    private func publish() async {
        let (manifest, targets, isSaved) = state.withLock {
            ($0.manifest, $0.mirrors.subtracting($0.informed), $0.isSaved)
        }
        let online = disks().filter { targets.contains($0.key) }
        let informed = await saveManifest(on: online)
        state.withLock { if $0.manifest == manifest { $0.informed.formUnion(informed) } }
        if isSaved { return }
        do {
            try await workers.run { [source] in try source.save(manifest) }
            state.withLock { $0.isSaved = $0.manifest == manifest }
        } catch {
            // A removal must succeed on a full data directory. The next call retries.
            state.withLock { $0.failure = error }
        }
    }

    /// Reads the manifest only when it is a disk's turn, so that an older one never replaces it.
    ///
    /// - Returns: The disks that have it.
    private func saveManifest(on targets: [PeerID: Disk]) async -> Set<PeerID> {
        await perform(on: targets) { [self] folder in
            try manifestWrites.withLock(folder.path) {
                try folder.save(state.withLock { $0.manifest })
            }
        }
    }

    private func hasFailed(_ id: PeerID, in state: State, since: ContinuousClock.Instant? = nil)
        -> Bool
    {
        state.failedAt[id].map { $0 >= since ?? .now - delays.retry } ?? false
    }

    private func needsAudit(_ id: PeerID) -> Bool {
        state.withLock { state in
            guard !state.filling.contains(id), let last = state.auditedAt[id] else { return true }
            return .now - last >= delays.audit || last < state.auditRequestedAt ?? last
        }
    }

    // MARK: Copying

    /// - Returns: The disks on which it succeeded.
    private func copy(_ ids: [UploadID], to targets: [PeerID: Disk]) async -> Set<PeerID> {
        let removed = ids.filter { !isKnown($0) }
        do {
            let saved = try await workers.run { [source] in
                try ids.filter { !removed.contains($0) }.compactMap { id in
                    try source.loadBytes(id).map { (id: id, bytes: $0) }
                }
            }
            return await perform(on: targets) { folder in
                try folder.save(saved)
                for id in removed { try folder.remove(id) }
            }
        } catch {
            for (id, disk) in targets { fail(id, disk, with: error) }
            return []
        }
    }

    /// Makes a disk equal to the data directory, and then lists it as current or as a follower.
    private func audit(_ id: PeerID, _ disk: Disk) async throws {
        let wasMirror = state.withLock { $0.mirrors.contains(id) }
        let isComplete = try await visitRecords(on: id, disk) { record, isOwn in
            guard isKnown(record) else {
                return await perform(on: [id: disk]) { try $0.discard(record, isOwn: isOwn) }
            }
            guard let bytes = try await workers.run({ [source] in try source.loadBytes(record) }),
                // A corrupt record must not replace its intact copy.
                let file = try? RootRecordFile(decoding: bytes)
            else { return [id] }
            state.withLock { $0.change { $0.strength = max($0.strength, file.strength) } }
            return await perform(on: [id: disk]) { folder in
                guard try folder.loadBytes(record) != bytes else { return }
                if !isOwn { try folder.setAside(record, ifNewerThan: file) }
                try folder.save(bytes, as: record)
            }
        }
        state.withLock { state in
            guard isComplete, state.mirrors.contains(id) == wasMirror else { return }
            (state.auditedAt[id], state.errors[id]) = (.now, nil)
            guard wasMirror else {
                state.followers.insert(id)
                return
            }
            state.filling.remove(id)
            state.change { $0.current.insert(id) }
        }
    }

    /// Passes the recent changes to the followers, and makes one more disk a follower. One at a time,
    /// because a mirror that must be replaced waits for this.
    private func updateFollowers(among others: [PeerID: Disk]) async throws {
        let (changes, followers, newcomer) = state.withLock { state in
            state.followers.formIntersection(others.keys)
            let isDue =
                state.followed.map { .now - $0.at >= delays.follow } ?? true
                && (!state.unfollowed.isEmpty || state.followed?.epoch != state.manifest.epoch)
            if isDue { state.followed = (.now, state.manifest.epoch) }
            return (
                isDue ? exchange(&state.unfollowed, with: []) : [],
                isDue ? state.followers : [],
                others.first { !state.followers.contains($0.key) && !hasFailed($0.key, in: state) }
            )
        }
        // The manifest tells the next start which disks are mirrors.
        let targets = others.filter { followers.contains($0.key) || $0.key == newcomer?.key }
        let informed = await saveManifest(on: targets)
        let ordered = Array(changes)
        for start in stride(from: 0, to: ordered.count, by: RootRecords.batchCount)
        where !followers.isEmpty {
            try Task.checkCancellation()
            let ids = Array(ordered[start...].prefix(RootRecords.batchCount))
            let working = state.withLock { $0.followers }
            await locks.withLocks(ids) {
                _ = await copy(ids, to: others.filter { working.contains($0.key) })
            }
        }
        if let (id, disk) = newcomer, informed.contains(id) { try await audit(id, disk) }
    }

    /// - Parameter body: Also receives whether this process has put all records on the disk. It
    ///   returns the disk if it has succeeded.
    /// - Returns: Whether every record was visited.
    private func visitRecords(
        on id: PeerID, _ disk: Disk,
        _ body: (UploadID, Bool) async throws -> Set<PeerID>
    ) async throws -> Bool {
        let (isOwn, failedAt) = state.withLock { ($0.auditedAt[id] != nil, $0.failedAt[id]) }
        let found = Mutex<Set<UploadID>>([])
        let listed = await perform(on: [id: disk]) { folder in
            let records = try folder.loadIDs()
            found.withLock { $0 = records }
        }
        if listed.isEmpty { return false }
        let own = try await workers.run { [source] in try source.loadIDs() }
        for record in found.withLock({ $0 }).union(own) {
            try Task.checkCancellation()
            let done = try await locks.withLocks([record]) { try await body(record, isOwn) }
            if done.isEmpty { return false }
        }
        return state.withLock { $0.failedAt[id] == failedAt }
    }

    /// Runs a job on each disk concurrently. A disk that fails or is too slow stops being a mirror.
    ///
    /// - Returns: The disks on which it succeeded.
    @discardableResult
    private func perform(
        on targets: [PeerID: Disk], _ job: @escaping @Sendable (RecordFolder) throws -> Void
    ) async -> Set<PeerID> {
        if targets.isEmpty || Task.isCancelled { return [] }
        let jobs = targets.map { id, disk in
            let folder = RecordFolder(in: disk.path, journal: disk.journal)
            return (
                id: id, disk: disk, path: folder.path,
                result: disk.workers.start { try job(folder) }
            )
        }
        // One timer serves all disks. Afterwards each job has a result, which is examined below.
        _ = try? await withTimeout(delays.write, sleep: delays.sleep) {
            for job in jobs { try? await job.result.value(ifCancelled: SlowMirror(path: job.path)) }
        }
        var succeeded: Set<PeerID> = []
        for job in jobs {
            do {
                try await job.result.value()
                succeeded.insert(job.id)
            } catch {
                if !Task.isCancelled { fail(job.id, job.disk, with: error) }
            }
        }
        return succeeded
    }

    private func fail(_ id: PeerID, _ disk: Disk, with error: any Error) {
        state.withLock { state in
            state.drop(id)
            (state.failedAt[id], state.failure) = (.now, error)
            state.errors[id] = (error, disk.workers)
        }
    }

    private func locking<Value>(_ lock: AsyncLock, _ body: () async throws -> Value) async rethrows
        -> Value
    {
        await lock.lockIgnoringCancellation()
        defer { lock.unlock() }
        return try await body()
    }
}

private struct SlowMirror: Error, CustomStringConvertible {
    let path: String

    var description: String { "\(path) did not respond in time" }
}

private struct TooFewMirrors: Error, CustomStringConvertible {
    let count: Int
    let required: Int
    let cause: String?

    var description: String {
        "the root record was saved on \(count) of \(required) required disks"
            + (cause.map { " (\($0))" } ?? "") + "; check `ingest-cli health` and retry"
    }
}

extension RootRecordFile {
    /// The number of disks whose loss may make the record's data unreadable.
    var strength: Int {
        let claims = (sequenced?.pin.catalog ?? claim?.catalog)?.claims.map(\.options.policy) ?? []
        let policies = [options.policy, layer?.write?.write.policy].compactMap(\.self) + claims
        // A replica on every peer is one replica here.
        return policies.map { max(1, $0.redundancy.maximumFactor) }.max() ?? 1
    }
}
