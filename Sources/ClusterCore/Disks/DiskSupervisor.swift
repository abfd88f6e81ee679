import AsyncSupport
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardStorage
import Synchronization

/// Keeps the disk at one path in service: opens it, takes it offline when it fails, and opens it
/// afresh when it returns. No failure of the disk ends `run`.
final class DiskSupervisor: Sendable {
    /// One attempt to use the disk, with threads of its own.
    private final class Session: Sendable {
        let workers: WorkerPool
        let interruption = OneShot<any Error, Never>()
        /// Held until the abandoned jobs have returned.
        let lock = Mutex<DirectoryLock?>(nil)

        init(path: String) throws { workers = try WorkerPool(disk: path) }

        /// Ends the session. The first cause counts.
        func interrupt(_ cause: any Error) { interruption.resolve(.success(cause)) }

        func interruptingOnError(_ body: () async throws -> Void) async {
            do { try await body() } catch { interrupt(error) }
        }
    }

    private struct State {
        var report: DiskRules.Report
        var takeover: DiskTakeover
        /// `nil` from the moment that it fails.
        var session: Session?
        var disk: LocalDisk?
        /// As it was when the disk in `report` was opened.
        var mark: LogMark?
        /// Of the records that only the disk has. It can be later than the mark.
        var newestRecord: LogIndex?
        var openedAt: ContinuousClock.Instant?
        var hasBeenSwept = false
        var isListed = true
    }

    let path: String
    private let environment: DiskEnvironment
    private let log: Logger
    private let whenChanged: @Sendable () -> Void
    private let wakeups = WakeSignal()
    /// The tables of the daemon change under this lock, so a failed session cannot enter them.
    private let state: Mutex<State>

    /// - Parameter whenChanged: Called after `report` has changed.
    init(path: String, in environment: DiskEnvironment, whenChanged: @escaping @Sendable () -> Void)
    {
        self.path = path
        self.environment = environment
        self.whenChanged = whenChanged
        var log = environment.daemon.log
        log[metadataKey: "disk"] = "\(path)"
        self.log = log
        state = Mutex(
            State(
                report: DiskRules.Report(path: path),
                takeover: DiskTakeover(timers: environment.timers)))
    }

    private var daemon: TransferEnvironment { environment.daemon }
    var report: DiskRules.Report { state.withLock { $0.report } }
    var isListed: Bool { state.withLock { $0.isListed } }
    var onlineDisk: LocalDisk? { state.withLock { $0.report.status == .online ? $0.disk : nil } }

    /// Whether the first attempt to open the disk is still making progress.
    var isOpening: Bool {
        let (status, workers) = state.withLock { ($0.report.status, $0.session?.workers) }
        return status == .opening && workers?.stallDuration ?? .zero < environment.timers.diskStall
    }

    /// Whether the disk has recorded a command that the log no longer has.
    func isNewerThanState() async throws -> Bool {
        let (mark, record) = state.withLock { ($0.mark, $0.newestRecord) }
        guard let newest = [mark?.index, record].compactMap(\.self).max() else { return false }
        if daemon.driver.position.applied < newest {
            // The disk may come from a peer that was ahead of this one.
            try await daemon.driver.catchUp(logger: log)
        }
        return try await daemon.driver.read {
            mark?.isMissing(from: $0) == true || $0.appliedIndex < newest
        }
    }

    /// Ends a wait for the daemon's start or for the cluster version.
    func wake() { wakeups.signal() }

    func interrupt(_ failure: DiskFailure) {
        state.withLock { $0.session }?.interrupt(DiskOffline(path, failure))
    }

    /// Closes the disk, and makes `run` return.
    func unlist() {
        state.withLock { $0.isListed = false }
        interrupt(.unlisted)
    }

    /// Takes the disk offline if it hangs or keeps returning errors.
    func checkProgress() {
        guard let workers = state.withLock({ $0.session?.workers }),
            let failure = DiskRules.failure(of: workers, timeout: environment.timers.diskTimeout)
        else { return }
        interrupt(failure)
    }

