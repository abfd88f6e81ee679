import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import Synchronization

/// Proposes a daemon's disk settings, the faults of its disks and the removal of replaced ones. One
/// task at a time calls it, so the reports about a disk reach the log in order.
final class DiskReporter: Sendable {
    private let environment: DiskEnvironment
    /// Whether the state has had the settings. Afterwards, only an operator changes `storesShards`.
    private let isConfigured = Atomic(false)
    private let wasHolder = Atomic(false)
    private let hasDisabledShards = Atomic(false)
    /// The disks of this daemon in the state, at the last report. Probes read it.
    private let attached = Mutex<[PeerID: String]>([:])

    init(_ environment: DiskEnvironment) { self.environment = environment }

    private var daemon: TransferEnvironment { environment.daemon }

    /// Proposes nothing for a daemon with the default settings.
    func configure() async throws {
        let own = try await daemon.driver.read { [id = daemon.id] in $0.member(id) }
        guard let own else { return }
        let settings = environment.settings
        var storesShards = settings.storesShards
        if !storesShards {
            // Without capacity it gets no new files, but it stays a holder until it is drained.
            storesShards = own.copyCount > 0 || own.reservedByteCount > 0
        } else if isConfigured.load(ordering: .relaxed), !own.storesShards {
            storesShards = false
            await recordRemovalOfDataDirectory()
        }
        if wasHolder.exchange(own.storesShards, ordering: .relaxed), !own.storesShards {
            try await daemon.reconciler.releaseAll()
        }
        let domain = settings.failureDomain()
        if own.storesShards != storesShards || own.failureDomain != domain {
            try await propose(
                .configure(own.peer, storesShards: storesShards, failureDomain: domain))
        }
        isConfigured.store(true, ordering: .relaxed)
    }

    /// Updates the faults in the state, and closes the disks that it no longer gives to this daemon.
    func report(_ supervisors: [DiskSupervisor]) async throws {
        // Taken first: a disk that is online has been attached before the state is read.
        let reports = supervisors.map(\.report)
        let records = try await daemon.driver.read { [id = daemon.id] in $0.holders(of: id) }
        let disks = records.compactMap { record in
            record.disk.map { (id: record.peer, attachment: $0) }
        }
        attached.withLock {
            $0 = Dictionary(uniqueKeysWithValues: disks.map { ($0.id, $0.attachment.path) })
        }
        for (supervisor, report) in zip(supervisors, reports)
        where report.status == .online && !disks.contains(where: { $0.id == report.disk }) {
            supervisor.interrupt(
                DiskFailure(.foreign, detail: "it was removed, or attached to another server"))
        }
        let paths = Set(disks.map(\.attachment.path))
        for (id, attachment) in disks {
            let fault = DiskRules.fault(of: id, attachment, given: reports, attachedPaths: paths)
            // The details of a recurring error vary, and each report is a command.
            let isSame =
                fault?.kind == .errors
                ? attachment.fault?.kind == .errors : fault == attachment.fault
            if !isSame { try await propose(.setFault(id, by: daemon.id, fault)) }
            if isSame, fault == .replaced { try await retireIfRebuilt(id) }
        }
    }

    /// Why the paths that the state says nothing about are not in use.
    func rejections(among reports: [DiskRules.Report]) -> [String: String] {
        let attached = attached.withLock { $0 }
        return reports.reduce(into: [:]) { rejections, report in
            guard case .failed(let failure) = report.status else { return }
            let isKnown =
                report.disk.map { attached[$0] != nil } ?? attached.values.contains(report.path)
            if !isKnown { rejections[report.path] = failure.detail }
        }
    }

    /// Nothing is remembered between calls, so a restart or the disk's return needs no handling.
    private func retireIfRebuilt(_ id: PeerID) async throws {
        // During a recovery, the disk may have data that the state lacks.
        guard !daemon.reconciler.recovery.isPending else { return }
        let rebuilt = try await daemon.driver.read { $0.isRebuilt(id) ? $0.peer(id) : nil }
        guard let rebuilt else { return }
        do {
            if rebuilt.reservedByteCount > 0 {
                try await daemon.driver.releaseIdleReservations(on: [id])
            }
            // An upload in progress moves its reservation or ends.
            guard try await daemon.driver.read({ $0.peer(id)?.reservedByteCount == 0 }) else {
                return
            }
            try await daemon.driver.perform(.disk(.remove(id, acceptingLoss: false)))
        } catch  where !error.stopsWorker && !Task.isCancelled {
            return daemon.log.warning(
                "cannot remove a replaced disk; retrying",
                metadata: ["id": "\(id)", "error": "\(error)"])
        }
        daemon.log.notice(
            "removed a replaced disk", metadata: ["id": "\(id)", "disk": "\(rebuilt.name)"])
        try await daemon.reconciler.recorder.replaceOfflineMirrors()
    }

    private func propose(_ command: DiskCommand) async throws {
        let outcome = try await daemon.driver.appendPersistently(.disk(command), logger: daemon.log)
        guard let refusal = outcome.refusal else { return }
        // The state has changed meanwhile, and the next pass sees that.
        daemon.log.info(
            "a report about the disks was refused",
            metadata: ["error": "\(CommandRefused(refusal: refusal))"])
    }

    /// Otherwise the next start would make the data directory a holder again.
    private func recordRemovalOfDataDirectory() async {
        guard !hasDisabledShards.load(ordering: .relaxed) else { return }
        do {
            try await daemon.storage.workers.run(environment.settings.disableShards)
            hasDisabledShards.store(true, ordering: .relaxed)
        } catch {
            daemon.log.warning(
                "cannot record that the data directory stores no shards; retrying",
                metadata: ["error": "\(error)"])
        }
    }
}
