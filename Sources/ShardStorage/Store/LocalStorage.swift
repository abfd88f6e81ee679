import PosixIO
import Spill

/// The contents of a data directory or a disk, and the thread pools that work on them.
package struct LocalStorage: Sendable {
    package let store: ShardStore
    package let roots: RootRecords
    package let received: ReceivedShards
    package let journals: UploadJournals
    package let scratch: any ScratchSpace
    /// Runs blocking disk I/O. A job never waits for another job.
    package let workers: WorkerPool
    /// Runs hashing and other CPU-bound jobs, one thread per core.
    package let hashers: WorkerPool
    /// The daemon's disks that are online.
    package let disks: DiskTable

    package init(
        store: ShardStore, roots: RootRecords, received: ReceivedShards, journals: UploadJournals,
        scratch: any ScratchSpace, workers: WorkerPool, hashers: WorkerPool,
        disks: DiskTable = DiskTable()
    ) {
        self.store = store
        self.roots = roots
        self.received = received
        self.journals = journals
        self.scratch = scratch
        self.workers = workers
        self.hashers = hashers
        self.disks = disks
    }
}