    func run(maintain: @escaping DiskMaintenance) async throws {
        let timers = environment.timers
        var relapseCount = 0
        while isListed {
            do {
                try await use(Session(path: path), maintain: maintain)
            } catch let error as IOError {
                setStatus(.failed(DiskRules.failure(after: error)))
            }
            // A disk that passes its probe but fails in use must stay offline long enough to be
            // repaired elsewhere.
            var delay = timers.diskScan
            if let openedAt = state.withLock({ $0.openedAt.take() }) {
                if .now - openedAt > timers.diskProbe * 40 { relapseCount = 0 }
                delay *= 1 << min(relapseCount, 10)
                relapseCount += 1
            }
            let end = ContinuousClock.now + delay
            while isListed, .now < end { try await Task.sleep(for: timers.diskScan) }
        }
    }

    // MARK: One session

    /// Returns once the disk has failed and no job of the session can still change it.
    private func use(_ session: Session, maintain: @escaping DiskMaintenance) async throws {
        let isListed = state.withLock { state in
            state.session = session
            return state.isListed
        }
        guard isListed else { return }
        let cause = await withTaskGroup(of: Void.self) { group -> any Error in
            group.addTask { await self.serve(session, maintain: maintain) }
            let cause = await withTaskCancellationHandler {
                await session.interruption.value()
            } onCancel: {
                session.interrupt(CancellationError())
            }
            if Task.isCancelled || cause.stopsWorker || !self.isListed {
                await state.withLock { $0.disk }?.reconciler.checkpoints.finish()
            }
            close(session, after: cause)
            group.cancelAll()
            return cause
        }
        try Task.checkCancellation()
        if cause.stopsWorker { throw cause }
        if let disk = report.disk { daemon.reconciler.live.removeAll(of: disk) }
        daemon.reconciler.wake()
        while !session.workers.isIdle {
            try await Task.sleep(for: environment.timers.diskScan / 10)
        }
        session.lock.withLock { $0 = nil }
        environment.releaseClaim(at: path)
    }

    /// Every task reports its error as an interruption, because a group would first wait for the
    /// others, which may be waiting for the disk.
    private func serve(_ session: Session, maintain: @escaping DiskMaintenance) async {
        await session.interruptingOnError {
            let disk = try await open(session)
            await withDiscardingTaskGroup { group in
                group.addTask { await session.interruptingOnError(disk.probePeriodically) }
                await session.interruptingOnError {
                    try await bringOnline(disk, session)
                    for worker in disk.transfers.workers {
                        group.addTask { [registry = environment.registry] in
                            await session.interruptingOnError { try await registry.run([worker]) }
                        }
                    }
                    try await maintain(disk.id, disk.transfers)
                }
            }
        }
    }

    private func open(_ session: Session) async throws -> LocalDisk {
        let workers = session.workers
        let found = try await workers.run { [path] in try DiskLabel.load(from: path) }
        state.withLock { if $0.report.disk != found?.id { $0.report.disk = nil } }
        guard let label = found else { throw DiskOffline(path, DiskRules.unlabelled) }
        if let failure = DiskRules.failure(
            of: label, for: daemon.id, in: environment.settings.cluster)
        {
            throw DiskOffline(path, failure)
        }
        try environment.claim(label.id, at: path)
        let mark = try await workers.run { [path] in try FactFolder(in: path).loadMark() }
        let record = try await workers.run { [path, roots = daemon.storage.roots] in
            mark == nil ? nil : try roots.newestSequence(onlyOn: path)
        }
        state.withLock { ($0.report.disk, $0.mark, $0.newestRecord) = (label.id, mark, record) }
        // Before the lock, which would keep the operator from adding a removed disk again.
        if case .joined = environment.stage.withLock({ $0 }) {
            try await checkState(for: label, on: workers)
        }
        let (disk, device, source) = try await workers.run { [self] in
            let lock = try DirectoryLock(path)
            session.lock.withLock { $0 = lock }
            let disk = try LocalDisk(
                path: path, label: label, workers: workers, in: environment, log: log
            ) { [interruption = session.interruption] in interruption.resolve(.success($0)) }
            return (disk, try FileSystem.loadStatus(path)?.device, try SpaceSource(of: path))
        }
        let encryption = device.map { DiskEncryption(device: $0) } ?? .unknown
        try update(session) {
            $0.disk = disk
            $0.report.pool = source?.pool
            environment.gauge.fileSystems.record(source, at: path)
            $0.openedAt = .now
            $0.report.encryption = encryption
        }
        return disk
    }

