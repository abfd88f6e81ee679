import AsyncSupport
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardStorage
import Synchronization

/// An open disk, with the parts that every holder has. It is never used again after a failure.
struct LocalDisk: Sendable {
    /// The probe runs beside `attach`, and both write the label through the same temporary files.
    private final class LabelWrites: Sendable {
        let lock = Mutex(())
    }

    /// Failed probes in a row that take a disk offline.
    private static let probeAttemptCount = 3

    let path: String
    let label: DiskLabel
    let transfers: TransferEnvironment
    private let environment: DiskEnvironment
    private let probeRequests = WakeSignal()
    private let labelWrites = LabelWrites()

    var id: PeerID { label.id }
    var storage: LocalStorage { transfers.storage }
    var reconciler: Reconciler { transfers.reconciler }

    /// Blocks, and belongs on `workers`. The caller holds the disk's lock.
    ///
    /// - Parameter whenGone: Called by whichever job notices that the disk is no longer there.
    init(
        path: String, label: DiskLabel, workers: WorkerPool, in environment: DiskEnvironment,
        log: Logger, whenGone: @escaping @Sendable (DiskOffline) -> Void
    ) throws {
        self.path = path
        self.label = label
        self.environment = environment
        if let failure = Self.probe(path, isOpen: false) { throw DiskOffline(path, failure) }
        PrivateAccess.restrictStorage(at: path, log: log)
        let (daemon, shared) = (environment.daemon, environment.daemon.storage)
        let store = try ShardStore(
            disk: path, catalogueDirectory: environment.catalogueDirectory(of: label),
            diskCount: max(1, environment.diskCount.load(ordering: .relaxed)),
            pool: environment.settings.segments, workers: workers, scratch: shared.scratch)
        // Spools are in the data directory, so nothing that is staged here can be resumed.
        try store.staging.sweep(keeping: [])
        let storage = LocalStorage(
            store: store, roots: shared.roots,
            received: try ReceivedShards(dataDirectory: path, store: store, workers: workers),
            journals: shared.journals, scratch: shared.scratch, workers: workers,
            hashers: shared.hashers, disks: shared.disks)
        let watch = DiskWatch(
            workers: workers,
            check: {
                guard let failure = try Self.findAbsence(of: label, at: path) else { return }
                whenGone(DiskOffline(path, failure))
                throw DiskOffline(path, failure)
            }, requestProbe: { [probeRequests] in probeRequests.signal() })
        transfers = TransferEnvironment(
            id: label.id, storageID: label.storageID, storage: storage,
            gauge: environment.gauge.forDisk(at: path), watch: watch, beside: daemon.reconciler,
            identity: daemon.identity, driver: daemon.driver, router: daemon.router,
            timers: environment.timers, log: log)
    }

    /// Records the disk in the state, unless it is there already.
    func attach() async throws {
        let driver = transfers.driver
        var join = DiskJoin(
            disk: id, owner: label.owner, storageID: label.storageID, path: path,
            epoch: Int(clamping: label.epoch), capacityByteCount: 0, fault: DiskRules.starting)
        if let former = label.replaces,
            try await driver.read({ $0.member(former)?.status != .up })
        {
            // If another disk was faster, or the former peer has shards of its own, only this disk moves.
            try await driver.appendPersistently(
                .disk(.replace(former, with: label.owner)), logger: transfers.log)
        }
        var known = try await driver.read { [id] in $0.peer(id) }
        known?.disk?.fault = DiskRules.starting
        if known?.disk != join.attachment || known?.storageID != label.storageID {
            join.capacityByteCount = try await transfers.capacity.measuredCapacity()
            let outcome = try await driver.appendPersistently(
                .disk(.attach(join)), logger: transfers.log)
            if let refusal = outcome.refusal {
                throw DiskOffline(path, .foreign, "\(CommandRefused(refusal: refusal))")
            }
        }
        guard !label.isAttached else { return }
        try await storage.workers.run { [self] in
            try transfers.watch.check()
            try DiskTakeover.unmark(path)
            var attached = label
            (attached.isAttached, attached.replaces) = (true, nil)
            do {
                try labelWrites.lock.withLock { _ in try attached.save(to: path) }
            } catch let error as IOError where error.isNoSpace {
                // A full disk must still serve its files. The next opening tries again.
                transfers.log.warning("cannot update the label", metadata: ["error": "\(error)"])
            }
        }
    }

    /// Compares the files with the state, and reports those that are missing.
    func sweep(isStateNew: Bool) async throws {
        try await environment.settings.takeIn(
            OpenedHolder(
                transfers, revokedTokens: environment.revokedTokens, clock: environment.clock))
        try await reconciler.abortOrphans()
        try await reconciler.sweep(isStateOfOthers: environment.isClustered, isStateNew: isStateNew)
    }

    /// Tests the disk periodically and on request, until it fails.
    func probePeriodically() async throws {
        let timers = environment.timers
        while true {
            // Limits the rate of requested probes.
            try await Task.sleep(for: timers.diskProbe / 15)
            try await probeRequests.wait(atMost: timers.diskProbe * 14 / 15)
            let failure = try await storage.workers.run { [self] in
                try transfers.watch.check()
                let failure = Self.probe(path, isOpen: true)
                if failure == nil { try repairLabel() }
                return failure
            }
            if let failure { throw DiskOffline(path, failure) }
        }
    }

    private func repairLabel() throws {
        do {
            try labelWrites.lock.withLock { _ in try DiskLabel.repair(in: path) }
        } catch let error as IOError {
            // The probe judges the disk, and a full one is reported as such.
            guard !error.isNoSpace else { return }
            transfers.log.warning("cannot update the label", metadata: ["error": "\(error)"])
        }
    }

    private static func probe(_ path: String, isOpen: Bool) -> DiskFailure? {
        var failure: DiskFailure?
        for _ in 0..<probeAttemptCount {
            switch DiskProbe.run(on: path, isOpen: isOpen) {
            case .healthy, .full: return nil
            case .missing(let file): return DiskFailure(.missing, detail: "\(file) has vanished")
            case .readOnly(let error), .failed(let error):
                if error.isOfProcess { return nil }
                failure = DiskRules.failure(after: error)
            }
        }
        return failure
    }

    private static func findAbsence(of label: DiskLabel, at path: String) throws -> DiskFailure? {
        var found: DiskLabel?
        do {
            found = try DiskLabel.load(from: path)
        } catch let error as CorruptDiskLabel {
            return DiskFailure(.errors, detail: "\(error)")
        } catch is IOError {
            // The probe tells a failing disk from a single error.
            return nil
        }
        found?.isAttached = label.isAttached
        found?.replaces = label.replaces
        guard found != label else { return nil }
        return found == nil
            ? DiskRules.unlabelled : DiskFailure(.foreign, detail: "its label has changed")
    }
}
