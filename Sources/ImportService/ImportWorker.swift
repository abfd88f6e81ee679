import AsyncSupport
import EditService
import IngestAPI
import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import Synchronization
import UploadService

/// Claims and performs the tasks of all imports that this peer may read (RFC 0038).
final class ImportWorker: BackgroundWorker {
    typealias Describe = @Sendable (any Error) -> (code: ErrorCode, message: String)

    /// The job has ended, or another peer has the task now.
    private struct LeaseLost: Error {}

    /// What a task belongs to.
    struct Origin: Equatable {
        let job: String
        let owner: String?
    }

    struct Load {
        let origin: Origin
        /// It mostly waits for its source or its rate.
        var isWaiting = false
    }

    private static let tick = Duration.milliseconds(250)
    private static let ticksPerReport = 20
    private static let ticksPerThrottleReport = 8
    private static let pollInterval = Duration.seconds(2)
    private static let idleInterval = Duration.seconds(3600)
    private static let mountTimeout = Duration.seconds(10)
    /// A draft that no job has continued for this many milliseconds is discarded.
    private static let draftLifetime: Int64 = 30 * 86_400_000
    /// After these, the same task may succeed.
    private static let temporaryCodes: Set<ErrorCode> = [
        .unavailable, .conflict, .pinNotFound, .blockNotFound, .baseBlockMissing, .uploadGone,
        .uploadNotFound, .shuttingDown,
    ]

    let monitor = WorkerMonitor(name: "imports")
    private let environment: ImportEnvironment
    private let describe: Describe
    private let wake = WakeSignal()
    /// The job of each lease that is being worked on. A lock, because tasks remove their own.
    private let running = Mutex<[UploadID: (origin: Origin, meter: TransferMeter)]>([:])

    init(_ environment: ImportEnvironment, describe: @escaping Describe) {
        self.environment = environment
        self.describe = describe
    }

    private var peer: PeerID { environment.maker.peer.id }
    private var log: Logger { environment.maker.log }

