import AsyncSupport
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// Creates the components of a peer, and starts and stops them in order.
package final class LocalPeer: Sendable {
    package let identity: PeerIdentity
    package let settings: PeerSettings
    package let driver: any ReplicatedState
    package let history: any StateHistory
    package let storage: LocalStorage
    /// `nil` for a standalone daemon.
    package let client: (any PeerNetwork)?
    package let reconciler: Reconciler
    package let claims: ReplicaClaims
    package let capacity: CapacityLedger
    package let liveness: LivenessMonitor
    package let clock: ClusterClock
    package let revokedTokens: RevokedTokens
    package let versions: VersionGate
    package let receipts: ReceiptIssuer
    package let transfers: TransferEnvironment
    package let workers = WorkerRegistry()
    package let log: Logger
    let disks: DiskSet
    let currentPhase = Mutex(PeerPhase.starting)

    package var id: PeerID { identity.peer }

    /// Whether the peer accepts uploads and shards.
    package var isReady: Bool { phase == .ready }

    package init(
        identity: PeerIdentity, settings: PeerSettings, driver: any ReplicatedState,
        history: any StateHistory, storage: LocalStorage, client: (any PeerNetwork)?,
        gauge: CapacityGauge, log: Logger
    ) {
        self.identity = identity
        self.settings = settings
        self.driver = driver
        self.history = history
        self.storage = storage
        self.client = client
        self.log = log
        let directory = storage.store.dataDirectory
        let ownGauge = settings.disks.storesShards ? gauge : gauge.spoolingOnly
        transfers = TransferEnvironment(
            id: identity.peer, storageID: settings.storageID, storage: storage, gauge: ownGauge,
            watch: DiskWatch(
                dataDirectory: directory, storageID: settings.storageID, workers: storage.workers),
            identity: identity, driver: driver,
            router: TransferRouter(peer: identity.peer, network: client, timers: settings.timers),
            timers: settings.timers, log: log)
        (reconciler, claims, capacity) = (
            transfers.reconciler, transfers.claims, transfers.capacity
        )
        revokedTokens = RevokedTokens(
            directory: directory, driver: driver, facts: reconciler.facts, workers: storage.workers,
            log: log)
        let localClock = LocalClock(
            directory: directory, driver: driver, workers: storage.workers, log: log)
        reconciler.facts.add(ClockFacts(clock: localClock, driver: driver))
        if let server = settings.disks.server { reconciler.facts.add(server.facts(at: driver)) }
        if let client { reconciler.recorder.delegate(to: client) }
        let disks = DiskSet(
            DiskEnvironment(
                daemon: transfers, revokedTokens: revokedTokens, clock: localClock,
                settings: settings.disks, gauge: gauge, registry: workers,
                timers: settings.timers, isClustered: client != nil))
        self.disks = disks
        liveness = LivenessMonitor(
            id: identity.peer, driver: driver, client: client, workers: storage.workers,
            reconciler: reconciler, diskStatus: { disks.status }, capacity: gauge,
            maxVersion: settings.maxVersion, timers: settings.timers, log: log)
        clock = ClusterClock(
            id: identity.peer, driver: driver, client: client, local: localClock,
            recovery: reconciler.recovery, log: log)
        versions = VersionGate(driver: driver, maxVersion: settings.maxVersion, log: log)
        receipts = ReceiptIssuer(
            identity: identity, driver: driver, client: client, store: storage.store,
            disks: storage.disks, log: log)
    }

    /// The problems of the data directory and the disks that the state does not show.
    package var diskStatus: DiskStatus { disks.status }

    /// It is part of `diskStatus`, so that other peers see it.
    package var uploadActivity: UploadActivity { disks.uploadActivity }

    /// Includes the progress of a scrubber in `diskStatus`.
    package func report(_ scrubber: any ScrubProgressSource) {
        disks.scrubs.withLock { $0 = scrubber }
    }

    /// Makes the blocks of all committed roots findable. Readers call it after a miss.
    package func makeReadable() async throws {
        try await reconciler.makeReadable()
        try await disks.makeReadable()
    }

    /// Deletes the files that a pending recovery has kept, and resumes automatic deletions.
    package func finishRecovery() async throws {
        try await reconciler.finishRecovery()
        try await disks.note(nil)
    }

    /// Applies the log, puts the disk in order, and then keeps state and disk in agreement until
    /// the task is cancelled.
    ///
    /// - Parameters:
    ///   - place: Where this peer is, for the others.
    ///   - work: Done beside the rest once the peer is ready, until it is cancelled.
    ///   - maintain: Runs for each disk while it is online.
    ///   - whenReadable: Called if the peer serves reads while it waits for quorum.
    ///   - whenReady: Called once the peer can take uploads and answer reads.
    ///   - beforeLeaving: What a peer that others have removed still does, while it applies the log.
    /// - Throws: `PeerRemoved` when others have removed this peer, and what the log ends with.
    package func run(
        at place: PeerPlace, besides work: @escaping @Sendable () async throws -> Void = {},
        maintain: @escaping DiskMaintenance = { _, _ in },
        whenReady: @escaping @Sendable () async throws -> Void,
        whenReadable: @escaping @Sendable () -> Void = {},
        beforeLeaving: @escaping @Sendable () async throws -> Void = {}
    ) async throws {
        let held = OneShot<Void, LogError>()
        transfers.router.insert(transfers)
        defer { transfers.router.remove(id) }
        do {
            try await reconciler.recovery.start()
            try await clock.local.start(isClustered: client != nil)
            let wasMember = try await hasBeenMember()
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await self.history.applyLog() }
                group.addTask { try await self.disks.run(maintain: maintain) }
                group.addTask {
                    try await self.transfers.watch.verify(every: self.settings.timers.diskScan)
                }
                group.addTask { try await self.liveness.stayAlive(at: place, held) }
                group.addTask {
                    do {
                        try await self.becomeReady(whenReadable: whenReadable) {
                            // Before anything is said or removed in this peer's name.
                            let reminder = Task { try await self.liveness.sayWhatIsAwaited() }
                            defer { reminder.cancel() }
                            try await held.value(
                                ifCancelled: .closed(cause: "the daemon is stopping"))
                            reminder.cancel()
                            try await self.start(at: place, wasMember: wasMember)
                        }
                        try await whenReady()
                        try await self.takePart(besides: work)
                    } catch {
                        // What is done for a member may have been refused first.
                        guard error is PeerRemoved || self.isReady,
                            (try? await self.liveness.isMember()) == false, !Task.isCancelled
                        else { throw error }
                        self.currentPhase.withLock { $0 = .removed }
                        try await beforeLeaving()
                        throw PeerRemoved(peer: self.id)
                    }
                }
                // Whichever ends first ends the peer; a failure of the log must not leave it half
                // alive. What could not be saved counts also when it was about to end.
                var end: Result<Void, any Error>?
                while let result = await group.nextResult() {
                    group.cancelAll()
                    if case .failure(let error) = result, error is StateStoreError { end = result }
                    end = end ?? result
                }
                await self.reconciler.checkpoints.finish()
                try end?.get()
            }
        } catch {
            // Whoever was cut off in the middle of something says so in its own way.
            if Task.isCancelled, !(error is StateStoreError) { throw CancellationError() }
            throw error
        }
    }

    /// What a member does, until it is none.
    private func takePart(besides work: @escaping @Sendable () async throws -> Void) async throws {
        try await withThrowingDiscardingTaskGroup { loops in
            loops.addTask { try await self.workers.run(self.makeWorkers()) }
            loops.addTask { try await work() }
            loops.addTask { try await self.disks.reportChanges() }
            loops.addTask { try await self.liveness.watchMembership() }
        }
    }

    private func makeWorkers() -> [any BackgroundWorker] {
        transfers.workers + [
            reconciler.recorder, reconciler.facts,
            ClosureWorker(name: "liveness", liveness.reportLostPeers),
            ClosureWorker(name: "log-trim") { [history, settings, log] monitor in
                while true {
                    try await monitor.attempt("cannot trim the cluster log", log: log) {
                        try await history.maintain()
                    }
                    try await Task.sleep(for: settings.timers.history)
                }
            },
        ]
    }

    // MARK: Start

    private var membership: MembershipMarker { MembershipMarker(in: storage.store.dataDirectory) }

    /// Call it before the log is applied. Releases up to 0.3.0 left only their state, and no marker.
    private func hasBeenMember() async throws -> Bool {
        guard client != nil else { return false }
        if try await liveness.isMember() { return true }
        return try await storage.workers.run { [membership] in try membership.exists }
    }

    private func start(at place: PeerPlace, wasMember: Bool) async throws {
        // What others did while this peer was away comes first: the disk is judged by it.
        try await driver.catchUp(logger: log)
        let check = StartupCheck(
            id: id, driver: driver, store: storage.store, roots: storage.roots,
            journals: storage.journals, workers: storage.workers, log: log, isAlone: client == nil,
            hasDisks: !settings.disks.paths.isEmpty)
        try await check.checkState()
        try await disks.checkState()
        if wasMember, try await driver.read({ [id] in $0.member(id) == nil && !$0.members.isEmpty })
        {
            throw PeerRemoved(peer: id)
        }
        try await reconciler.resumeRecovery(isStateOfOthers: client != nil)
        try await revokedTokens.start()
        try await capacity.restore(from: storage)
        try await join(at: place)
        try await versions.upgrade()
        try await settings.disks.takeIn(
            OpenedHolder(transfers, revokedTokens: revokedTokens, clock: clock.local))
        let resumable = try await check.openJournals()
        for upload in resumable { claims.uploadBegins(upload) }
        // Other uploads cannot go on in another process.
        try await reconciler.abortOrphans()
        try await storage.workers.run { [store = storage.store] in
            try store.staging.sweep(keeping: Set(resumable.map(\.description)))
        }
        await capacity.takeSpaceForLog()
        let isStateNew = try client != nil && !driver.isSettled()
        // Before the sweep of the data directory, after which this peer can be marked as up.
        try await disks.start(isStateNew: isStateNew)
        try await reconciler.sweep(isStateOfOthers: client != nil, isStateNew: isStateNew)
        try await liveness.sayUp()
    }

    private func join(at place: PeerPlace) async throws {
        let outcome = try await driver.appendPersistently(
            .joinPeer(
                PeerJoin(
                    peer: id, name: settings.name, addresses: place.addresses, zone: place.zone,
                    host: place.host, storageID: settings.storageID,
                    capacityByteCount: try await capacity.measuredCapacity(),
                    replacesStorage: settings.replacesStorage)), logger: log)
        if let refusal = outcome.refusal { throw CommandRefused(refusal: refusal) }
        if settings.disks.storesShards { try await capacity.warnIfFull() }
        guard client != nil else { return }
        do {
            try await storage.workers.run { [membership] in try membership.save() }
        } catch let error as IOError where error.isNoSpace {
            // A full disk must not prevent the start. The saved state lists this peer too.
            log.warning("cannot record the membership", metadata: ["error": "\(error)"])
        }
    }

}
