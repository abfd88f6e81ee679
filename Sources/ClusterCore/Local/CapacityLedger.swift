import AsyncSupport
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// What this peer can lend, by its disk and by what the state says of it.
package final class CapacityLedger: Sendable {
    private let id: PeerID
    private let driver: any ReplicatedState
    private let store: ShardStore
    private let workers: WorkerPool
    private let reconciler: Reconciler
    private let capacity: CapacityGauge
    private let timers: Timers
    private let log: Logger
    let spool = Spool()
    /// Lengths of this peer's own shards that have their final name and may not be sealed yet.
    private let installed = Mutex<[Spool.Name: Int]>([:])
    /// Who tells the state what can be lent, or takes some of it for the spool.
    private let capacityTurns = AsyncLock()
    /// Probes read it, and must not wait for the disk.
    private let lastLimits = Mutex<Limits?>(nil)

    /// What limits uploads besides the capacity.
    struct Limits {
        /// Includes what the spools of uploads in progress take.
        let spoolByteCount: Int
        let freeInodeCount: Int?
    }

    package init(
        id: PeerID, driver: any ReplicatedState, store: ShardStore, workers: WorkerPool,
        reconciler: Reconciler, capacity: CapacityGauge, timers: Timers, log: Logger
    ) {
        self.id = id
        self.driver = driver
        self.store = store
        self.workers = workers
        self.reconciler = reconciler
        self.capacity = capacity
        self.timers = timers
        self.log = log
    }

    /// Takes disk space for a shard that waits here until other peers have it. The space is held
    /// for as long as the shard's reservation, also while its upload is idle.
    ///
    /// - Returns: The length that the file may reach.
    /// - Throws: `SpoolFull`.
    func reserveSpool(_ name: Spool.Name, for request: Spool.Request) async throws -> Int {
        while true {
            do {
                return try await grantSpool(name, for: request)
            } catch is SpoolFull where !request.isOptional && !spool.refuses(name, at: .now) {
                try await Task.sleep(for: Spool.releaseTime / 20)
            }
        }
    }

    private func grantSpool(_ name: Spool.Name, for request: Spool.Request) async throws -> Int {
        try await capacityTurns.withLock {
            let (granted, lowersCapacity) = try await self.take(request, for: name)
            if lowersCapacity {
                // The state may promise that space to others until it hears that there is less.
                try await self.driver.perform(
                    .setCapacity(self.id, byteCount: try await self.measuredCapacity()))
            }
            return granted
        }
    }

    /// As of the latest measurement of the capacity.
    var limits: Limits? { lastLimits.withLock { $0 } }

    /// Releases the spool space that a completed file does not need.
    func closeSpool(_ name: Spool.Name, byteCount: Int) { spool.lower(name, to: byteCount) }

    /// Accounts for the unsealed files of the uploads that an earlier process left to be resumed.
    func restore(from storage: LocalStorage) async throws {
        let staged = try await workers.run { [capacity] in try capacity.stagedFiles() }
        let reservations = try await driver.read { [uploads = storage.journals.uploads] state in
            uploads.flatMap(state.reservations)
        }
        for reservation in reservations {
            let (upload, number) = (reservation.decision.upload, reservation.decision.shardNumber)
            let name = Spool.Name(upload: upload, number: number)
            if reservation.fragmentNumbers.isEmpty, reservation.peers.contains(id) {
                guard let copy = storage.received.copy(of: upload, number: number) else { continue }
                try await restoreInstalled(copy, as: name)
            } else if let stagedByteCount = staged[name] {
                let dataCount = reservation.decision.policy.erasure?.dataCount ?? 1
                let wanted = reservation.byteCount * dataCount
                let request = Spool.Request(
                    neededByteCount: min(stagedByteCount, wanted), wantedByteCount: wanted,
                    isOptional: false)
                do {
                    _ = try await take(request, for: name)
                } catch is SpoolFull {
                    // The upload requests the space again when it resumes.
                }
            }
        }
    }

    private func restoreInstalled(_ copy: ShardCopyID, as name: Spool.Name) async throws {
        // A file that the state lists for another upload counts as used.
        let isListed = try await driver.read { [id] in
            $0.shard(copy.shard)?.copy(on: id)?.generation == copy.generation
        }
        guard !isListed, let path = store.path(of: copy) else { return }
        let byteCount = try await workers.run { try FileSystem.loadStatus(path)?.byteCount }
        installed.withLock { $0[name] = byteCount }
    }

    private func take(_ request: Spool.Request, for name: Spool.Name) async throws -> (
        byteCount: Int, lowersCapacity: Bool
    ) {
        let (room, written) = try await measuredRoom()
        let free = try await workers.run { [capacity] in try capacity.loadSpace() }
            .spoolByteCount(beside: room)
        let granted = try spool.raise(name, for: request, beside: written, within: free)
        let left = free - spool.waitingByteCount(beside: written)
        return (granted, max(0, left) < room.unreservedByteCount)
    }

    /// Gives a staged shard of this peer's own upload its final name. It takes no more of what is reserved for it then;
    /// one that other peers send may come a second time, and needs all of it again.
    func install(
        _ staged: StagedShard, as copy: ShardCopyID, of upload: UploadID, number: Int
    ) async throws {
        let name = Spool.Name(upload: upload, number: number)
        // Before it is in staging no longer.
        installed.withLock { $0[name] = staged.fileByteCount }
        var isNew = false
        defer { if !isNew { installed.withLock { $0[name] = nil } } }
        isNew = try await workers.run { [store] in
            try store.install(staged, generation: copy.generation)
        }
    }

    func measuredCapacity() async throws -> Int { try await measure().byteCount }

    private func measure() async throws -> CapacityMeasurement {
        let (room, written) = try await measuredRoom()
        return try await workers.run { [self] in
            let space = try capacity.loadSpace()
            let ownByteCount = try spool.waitingByteCount(beside: written) + missingLogByteCount()
            // Otherwise that was the file system below the mount point.
            try reconciler.watch.check()
            if reconciler.isDisk {
                store.journal.limitGrowth(
                    forCapacity: capacity.physicalByteCount(in: space, beside: room, taking: 0))
            }
            let spooled = spool.names.reduce(0) { $0 + written[$1, default: 0] }
            let limits = Limits(
                spoolByteCount: max(0, space.spoolByteCount(beside: room) + spooled),
                freeInodeCount: space.freeInodeCount)
            lastLimits.withLock { $0 = limits }
            return CapacityMeasurement(
                gauge: capacity, space: space, room: room, ownByteCount: ownByteCount)
        }
    }

    /// What the state says of this peer's disk, and how much of its promises is written already.
    ///
    /// - Returns: Also the disk space of all files that are not sealed.
    func measuredRoom() async throws -> (CapacityGauge.Room, [Spool.Name: Int]) {
        let written = try await workers.run { [capacity] in try capacity.stagedFiles() }
            .merging(installed.withLock(\.self), uniquingKeysWith: max)
        let returning = reconciler.keptCopies.map(\.shard)
        let removed = reconciler.removedFiles
        let spooled = spool.names
        let (room, unsealed, ended) = try await driver.read { [id, reconciler] state in
            // Others are on their way to other peers.
            let own = written.filter { file, _ in
                state.reservation(file.upload, number: file.number)?.peers.contains(id) == true
            }
            // In the data directory, the staged file of a coded shard is spool; the reservation
            // covers only a fragment.
            let replicas = own.filter { file, _ in
                reconciler.isDisk
                    || state.reservation(file.upload, number: file.number)?.fragmentNumbers.isEmpty
                        == true
            }
            let record = state.peer(id)
            let removedByteCount = removed.reduce(0) { sum, drop in
                sum + state.droppedByteCount(of: drop.shard, on: id, through: drop.generation)
            }
            let room = CapacityGauge.Room(
                capacityByteCount: record?.capacityByteCount ?? 0,
                usedByteCount: (record?.usedByteCount ?? 0) - removedByteCount,
                reservedByteCount: record?.reservedByteCount ?? 0,
                writtenByteCount: replicas.values.reduce(0, +),
                returningByteCount: returning.compactMap {
                    state.shard($0)?.description.fileByteCount
                }.max() ?? 0)
            let ended = spooled.filter { state.reservation($0.upload, number: $0.number) == nil }
            return (room, Set(own.keys), ended)
        }
        spool.remove(ended)
        installed.withLock {
            $0 = $0.filter { unsealed.contains($0.key) || written[$0.key] == nil }
        }
        return (room, written)
    }

    /// Bytes of SQLite's write-ahead log that have disk space from the start. SQLite begins to write
    /// the log anew at a quarter of it.
    private static let logByteCount = 16 << 20

    /// What of it has no disk space yet.
    func missingLogByteCount() throws(IOError) -> Int {
        if reconciler.isDisk { return 0 }
        let taken = try FileSystem.loadStatus(driver.statePath + "-wal")?.allocatedByteCount ?? 0
        return max(0, Self.logByteCount - taken)
    }

    /// Takes the log's disk space ahead of time: on a full disk, the end of an upload must still be
    /// recorded. Zeros at the log's end mean nothing to SQLite, and it has no locks on this file.
    func takeSpaceForLog() async {
        do {
            try await workers.run { [path = driver.statePath + "-wal"] in
                try FileDescriptor(path, for: .update).preallocate(0..<Self.logByteCount)
            }
        } catch {
            log.warning(
                "cannot preallocate the write-ahead log; free some disk space",
                metadata: ["error": "\(error)"])
        }
    }

    /// Tells the operator that nothing more fits here, where a disk may seem to have space.
    func warnIfFull() async throws {
        let record = try await driver.read { [id] in $0.peer(id) }
        guard let record, record.storesShards, record.freeByteCount == 0 else { return }
        log.warning(
            "no shard fits on this server: its free space is reserved for uploads or by storage.headroom",
            metadata: [
                "capacity": "\(record.capacityByteCount)", "used": "\(record.usedByteCount)",
                "reserved": "\(record.reservedByteCount)",
            ])
    }

    /// Tells the state when the space this peer can lend has changed noticeably.
    func reportCapacity(to monitor: WorkerMonitor) async throws {
        while true {
            do {
                try await capacityTurns.withLock { try await self.reportCapacityOnce() }
                monitor.recordSuccess()
            } catch let error as IOError {
                reconciler.watch.requestProbe()
                monitor.recordFailure(error)
                log.warning("cannot report disk capacity", metadata: ["error": "\(error)"])
            } catch let error as LogError where error.isPassing {
                // Uploads must not wait for this one's turn to end. The log's own messages say why.
                monitor.recordFailure(error)
            } catch is CommandRefused {
                // It was too late, or this peer is none any more, which is noticed elsewhere.
            }
            try await Task.sleep(for: timers.capacity)
        }
    }

    func reportCapacityOnce() async throws {
        let measurement = try await measure()
        // Read after the file system, so that these records cover every file that it had.
        let holders = try await driver.read { [id] in $0.holders(of: $0.owner(of: id)) }
        guard let record = holders.first(where: { $0.peer == id }) else { return }
        let byteCount = measurement.byteCountToReport(for: record, among: holders)
        guard CapacityGauge.isNoticeable(from: record.capacityByteCount, to: byteCount) else {
            return
        }
        try await driver.perform(.setCapacity(id, byteCount: byteCount))
        if record.freeByteCount != 0 { try await warnIfFull() }
    }
}
