import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardStorage

/// The parts that delivery and intake use. Create one per holder: copies share the registry of
/// incoming transfers and the budget of outgoing streams.
package struct TransferEnvironment: Sendable {
    /// The holder: a disk, or the daemon for its data directory.
    let id: PeerID
    /// The daemon, which signs for all its holders.
    let identity: PeerIdentity
    let storageID: StorageID
    let driver: any ReplicatedState
    let storage: LocalStorage
    package let router: TransferRouter
    let claims: ReplicaClaims
    let capacity: CapacityLedger
    let reconciler: Reconciler
    let timers: Timers
    let log: Logger
    let attempts = TransferAttempts()
    let continuedStreams = ContinuedStreams()
    let streamLimits = StreamLimits(memory: .current)
    /// Bytes for the batches of rows that uploads encode concurrently, beyond one each.
    let encodingBudget = Quota(MemoryBudget.current.scaled(10 << 20))

    /// Creates the holder's reconciler, claims and capacity ledger.
    ///
    /// - Parameter daemon: For a disk, the reconciler of the data directory.
    init(
        id: PeerID, storageID: StorageID, storage: LocalStorage, gauge: CapacityGauge,
        watch: DiskWatch, beside daemon: Reconciler? = nil, identity: PeerIdentity,
        driver: any ReplicatedState, router: TransferRouter, timers: Timers, log: Logger
    ) {
        self.id = id
        self.identity = identity
        self.storageID = storageID
        self.driver = driver
        self.storage = storage
        self.router = router
        self.timers = timers
        self.log = log
        reconciler = Reconciler(
            peer: id, driver: driver, storage: storage, watch: watch, beside: daemon,
            timers: timers, log: log)
        claims = ReplicaClaims(
            id: id, driver: driver, store: storage.store, received: storage.received,
            live: reconciler.live, workers: storage.workers, reconciler: reconciler, log: log)
        capacity = CapacityLedger(
            id: id, driver: driver, store: storage.store, workers: storage.workers,
            reconciler: reconciler, capacity: gauge, timers: timers, log: log)
    }

    var watch: DiskWatch { reconciler.watch }

    /// The workers that every holder runs.
    var workers: [any BackgroundWorker] {
        [
            reconciler, reconciler.fileCheck,
            ClosureWorker(name: "capacity", capacity.reportCapacity),
        ]
    }

    func receipt(for copy: ShardCopyID, of staged: StagedShard) -> Receipt {
        Receipt(
            peer: id, storageID: storageID, generation: copy.generation,
            fileByteCount: staged.fileByteCount)
    }
}
