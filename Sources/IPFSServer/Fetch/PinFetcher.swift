import AsyncSupport
import IngestAPI
import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage
import Synchronization
import UploadService

/// The durable queue of this peer's requests to pin a DAG by its CID (RFC 0022).
package actor PinFetcher {
    private static let concurrency = 4
    /// Stalled jobs give up their slots but keep their upload buffers, so this bounds all jobs.
    private static let runningLimit = 16
    private static let queueLimit = 10_000
    /// The number of finished jobs that stay listed.
    private static let historyLimit = 1000

    package nonisolated let monitor = WorkerMonitor(name: "fetch")
    private let uploads: OpenUploads
    package nonisolated let maker: UploadMaker
    private let timeout: Duration
    private let files: FetchJobFiles
    /// Serializes loading and submissions, which suspend.
    private let lock = AsyncLock()
    private var isLoaded = false
    private var known: [UploadID: FetchJob] = [:]
    private var queue: [UploadID] = []
    /// Finished jobs, oldest first.
    private var history: [UploadID] = []
    /// Unstructured, so that one job can be cancelled; `run` awaits them all before it exits.
    private var running: [UploadID: (task: Task<Void, Never>, progress: FetchProgress)] = [:]
    private var cancelling: Set<UploadID> = []
    /// `nil` unless `run` is active.
    private var gateways: [any Gateway]?
    private var stallTimeout = Duration.zero

    /// - Parameter timeout: How long a job retries without progress.
    package init(uploads: OpenUploads, maker: UploadMaker, timeout: Duration) {
        self.uploads = uploads
        self.maker = maker
        self.timeout = timeout
        let storage = maker.peer.storage
        files = FetchJobFiles(
            directory: storage.store.dataDirectory + "/fetches", workers: storage.workers,
            log: maker.log)
    }

    /// Works through the queue until the task is cancelled.
    ///
    /// - Parameter stallTimeout: How long a job may wait for one block before it frees its slot.
    package func run(gateways: [any Gateway], stallTimeout: Duration = .seconds(10)) async throws {
        try await load()
        self.gateways = gateways.map { ThrottledGateway($0) }
        self.stallTimeout = stallTimeout
        // The sleep fails only on cancellation.
        repeat { startJobs() } while (try? await Task.sleep(for: stallTimeout / 2)) != nil
        self.gateways = nil
        let tasks = running.values.map { $0.task }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
        throw CancellationError()
    }

    /// Queues a job durably, or returns the unfinished job of an identical request. A root that is
    /// already stored durably gets its claim immediately.
    ///
    /// - Parameters:
    ///   - base: A root or pin name whose blocks are neither fetched nor stored again.
    ///   - source: A version with this root, whose attributes and CID options a new version takes.
    ///   - replaces: Pins to remove afterwards. The caller must have authorized that.
    package func submit(
        _ root: CID, pin: PinParameters, base: String? = nil, source: Claim? = nil,
        replaces: [PinReference] = [], token: TokenRecord?
    ) async throws -> FetchJob {
        try await maker.checkLog()
        try await maker.checkRoom()
        let pin = try await maker.inheritingCIDOptions(pin, ofRoot: root, source: source, by: token)
        let options = try await maker.options(for: pin, by: token)
        let policy = options.policy
        var baseRoot: String?
        if let base {
            baseRoot = try await maker.bases.describe(.reference(base, owner: nil), token: token)
                .root
        }
        var job = try FetchJob(
            id: .random(), root: root, pin: pin, base: baseRoot, replaces: replaces, token: token,
            at: .now)
        job.attributeSource = try await maker.peer.driver.read {
            $0.attributeSource(ofPinning: root, with: options, named: source)?.id
        }
        try await load()
        if let same = unfinishedJob(like: job) { return same }
        let isStored = try await maker.peer.driver.read { state in
            // The other version of a CID is a root of its own.
            guard let stored = state.root(root, seenBy: token), stored.root == root
            else { return false }
            // A job would wait for repair forever.
            do throws(Refusal) {
                try state.checkIsSatisfiable(policy)
            } catch {
                throw CommandRefused(refusal: error)
            }
            return state.isDurable(stored, for: policy)
        }
        if isStored {
            // A full queue must leave no claim behind.
            if !replaces.isEmpty { try await checkQueueRoom(for: job) }
            try await maker.claim(root, job.pin, by: token, source: source)
            job.isClaimed = true
        }
        return try await enqueue(job)
    }

    private func unfinishedJob(like job: FetchJob) -> FetchJob? {
        known.values.first { !$0.state.isFinal && $0.isSameRequest(as: job) }.map(withProgress)
    }

    private func enqueue(_ requested: FetchJob) async throws -> FetchJob {
        var job = requested
        try await lock.lock()
        defer { lock.unlock() }
        if !job.isClaimed {
            if let same = unfinishedJob(like: job) { return same }
            try await checkQueueRoom(for: job)
        }
        job.document.created = distinctTime(near: job.created)
        if job.isClaimed, job.replaces.isEmpty {
            known[job.id] = job
            try await finish(job.id, as: .pinned)
            return known[job.id] ?? job
        }
        try await files.save(job)
        known[job.id] = job
        queue.append(job.id)
        startJobs()
        return withProgress(job)
    }

    package func job(_ id: UploadID) async throws -> FetchJob? {
        try await load()
        let job = known[id].map { withProgress($0) }
        return try await maker.peer.driver.read { job?.withCurrentOwner(in: $0) }
    }

    /// Oldest first.
    package func jobs() async throws -> [FetchJob] {
        try await load()
        let jobs = Self.ordered(known.values.map { withProgress($0) })
        return try await maker.peer.driver.read { state in
            jobs.map { $0.withCurrentOwner(in: state) }
        }
    }

    /// The requests for a root that the caller's removal ends. Those of other owners are included
    /// only for an admin that has neither a request nor a claim of its own.
    package func jobs(for root: CID, controlledBy token: TokenRecord?) async throws -> [FetchJob] {
        let visible = try await jobs().filter {
            $0.root.asV1 == root.asV1 && $0.isVisible(to: token)
                && token?.admits(name: $0.pin.name) != false
        }
        let own = visible.filter { $0.owner == token?.owner }
        guard token?.isAdmin != false else { return own }
        let hasOwn = try await maker.peer.driver.read {
            !(own.isEmpty && $0.ownClaims(on: root, of: token).isEmpty)
        }
        return hasOwn ? own : visible
    }

    package func latestJob(for root: CID) async throws -> FetchJob? {
        try await load()
        let matching = known.values.filter { $0.root.asV1 == root.asV1 }
        return Self.ordered(matching).last.map { withProgress($0) }
    }

    /// Returns once the root is pinned.
    ///
    /// - Throws: A `CodedError` if the job has failed or been cancelled.
    package func wait(for id: UploadID) async throws -> FetchJob {
        try await Backoff(limit: .milliseconds(250)).poll {
            guard let current = try await job(id), current.state != .cancelled else {
                throw FetchError(.uploadGone, "fetch \(id) was cancelled")
            }
            if current.state == .pinned { return current }
            if let code = current.errorCode { throw FetchError(code, current.error ?? code.title) }
            return nil
        }
    }

    /// Stops a job and releases what it has stored. It has no effect once the root is pinned.
    @discardableResult
    package func cancel(_ id: UploadID) async throws -> FetchJob? {
        try await load()
        guard let job = known[id], !job.state.isFinal else { return known[id] }
        guard cancelling.insert(id).inserted else {
            throw FetchError(.conflict, "fetch \(id) is already being cancelled")
        }
        queue.removeAll { $0 == id }
        defer {
            cancelling.remove(id)
            if known[id]?.state.isFinal == false { queue.insert(id, at: 0) }
            startJobs()
        }
        if let task = running[id]?.task {
            task.cancel()
            await task.value
        }
        if known[id]?.state.isFinal == false {
            let isAborted = try await makeRun(job).abort(reason: "the fetch was cancelled")
            try await finish(id, as: isAborted ? .cancelled : .pinned)
        }
        return known[id]
    }

    /// Cancels a job and forgets it. It never unpins.
    package func remove(_ id: UploadID) async throws {
        guard try await cancel(id) != nil else { return }
        // A job that has just finished may still be saving its file.
        await running[id]?.task.value
        try await files.remove(id)
        known[id] = nil
        history.removeAll { $0 == id }
    }

    // MARK: Running

    private func load() async throws {
        if isLoaded { return }
        try await lock.lock()
        defer { lock.unlock() }
        if isLoaded { return }
        for job in Self.ordered(try await files.loadAll()) {
            known[job.id] = job
            if job.state.isFinal { history.append(job.id) } else { queue.append(job.id) }
        }
        isLoaded = true
    }

    /// The Pinning Service API pages by time. Pins use the first half of each millisecond.
    private func distinctTime(near time: WallTime) -> WallTime {
        let taken = Set(
            known.values.filter { $0.created.seconds == time.seconds }.map(\.created.nanoseconds))
        var nanoseconds = time.nanoseconds + 500_000
        while taken.contains(nanoseconds) { nanoseconds += 1 }
        return WallTime(seconds: time.seconds, nanoseconds: nanoseconds)
    }

    private func startJobs() {
        while gateways != nil, let position = nextPosition {
            guard let job = known[queue.remove(at: position)] else { continue }
            let run = makeRun(job)
            let actor = AuditActor(job: "fetch", token: job.author)
            running[job.id] = (
                Task { await actor.perform { await self.execute(run) } }, run.progress
            )
        }
        monitor.setBacklog(queue.count + running.count)
        monitor.setProgress(running.isEmpty ? nil : "fetches in progress: \(running.count)")
    }

    private func checkQueueRoom(for job: FetchJob) async throws {
        guard queue.count < Self.queueLimit else {
            throw FetchError(.tooManyUploads, "\(queue.count) fetches are queued; retry later")
        }
        guard let owner = try await maker.owners.shareHolder(job.owner, author: job.author) else {
            return
        }
        let held = queue.count { known[$0]?.owner == owner }
        guard Share.allowsAnother(heldCount: held, freeCount: Self.queueLimit - queue.count) else {
            throw FetchError(
                .tooManyUploads,
                "this token has \(held) queued fetches, which is its share of the queue; retry later"
            )
        }
    }

    /// The place in the queue of the job to start now. Owners with fewer running jobs go first, and
    /// an owner with none does not wait for the slots of others.
    private var nextPosition: Int? {
        let freeCount = Self.runningLimit - running.count
        guard freeCount > 0 else { return nil }
        let counts = Dictionary(running.keys.map { (known[$0]?.owner, 1) }, uniquingKeysWith: +)
        var next: (position: Int, owner: String?, runningCount: Int)?
        for (position, id) in queue.enumerated() {
            let owner = known[id]?.owner
            guard let count = counts[owner] else { return position }
            if count < next?.runningCount ?? .max { next = (position, owner, count) }
        }
        guard let next, hasFreeSlot,
            next.owner == nil
                || Share.allowsAnother(heldCount: next.runningCount, freeCount: freeCount)
        else { return nil }
        return next.position
    }

    private var hasFreeSlot: Bool {
        let cutoff = ContinuousClock.now - stallTimeout
        let activeCount = running.values.count { job in
            job.progress.value.withLock { $0.waitingSince }.map { $0 > cutoff } ?? true
        }
        return activeCount < Self.concurrency
    }

    private func makeRun(_ job: FetchJob) -> FetchRun {
        FetchRun(
            job: job, uploads: uploads, maker: maker, gateways: gateways ?? [], timeout: timeout)
    }

    private func execute(_ run: FetchRun) async {
        let (id, root) = (run.job.id, run.job.root)
        do {
            let failure = try await run.complete()
            if let failure {
                monitor.recordFailure(failure)
                maker.log.warning(
                    "fetch failed", metadata: ["root": "\(root)", "error": "\(failure)"])
            }
            monitor.recordSuccess(count: failure == nil ? 1 : 0)
            try await finish(id, as: failure == nil ? .pinned : .failed, failure)
        } catch is CancellationError {
            // `cancel` finishes the job, or the next process resumes it.
        } catch {
            monitor.recordFailure(error)
            maker.log.error(
                "cannot record the result of a fetch; it is determined again at the next start",
                metadata: ["root": "\(root)", "error": "\(error)"])
        }
        running[id] = nil
        startJobs()
    }

    private func finish(
        _ id: UploadID, as state: FetchDocument.State, _ failure: FetchError? = nil
    ) async throws {
        guard var job = known[id].map({ withProgress($0) }) else { return }
        job.document.state = state
        job.document.error = failure?.description
        job.document.errorCode = failure?.errorCode.rawValue
        known[id] = job
        history.append(id)
        try await files.save(job)
        while history.count > Self.historyLimit {
            let oldest = history.removeFirst()
            known[oldest] = nil
            try await files.remove(oldest)
        }
    }

    private func withProgress(_ job: FetchJob) -> FetchJob {
        guard !job.state.isFinal, let progress = running[job.id]?.progress else { return job }
        let value = progress.value.withLock { $0 }
        var current = job
        current.document.state = .fetching
        current.document.blocks = value.blockCount
        current.document.bytes = value.byteCount
        current.document.error = value.retrying
        return current
    }

    private static func ordered(_ jobs: [FetchJob]) -> [FetchJob] {
        jobs.sorted { ($0.created, $0.id) < ($1.created, $1.id) }
    }
}
