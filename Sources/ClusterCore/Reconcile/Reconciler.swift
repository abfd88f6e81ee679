import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// Drives `ReconcileWorkflow`, which keeps the files of one holder in agreement with the state.
package final class Reconciler: BackgroundWorker {
    private typealias Action = ReconcileWorkflow.Action

    private static let auditInterval = Duration.seconds(5)
    /// A daemon has many disks, and each audit wakes it.
    private static let diskAuditInterval = Duration.seconds(30)
    private static let retryDelay = Duration.seconds(1)
    private static let confirmationDelay = Duration.milliseconds(50)

    package let monitor = WorkerMonitor(name: "reconcile")
    /// A worker of its own, because its first pass over all records would delay deletions.
    package let recorder: RootRecorder
    package let facts: FactRecorder
    package let recovery: PendingRecovery
    let fileCheck: FileCheck
    let checkpoints: JournalCheckpoints
    let watch: DiskWatch
    let live: LiveUploads
    /// Whether the holder is a disk, and not the data directory.
    let isDisk: Bool
    private let unknownFiles: UnknownFiles
    private let peer: PeerID
    private let driver: any ReplicatedState
    private let storage: LocalStorage
    private let log: Logger
    /// Uploads step it too, when they release claims. The lock is never held across I/O.
    private let workflow: Mutex<ReconcileWorkflow>
    private let wakeups = AsyncStream.makeStream(
        of: Void.self, bufferingPolicy: .bufferingNewest(1))
    /// Bounded by the pending drops of the state.
    private let completedDrops = AsyncStream.makeStream(of: DroppedShard.self)
    private let unconfirmedDrops = Mutex<Set<DroppedShard>>([])
    private let publishedIndex = Mutex(LogIndex.beforeFirst)
    /// The least time between two confirmations of drops, unless space is short.
    private let confirmationInterval: Duration
    private let lastConfirmation = Mutex<ContinuousClock.Instant?>(nil)
    private let isSwept = Mutex(false)

    /// - Parameter daemon: For a disk, the reconciler of the data directory. It shares its root
    ///   records, recovery marker and uploads.
    init(
        peer: PeerID, driver: any ReplicatedState, storage: LocalStorage, watch: DiskWatch,
        beside daemon: Reconciler? = nil, timers: Timers, log: Logger
    ) {
        self.peer = peer
        self.driver = driver
        self.storage = storage
        self.watch = watch
        self.log = log
        isDisk = daemon != nil
        confirmationInterval = timers.dropConfirmation
        live = daemon?.live ?? LiveUploads()
        recorder =
            daemon?.recorder
            ?? RootRecorder(peer: peer, driver: driver, roots: storage.roots, log: log)
        facts = daemon?.facts ?? FactRecorder(driver: driver, storage: storage, log: log)
        recovery = daemon?.recovery ?? PendingRecovery(driver: driver, storage: storage)
        unknownFiles = UnknownFiles(storage: storage, log: log)
        checkpoints = JournalCheckpoints(storage: storage, watch: watch, log: log)
        fileCheck = FileCheck(
            storage: storage, watch: watch, recorder: isDisk ? nil : recorder,
            interval: timers.housekeeping * 4, log: log)
        workflow = Mutex(ReconcileWorkflow(peer: peer))
    }

    /// Whether `sweep` has reported the missing replicas.
    var hasSwept: Bool { isSwept.withLock { $0 } }

    /// Drops whose files are deleted, but whose space the state still counts as used.
    var removedFiles: Set<DroppedShard> { unconfirmedDrops.withLock { $0 } }

    var keptCopies: Set<ShardCopyID> { workflow.withLock { $0.keptCopies } }

    var diskStatus: DiskStatus {
        let (count, error) = recorder.overdue
        return DiskStatus(
            missingRecordCount: count, recordError: error,
            unknownShardCount: fileCheck.unknownShardCount, recovery: recovery.status)
    }

    /// Opens the block catalogue with the files that committed roots need.
    ///
    /// - Parameter isOpen: An earlier call has opened it, so only the missing files are added.
    func indexShards(isOpen: Bool) async throws {
        let readable = try await driver.read { [peer] state in
            state.holdings(of: peer).copies
                .filter { state.isNeededByRoot($0.shard) }
                .map { ShardCopyID(shard: $0.shard, generation: $0.generation) }
        }
        let damage = try await storage.workers.run { [store = storage.store] in
            try isOpen ? store.makeReadable(readable) : store.openCatalogue(readable: readable)
        }
        for error in damage {
            log.error("local shard is corrupt", metadata: ["error": "\(error)"])
        }
    }

    /// Schedules a check.
    package func wake() { wakeups.continuation.yield() }

    /// Deletes the files that a pending recovery has kept, and resumes automatic deletions.
    func finishRecovery() async throws {
        guard recovery.isPending else { return }
        try await recovery.finish()
        log.notice("the recovery is finished; automatic deletions resume")
        try await notify(.changed(nil))
    }

    // MARK: Startup

    /// Call it before anything changes a root record. A standalone state needs no survey, because
    /// it was rebuilt from the records.
    func resumeRecovery(isStateOfOthers: Bool) async throws {
        try await recovery.followState()
        guard recovery.isPending else { return }
        log.warning("a recovery is pending; nothing is deleted until `ingest-cli recovery finish`")
        if isStateOfOthers {
            try await recovery.survey(preservingIn: unknownFiles)
            try await recovery.repeatCommits(log: log)
        }
        try await recovery.refresh()
    }

    /// Aborts the uploads of the previous process that cannot resume. Call it before `sweep`.
    func abortOrphans() async throws {
        let activity = ReconcileWorkflow.Activity(liveUploads: live.all)
        try await handle(.check(activity))
    }

    /// Compares the files with the state, and reports missing replicas.
    ///
    /// - Parameters:
    ///   - isStateOfOthers: The state comes from a cluster.
    ///   - isStateNew: It has never been compared with these files.
    func sweep(isStateOfOthers: Bool, isStateNew: Bool) async throws {
        let files = storage.store.copies
        let claimed = Set(files.filter { storage.store.isClaimed($0) })
        let steps = try await step(
            .started(files: files, claimed: claimed, time: .wallClock(), isStateNew: isStateNew))
        try await driver.persist()
        let hasUnknownShards = steps.contains { if case .setAside = $0 { true } else { false } }
        // Otherwise such records belong to pins that were deleted while this peer was down.
        if !isDisk, isStateNew || !isStateOfOthers || hasUnknownShards || recovery.isPending {
            let records = storage.roots.uploads
            let unknown = try await driver.read { state in records.filter { !state.knowsRecord($0) }
            }
            try await unknownFiles.setAside(records: unknown.sorted())
        }
        for action in steps {
            do {
                try await perform(action)
            } catch let error as IOError where error.isNoSpace && !isStateNew {
                // A full disk must not prevent the start. The next one moves the files.
                guard case .setAside = action else { throw error }
                log.error("cannot move unknown shard files aside", metadata: ["error": "\(error)"])
            }
        }
        if isStateNew, !isDisk { try driver.markSettled() }
        isSwept.withLock { $0 = true }
        // The catalogue is not open yet, and a full disk must not prevent the start.
        let actions = try await step(.check(ReconcileWorkflow.Activity(liveUploads: self.live.all)))
        try await attempt(actions.filter { $0 != .publishAll })
    }

    // MARK: Running

    package func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await self.checkpoints.run() }
            group.addTask {
                // A disk receives its changes through `note`.
                if self.isDisk { return try await self.notify(.changed(nil)) }
                for await hints in await self.driver.effects() {
                    let changes = hints.isIncomplete ? nil : hints.changes
                    self.recorder.note(changes)
                    if changes?.settings != false { try await self.recovery.followState() }
                    if changes?.roots.isEmpty != true { try await self.recovery.refresh() }
                    try await self.notify(.changed(changes))
                }
            }
            group.addTask {
                for await _ in self.storage.store.endsOfAwaitedReads {
                    try await self.notify(.retry)
                }
            }
            group.addTask {
                while true {
                    try await Task.sleep(
                        for: self.isDisk ? Self.diskAuditInterval : Self.auditInterval)
                    try await self.notify(.audit)
                }
            }
            group.addTask {
                for await _ in self.wakeups.stream { try await self.check() }
            }
            group.addTask {
                for await drop in self.completedDrops.stream {
                    // After a disk error, the next audit repeats the drop.
                    try await self.attempt(try await self.step(.dropped(drop)))
                }
            }
        }
    }

    /// Schedules a check of a disk, if the changes concern it.
    ///
    /// - Parameters:
    ///   - changes: `nil` if anything may have changed.
    ///   - listed: The changed shards that the state lists on the disk.
    func note(_ changes: ChangeSet?, listed: Set<CID>, in state: PinsetState) {
        let isConcerned = workflow.withLock { workflow in
            let part = changes.flatMap { workflow.part(of: $0, listed: listed, in: state) }
            guard changes == nil || part != nil else { return false }
            workflow.note(part)
            return true
        }
        let ended = changes?.endedUploads ?? []
        if isConcerned || !ended.isEmpty && !ended.isDisjoint(with: storage.received.uploads) {
            wake()
        }
    }

    /// Whether `makeReadable` may have work.
    var hasUnreadableFiles: Bool {
        let applied = driver.position.applied
        return publishedIndex.withLock { $0 < applied } && !storage.store.unreadableCopies.isEmpty
    }

    /// Makes the blocks of all committed roots findable. Readers call it after a miss.
    func makeReadable() async throws {
        let applied = driver.position.applied
        guard publishedIndex.withLock({ $0 < applied }) else { return }
        let unreadable = storage.store.unreadableCopies
        let copies = try await driver.read { [peer] state in
            unreadable.filter { ReconcileWorkflow.isPublishable($0, on: peer, in: state) }
        }
        try await publish(copies)
        publishedIndex.withLock { $0 = max($0, applied) }
    }

    /// Ends a claim. The file is deleted unless the state lists it or its shard may need it.
    func release(_ copy: ShardCopyID) async throws {
        guard let lastClaim = storage.store.release(copy) else { return }
        let others = copy.generation > 0 ? storage.store.unclaimedCopies(besides: copy) : [:]
        defer { if workflow.withLock({ $0.backlog > 0 }) { wake() } }
        try await handle(.released(copy, lastClaim: lastClaim, others: others))
    }

    /// Deletes the files of a data directory that is no longer a holder, unless a shard may need them.
    func releaseAll() async throws {
        let files = storage.store.copies
        let known = try await driver.read { state in files.filter { state.shard($0.shard) != nil } }
        try await attempt(known.map(Action.reassess))
    }

    func noteRenewal(of copy: ShardCopyID, as renewed: ShardCopyID) async throws {
        try await handle(.renamed(copy, to: renewed))
    }

    // MARK: Events

    /// - Parameter event: Evaluated while the state is held, so that it is at least as recent.
    private func step(
        _ event: @autoclosure @escaping @Sendable () -> ReconcileWorkflow.Event
    ) async throws -> [Action] {
        try await driver.read { state in
            self.storage.store.journal.enable()
            let current = event()
            return self.workflow.withLock { workflow in
                workflow.holdsFiles = self.recovery.isPending
                let actions = workflow.step(current, in: state)
                self.monitor.setBacklog(workflow.backlog)
                return actions
            }
        }
    }

    private func handle(_ event: ReconcileWorkflow.Event) async throws {
        try await performAll(try await step(event))
    }

    private func notify(_ event: ReconcileWorkflow.Event) async throws {
        try await handle(event)
        wake()
    }

    private var activity: ReconcileWorkflow.Activity {
        let received = storage.received
        return ReconcileWorkflow.Activity(
            liveUploads: live.all,
            receivedUploads: received.uploads.filter { !received.isArriving($0) },
            rootsBeingRead: storage.store.rootsBeingRead)
    }

    private func check() async throws {
        if try await attempt(try await step(.check(self.activity))) { return }
        try await Task.sleep(for: Self.retryDelay)
        try await notify(.retry)
    }

    // MARK: Actions

    /// Tolerates disk errors, but not a failure of the log.
    @discardableResult
    private func attempt(_ actions: [Action]) async throws -> Bool {
        if !actions.isEmpty { monitor.setProgress("updating local files") }
        defer { monitor.setProgress(nil) }
        do {
            try await performAll(actions)
            monitor.recordSuccess(count: 0)
            return true
        } catch {
            if error.stopsWorker || error is DiskOffline { throw error }
            if error is IOError { watch.requestProbe() }
            monitor.recordFailure(error)
            log.error("cannot reconcile local storage; retrying", metadata: ["error": "\(error)"])
            return false
        }
    }

    private func performAll(_ actions: [Action]) async throws {
        if actions.contains(where: { $0.permit != nil }) { try await driver.persist() }
        try await actions.forEachDespiteFailures { action in
            do {
                try await perform(action)
            } catch {
                try await handle(.postponed(action))
                throw error
            }
        }
    }

    private func perform(_ action: Action) async throws {
        let (store, workers) = (storage.store, storage.workers)
        action.log(to: log)
        switch action {
        case .propose(let command): try await driver.appendPersistently(command, logger: log)
        case .suspect(let copy): store.noteSuspicion(of: copy)
        case .reportKept: break
        case .rename(let copy, let generation):
            try await workers.run {
                _ = store.release(try store.renew(copy, generation: generation))
            }
        case .remove, .removeUnknown:
            if let permit = action.permit { try await workers.run { _ = try store.remove(permit) } }
        case .setAside(let copies): try await unknownFiles.setAside(copies)
        case .reassess(let copy):
            let lastClaim = store.lastClaim(on: copy)
            if store.isClaimed(copy) { return }
            try await notify(.released(copy, lastClaim: lastClaim, others: [:]))
        case .releaseUpload(let upload):

            let copies = try await storage.received.forget(upload)
            try await copies.forEachDespiteFailures { try await release($0) }
        case .publish(let copies): try await publish(copies.filter { store.isUnreadable($0) })
        case .publishAll: try await makeReadable()
        case .removeRecords(let uploads): try await recorder.remove(uploads)
        case .removeUnusedRecords: try await recorder.removeUnused()
        case .drop(let drop, _):
            if let permit = action.permit, try await !begin(drop, with: permit) {
                try await handle(.postponed(action))
            }
        case .confirm(let drop): try await confirm(drop)
        }
    }

    private func publish(_ copies: [ShardCopyID]) async throws {
        if copies.isEmpty { return }
        let store = storage.store
        // A reader that gives up on a hung disk does not wait for the job.
        let damage = try await storage.workers.runUnlessCancelled { try store.makeReadable(copies) }
        for error in damage { log.error("\(error)") }
    }

    /// - Returns: `false` if the drop has to wait.
    private func begin(_ drop: DroppedShard, with permit: DeletionPermit) async throws -> Bool {
        if try await recorder.holds(drop) { return false }
        try await facts.recordEnds(on: storage)
        return try await storage.workers.run {
            try self.storage.store.remove(permit) {
                self.unconfirmedDrops.withLock { _ = $0.insert(drop) }
                self.completedDrops.continuation.yield(drop)
            }
        }
    }

    private func confirm(_ drop: DroppedShard) async throws {
        if unconfirmedDrops.withLock({ $0.contains(drop) }) {
            let others = try await drops(toConfirmWith: drop)
            try await storage.workers.run { [store = storage.store] in try store.flushRemovals() }
            try await driver.appendPersistently(
                others.isEmpty
                    ? .confirmDropped(peer, shard: drop.shard, generation: drop.generation)
                    : .catalog(.confirmDrops(peer, [drop] + others)), logger: log)
            unconfirmedDrops.withLock { $0.subtract([drop] + others) }
        }
        monitor.recordSuccess()
        try await handle(.confirmed(drop))
    }

    /// A merge drops many shards, and a command for each would cost more than writing them did.
    private func drops(toConfirmWith drop: DroppedShard) async throws -> [DroppedShard] {
        let own = try await driver.read(.committed) { [peer] in $0.peer(peer) }
        try await Task.sleep(for: Self.confirmationDelay)
        if let own, own.freeByteCount > own.capacityByteCount / 4,
            let last = lastConfirmation.withLock({ $0 })
        {
            try await Task.sleep(until: last + confirmationInterval)
        }
        lastConfirmation.withLock { $0 = .now }
        return unconfirmedDrops.withLock {
            Array($0.lazy.filter { $0 != drop }.prefix(PinsetState.sliceLimit))
        }
    }
}