    private func bringOnline(_ disk: LocalDisk, _ session: Session) async throws {
        var isIndexed = false
        func serveReads() async throws {
            try await disk.reconciler.indexShards(isOpen: isIndexed)
            isIndexed = true
            try update(session) { _ in daemon.storage.disks.insert(disk.storage, as: disk.id) }
        }
        var isStateNew = false
        waiting: while true {
            switch environment.stage.withLock({ $0 }) {
            case .starting: break
            case .awaitingQuorum: if !isIndexed { try await serveReads() }
            case .joined(let isNew):
                isStateNew = isNew && !state.withLock { $0.hasBeenSwept }
                break waiting
            }
            try await wakeups.wait(atMost: environment.timers.diskProbe)
        }
        try await checkState(for: disk.label, on: session.workers)
        try await disk.checkHasFilesOfOriginal(
            mayBeCopy: state.withLock { $0.takeover.wasContested })
        try await disk.attach()
        try await disk.sweep(isStateNew: isStateNew)
        try await serveReads()
        try update(session) { state in
            daemon.router.insert(disk.transfers)
            (state.report.status, state.hasBeenSwept) = (.online, true)
        }
        log.info("disk is online", metadata: ["id": "\(disk.id)"])
        whenChanged()
    }

    private func checkState(for label: DiskLabel, on workers: WorkerPool) async throws {
        try await checkIsNoCopy(label, on: workers)
        let isRecovering = daemon.reconciler.recovery.isPending
        let failure = try await daemon.driver.read {
            DiskRules.failure(of: label, in: $0, isRecovering: isRecovering)
        }
        if let failure { throw DiskOffline(path, failure) }
        if try await isNewerThanState() { throw DiskOffline(path, DiskRules.newerThanState) }
    }

    private func checkIsNoCopy(_ label: DiskLabel, on workers: WorkerPool) async throws {
        let original = try await daemon.driver.read { DiskTakeover.original(of: label, in: $0) }
        let isContested = original?.status == .up && daemon.driver.isLogReachable
        let isProven = state.withLock { $0.takeover.observe(isContested: isContested, at: .now) }
        guard let original else { return }
        let isCopy = try await workers.run { [path] in
            if try DiskTakeover.isMarked(path) { return true }
            if isProven { try DiskTakeover.mark(path) }
            return isProven
        }
        guard isCopy else { return }
        throw DiskOffline(
            path,
            DiskTakeover.failure(
                asCopyOf: original, because: "that disk stayed in use after this one was added"))
    }

    /// Takes the disk out of the tables first, so that those whom the pool fails choose another.
    private func close(_ session: Session, after cause: any Error) {
        let isStopping = Task.isCancelled || cause.stopsWorker
        let failure =
            isStopping
            ? DiskFailure(.missing, detail: "the daemon is stopping") : Self.failure(after: cause)
        let disk = state.withLock { state -> LocalDisk? in
            (state.session, state.report.pool) = (nil, nil)
            environment.gauge.fileSystems.record(nil, at: path)
            guard let disk = state.disk.take() else { return nil }
            daemon.router.remove(disk.id)
            daemon.storage.disks.remove(disk.id)
            return disk
        }
        withExtendedLifetime(disk) { session.workers.fail(with: DiskOffline(path, failure)) }
        if !isStopping { setStatus(.failed(failure)) }
    }

    private static func failure(after error: any Error) -> DiskFailure {
        switch error {
        case let error as DiskOffline: error.failure
        case let error as IOError: DiskRules.failure(after: error)
        case DirectoryLockError.failed(let error): DiskRules.failure(after: error)
        case is DirectoryLockError: DiskFailure(.foreign, detail: "\(error)")
        default: DiskFailure(.errors, detail: "\(error)")
        }
    }

    /// - Throws: `CancellationError` if the session has ended.
    private func update(_ session: Session, _ change: (inout State) -> Void) throws {
        try state.withLock { state in
            guard state.session === session else { throw CancellationError() }
            change(&state)
        }
    }

    private func setStatus(_ status: DiskRules.Report.Status) {
        guard state.withLock({ exchange(&$0.report.status, with: status) }) != status else {
            return
        }
        switch status {
        case .failed(let failure):
            log.log(
                level: isListed && failure.kind != .starting ? .error : .notice, "disk is offline",
                metadata: ["reason": "\(failure.detail)"])
        case .opening, .online: break
        }
        whenChanged()
    }
}