    func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask {
                for await hints in await self.environment.driver.effects()
                where hints.isIncomplete || hints.changes.imports || hints.changes.membership {
                    self.wake.signal()
                }
            }
            group.addTask {
                while true {
                    try await Task.sleep(for: Self.idleInterval)
                    try await self.monitor.attempt(
                        "cannot discard an import's draft", log: self.log
                    ) {
                        try await self.discardAbandonedDrafts()
                    }
                }
            }
            var known: Set<String> = []
            while true {
                var jobs: [ImportJob] = []
                let hasSucceeded = try await monitor.attempt("cannot claim a task", log: log) {
                    jobs = try await environment.driver.read { $0.importJobs.filter(\.isRunning) }
                    monitor.setBacklog(jobs.count)
                    // The shards of an ended job's drafts are being deleted, with or without a client.
                    let previous = exchange(&known, with: Set(jobs.map(\.id)))
                    if !previous.isSubset(of: known) { await environment.maker.peer.facts.record() }
                    try await releaseForgottenLeases(of: jobs)
                    while let task = try await claim(among: &jobs) {
                        group.addTask {
                            await self.work(on: task.job, under: task.lease, meter: task.meter)
                        }
                    }
                }
                let isIdle = hasSucceeded && monitor.status.backlog == 0
                try await wake.wait(atMost: isIdle ? Self.idleInterval : Self.pollInterval)
            }
        }
    }

    // MARK: Claiming

    private struct Claimed {
        let job: AuthorizedImport
        let lease: ImportJob.Lease
        let meter = TransferMeter()
    }

    /// Those of this peer's previous process, and of claims whose outcome was unknown.
    private func releaseForgottenLeases(of jobs: [ImportJob]) async throws {
        for job in jobs {
            for lease in job.leases
            where lease.peer == peer && running.withLock({ $0[lease.id] == nil }) {
                try await ignoringRefusal(.release(job.id, lease: lease.id, error: nil))
            }
        }
    }

    /// Prefers the owner, and then the job, with the fewest tasks on this peer.
    ///
    /// A task can last for days, so one that waits leaves its worker to other jobs. An owner without a
    /// task gets one even if all workers are busy, up to twice their number.
    static func next(among jobs: [Origin], busy: [Load], workerCount: Int) -> Origin? {
        func load(_ origin: Origin) -> (owner: Int, job: Int) {
            (busy.count { $0.origin.owner == origin.owner }, busy.count { $0.origin == origin })
        }
        let activeCount = busy.count { !$0.isWaiting }
        return jobs.filter { job in
            let own = load(job)
            if own.owner == 0 { return activeCount < 2 * workerCount }
            // Waiting tasks still take memory.
            let waits = busy.contains { $0.isWaiting && $0.origin == job }
            return activeCount < workerCount && own.owner < 2 * workerCount
                && own.job < workerCount && (!waits || busy.count < workerCount)
        }.min { load($0) < load($1) }
    }

    /// Removes the jobs that have no task for this peer.
    private func claim(among jobs: inout [ImportJob]) async throws -> Claimed? {
        while true {
            let next = Self.next(
                among: jobs.map { Origin(job: $0.id, owner: $0.owner) },
                busy: running.withLock { Array($0.values) }.map {
                    Load(origin: $0.origin, isWaiting: $0.meter.isWaiting)
                },
                workerCount: environment.settings.workerCount)
            guard let id = next?.job else { return nil }
            if let claimed = try await claimTask(of: id) { return claimed }
            jobs.removeAll { $0.id == id }
        }
    }

    private func claimTask(of id: String) async throws -> Claimed? {
        let available = try await environment.driver.read { [peer] state in
            state.importJob(id).flatMap { state.availableTask(of: $0, for: peer) == nil ? nil : $0 }
        }
        guard let available, try await isAble(toWorkOn: available) else { return nil }
        let lease = UploadID.random()
        try await environment.perform(.claim(id, peer, lease: lease))
        guard let job = try await environment.driver.read({ $0.importJob(id) }),
            let granted = job.leases.first(where: { $0.id == lease })
        else { return nil }
        let authorized = try await AuthorizedImport(job, in: environment)
        let claimed = Claimed(job: authorized, lease: granted)
        running.withLock { $0[lease] = (Origin(job: id, owner: job.owner), claimed.meter) }
        return claimed
    }

    /// Peers can differ in their settings, token files and mounts. The one that has accepted a job
    /// decides that it has failed, and the others only stay out of it.
    private func isAble(toWorkOn job: ImportJob) async throws -> Bool {
        let isCoordinator = job.request.options.coordinator == peer
        do {
            let authorized = try await AuthorizedImport(job, in: environment)
            guard !isCoordinator, authorized.source.scheme == .file else { return true }
            return try await withTimeout(Self.mountTimeout) {
                try await authorized.openDirectory().hasContent()
            } == true
        } catch {
            try Task.checkCancellation()
            log.debug(
                "cannot work on an import", metadata: ["import": "\(job.id)", "error": "\(error)"])
            if isCoordinator, !isTemporary(error) { try await fail(job, lease: nil, error) }
            return false
        }
    }

    // MARK: Working

    private func work(on job: AuthorizedImport, under lease: ImportJob.Lease, meter: TransferMeter)
        async
    {
        defer {
            running.withLock { $0[lease.id] = nil }
            wake.signal()
        }
        limit(meter, to: job.parameters, of: job.job)
        do {
            try await withThrowingTaskGroup(of: Void.self) { group in
                let actor = AuditActor(
                    job: monitor.status.name, token: job.job.request.options.request?.author)
                group.addTask {
                    try await actor.perform { try await job.perform(lease, meter: meter) }
                }
                group.addTask { try await self.supervise(lease, of: job, meter: meter) }
                defer { group.cancelAll() }
                try await group.next()
            }
            monitor.recordSuccess()
        } catch {
            guard !Task.isCancelled, !(error is LeaseLost) else { return }
            // If this fails too, the lease counts as forgotten and is released later.
            _ = try? await monitor.attempt("cannot return the task of an import", log: log) {
                try await handle(error, of: job.job, under: lease)
            }
        }
    }

    /// Reports the progress of a task, and throws when it must stop.
    private func supervise(
        _ lease: ImportJob.Lease, of given: AuthorizedImport, meter: TransferMeter
    )
        async throws
    {
        var (reported, missCount, id) = (ImportCount(), 0, given.job.id)
        var throttle: String?
        for tick in 1... {
            try await Task.sleep(for: Self.tick)
            let job = try await environment.driver.read { [id] in $0.importJob(id) }
            guard let job, job.leases.contains(where: { $0.id == lease.id }) else {
                // A task that has just completed gets the time to clean up.
                missCount += 1
                if missCount > 2 { throw LeaseLost() }
                continue
            }
            limit(meter, to: given.parameters, of: job)
            if tick % Self.ticksPerThrottleReport == 0, meter.throttle != throttle {
                throttle = meter.throttle
                await report(throttle: throttle, of: id, lease: lease.id)
            }
            guard tick % Self.ticksPerReport == 0 else { continue }
            do {
                _ = try await AuthorizedImport(job, in: environment)
            } catch  where job.request.options.coordinator != peer {
                throw LeaseLost()
            }
            let progress = ImportCount(objectCount: meter.objectCount, byteCount: meter.byteCount)
            guard progress != reported else { continue }
            reported = progress
            // It is only displayed, and the task itself notices an unreachable log.
            try? await environment.perform(.progress(id, lease: lease.id, progress))
        }
    }

    /// It is only displayed, and the task itself notices an unreachable log.
    private func report(throttle: String?, of id: String, lease: UploadID) async {
        let reason = throttle.map { Self.shortened("the source is throttling requests: \($0)") }
        try? await environment.perform(.throttled(id, lease: lease, reason: reason))
    }

    private func limit(_ meter: TransferMeter, to parameters: ImportParameters, of job: ImportJob) {
        meter.limit(
            bytesPerSecond: parameters.bytesPerSecond.map {
                Double($0) / Double(max(1, job.leases.count))
            })
    }

    private func handle(_ error: any Error, of job: ImportJob, under lease: ImportJob.Lease)
        async throws
    {
        let isHeld = try await environment.driver.read { state in
            state.importJob(job.id)?.leases.contains { $0.id == lease.id } == true
        }
        // A revocation aborts the task's upload, which then fails with an unrelated error.
        guard isHeld, try await isAble(toWorkOn: job) else { return }
        guard isTemporary(error) else { return try await fail(job, lease: lease.id, error) }
        let message = describe(error).message
        log.warning(
            "a task of an import has failed; retrying",
            metadata: ["import": "\(job.id)", "error": "\(message)"])
        try await Task.sleep(for: environment.settings.retryDelay * (1 << min(job.errorCount, 6)))
        try await ignoringRefusal(.release(job.id, lease: lease.id, error: Self.shortened(message)))
    }

    private func isTemporary(_ error: any Error) -> Bool {
        if case .catalog(.datasetGone) = (error as? CommandRefused)?.refusal { return false }
        if error is ImportFailure || error is LostAttributes { return false }
        return Self.temporaryCodes.contains(describe(error).code)
    }

    private func fail(_ job: ImportJob, lease: UploadID?, _ error: any Error) async throws {
        let (code, message) = describe(error)
        log.error("an import has failed", metadata: ["import": "\(job.id)", "error": "\(message)"])
        try await ignoringRefusal(
            .fail(job.id, lease: lease, code: code.rawValue, message: Self.shortened(message)))
    }

    /// These commands are refused only if the lease or the job has already ended.
    private func ignoringRefusal(_ command: ImportCommand) async throws {
        do { try await environment.perform(command) } catch is CommandRefused {}
    }

    private static func shortened(_ message: String) -> String {
        String(message.unicodeScalars.prefix(2000))
    }

    // MARK: Drafts

    /// Also those whose job is no longer known, as after a rebuild.
    func discardAbandonedDrafts(aged lifetime: Int64 = draftLifetime) async throws {
        let drafts = try await environment.driver.read { [peer] state -> [Draft] in
            guard state.firstPeerUp == peer, !state.modes.contains(.readOnly) else { return [] }
            let jobs = state.importJobs.filter(\.isRunning)
            return state.allDrafts.filter { draft in
                (draft.id.isImport || draft.id.name.hasPrefix(ImportJob.tableName(of: "")))
                    && !jobs.contains { $0.draft == draft.id || $0.table == draft.id }
            }
        }
        guard !drafts.isEmpty, let now = try await environment.maker.peer.clock.deletionTime()
        else { return }
        for draft in drafts where now.milliseconds - draft.updatedAt.milliseconds >= lifetime {
            try await environment.driver.perform(
                .catalog(.discardDraft(draft.id, ifSequence: draft.writes.last?.sequence)))
            log.notice(
                "discarded the abandoned draft of an import",
                metadata: ["draft": "\(draft.id.name)"])
        }
    }
}
