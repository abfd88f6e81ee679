import CoreMetrics
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import Synchronization

/// Owns a peer's copy of the state and applies the log to it, a batch at a time.
///
/// An actor on a queue of its own, so that its blocking transactions stay off the cooperative pool.
/// Plain reads run between batches: on the caller's thread if the driver is idle, and otherwise on
/// that queue. Look-ups on the data path use the `PublishedState` at any time.
package actor PinsetDriver: ReplicatedState {
    /// The largest command any engine takes, in encoded bytes; wider work is split.
    package static let commandByteLimit = 512 << 10

    /// The longest time for which only a durable log has an applied command.
    private static let syncDelay = Duration.seconds(DiskSeam.limit(5, "STATE_SYNC_SECONDS"))

    /// After a longer read, the task lets others have its thread.
    private static let shortReadLimit = Duration.microseconds(500)

    private static let commitLatency = CoreMetrics.Timer(
        label: "ingestd_log_commit_duration_seconds")

    private let executor: QueueExecutor
    package nonisolated let store: StateStore
    private let log: any ClusterLog
    private let clock: @Sendable () -> LogTime
    private let logger: Logger
    private let pending: PendingAnswers
    /// Read without entering the actor.
    private let logResponded = Atomic(true)
    private let published: PublishedState
    private var inboxes: [EffectInbox] = []
    /// Set while the state has transactions that are not synced. Unstructured, because it must run
    /// while the loop waits for the log; `stop` cancels it.
    private var scheduledSync: Task<Void, Never>?
    /// Uploads that ended since this process began, by coordinator.
    private var endings: [PeerID: [UploadRecord.Ending: Int]] = [:]

    private var state: PinsetState { _read { yield published.contents.state } }
    private var closed: LogError? { published.contents.closed }

    package nonisolated var unownedExecutor: UnownedSerialExecutor {
        executor.asUnownedSerialExecutor()
    }

    /// Opens the state at `path`, checks it and restores it. Nothing is applied before `run()`.
    ///
    /// - Parameter clock: The wall clock, which goes into the log with each command.
    package static func open(
        path: String, retention: ArchiveRetention = .default, log: any ClusterLog,
        logger: Logger, clock: @escaping @Sendable () -> LogTime = LogTime.wallClock
    ) async throws -> PinsetDriver {
        let executor = QueueExecutor(label: "pinset")
        return try await executor.perform {
            let store = try StateStore(path: path, retention: retention)
            if let cause = store.copyOnWriteRefusal {
                logger.warning(
                    "cannot disable copy-on-write for the state; the daemon can crash if its file system fills up",
                    metadata: ["path": "\(path)", "cause": "\(cause)"])
            }
            let state = try store.loadState()
            if log.isDurable {
                // The previous process may have been killed before its sync.
                try store.syncTransactions()
                try store.deferSyncs()
            }
            return PinsetDriver(
                executor: executor, store: store, state: state, log: log, logger: logger,
                clock: clock)
        }
    }

    private init(
        executor: QueueExecutor, store: StateStore, state: PinsetState, log: any ClusterLog,
        logger: Logger, clock: @escaping @Sendable () -> LogTime
    ) {
        self.executor = executor
        self.store = store
        published = PublishedState(state)
        self.log = log
        self.logger = logger
        self.clock = clock
        pending = PendingAnswers(applied: state.appliedIndex)
    }

    // MARK: - The loop

    /// Applies the log until the task is cancelled or something fails; then this peer has stopped.
    ///
    /// - Parameter fetchSnapshot: Brings a newer state from another peer, when the log no longer has
    ///   the commands that come next here.
    /// - Throws: The failure. Cancellation is none.
    package func run(fetchSnapshot: (@Sendable () async throws -> PinsetState)? = nil) async throws
    {
        do {
            try await checkHistory()
            while true {
                log.use(state.rules)
                if let last = state.request(at: state.appliedIndex) {
                    log.expect(last, at: state.appliedIndex)
                }
                if let entries = try await nextEntries(orSnapshot: fetchSnapshot != nil) {
                    try published.takingTurn { try applyAndSave(entries) }
                } else if let fetchSnapshot {
                    let snapshot = try await fetchSnapshot()
                    try published.takingTurn { try adopt(snapshot) }
                }
            }
        } catch {
            // What could not be saved is told also by a peer that is about to stop.
            let isStop = Task.isCancelled && !(error is StateStoreError)
            stop(cause: isStop ? "the daemon is stopping" : String(describing: error))
            if !isStop { throw error }
        }
    }

    /// `nil` when a snapshot is needed and can be had.
    private func nextEntries(
        orSnapshot canFetch: Bool
    ) async throws(LogError) -> [LogEntry]? {
        do throws(LogError) {
            return try await log.nextEntries(after: state.appliedIndex)
        } catch {
            guard case .trimmed = error, canFetch else { throw error }
            return nil
        }
    }

    private func checkHistory() async throws {
        let found = try await log.history()
        let expected = try store.claim(found)
        try syncIfDeferred()
        guard found == expected else {
            throw LogError.foreignHistory(found: found, expected: expected)
        }
    }

    /// One transaction for the whole batch; no outcome is reported before it is saved.
    private func applyAndSave(_ delivered: [LogEntry]) throws {
        let entries = delivered.filter { $0.index > state.appliedIndex }
        guard let last = entries.last else { return }

        var outcomes: [(RequestID, Outcome)] = []
        var effects: [Effect] = []
        var audit: [AuditEntry] = []
        let changes = published.update { contents in
            contents.isTentative = !log.isDurable
            for entry in entries {
                let (outcome, entryEffects) = contents.state.apply(entry)
                outcomes.append((entry.proposal.requestID, outcome))
                effects += entryEffects
                audit += contents.state.auditEntries
                for released in contents.state.unguardedReleases {
                    logger.error(
                        "a command has released data without checking its protection; this is a bug",
                        metadata: ["index": "\(entry.index)", "released": "\(released)"])
                }
            }
            return contents.state.drainChanges()
        }
        count(effects)
        try store.save(changes, entries: entries.map(ArchivedEntry.init), audit: audit)
        if entries.contains(where: \.proposal.command.needsImmediateSync)
            || state.needsImmediateSync(after: effects)
        {
            try syncIfDeferred()
        } else if log.isDurable {
            scheduleSync()
        }
        published.update { $0.isTentative = false }
        pending.answer(outcomes, applied: last.index)
        for inbox in inboxes { inbox.wake(for: effects) }
    }

    private func count(_ effects: [Effect]) {
        for case .uploadEnded(let id) in effects {
            guard let upload = state.upload(id), let ending = upload.ending else { continue }
            endings[upload.options.coordinator, default: [:]][ending, default: 0] += 1
        }
    }

    /// Goes on from another peer's state.
    private func adopt(_ snapshot: PinsetState) throws {
        guard snapshot.appliedIndex > state.appliedIndex else { return }
        if snapshot.hasDiverged(from: state) {
            throw LogError.diverged(applied: state.appliedIndex)
        }
        try store.replace(with: snapshot)
        try syncIfDeferred()
        _ = published.update { exchange(&$0.state, with: snapshot) }
        logger.notice(
            "installed a state snapshot from another server",
            metadata: ["index": "\(snapshot.appliedIndex)"])
        pending.settle(applied: snapshot.appliedIndex) { snapshot.settledAnswer(to: $0) }
        for inbox in inboxes { inbox.wakeForEverything() }
    }

    private func stop(cause: String) {
        guard closed == nil else { return }
        published.update { $0.closed = .closed(cause: cause) }
        logger.notice("stopped applying the log", metadata: ["cause": "\(cause)"])
        scheduledSync.take()?.cancel()
        pending.close(cause)
        log.close()
        for inbox in inboxes { inbox.finish() }
        do {
            try store.close()
        } catch {
            logger.warning("cannot close the state file", metadata: ["error": "\(error)"])
        }
    }
}

// MARK: - Syncing

extension PinsetDriver {
    @discardableResult
    package func persist() throws(LogError) -> LogIndex {
        do {
            if scheduledSync != nil { try syncIfDeferred() }
        } catch {
            // A second sync would succeed without writing what the first has lost.
            stop(cause: String(describing: error))
        }
        if let closed { throw closed }
        return state.appliedIndex
    }

    private func scheduleSync() {
        guard scheduledSync == nil else { return }
        scheduledSync = Task {
            // It is cancelled once it is unnecessary, and `run` reports a failure.
            guard (try? await Task.sleep(for: Self.syncDelay)) != nil else { return }
            _ = try? persist()
        }
    }

    private func syncIfDeferred() throws(StateStoreError) {
        guard log.isDurable else { return }
        try store.syncTransactions()
        scheduledSync.take()?.cancel()
    }
}

// MARK: - Commands

extension PinsetDriver {
    /// Appends a command once and returns its outcome after it was applied and saved here.
    ///
    /// Repeating a call with the same request ID is safe at any time and gives the same outcome.
    ///
    /// - Throws: `refused` or `closed` when the command is certainly not in the log,
    ///   `unknownOutcome` when it may be, also when the calling task is cancelled.
    package nonisolated func append(
        _ command: Command, as requestID: RequestID, if condition: LeaseCondition? = nil
    ) async throws(LogError) -> Outcome {
        let command = attributing(command)
        let bytes = command.encoded
        guard bytes.count <= Self.commandByteLimit else {
            throw .refused(
                requestID,
                .commandTooLarge(byteCount: bytes.count, limit: Self.commandByteLimit))
        }
        let place = try pending.expect(requestID)
        defer { pending.leave(place, of: requestID) }
        let start = ContinuousClock.now
        defer { Self.commitLatency.recordSeconds(start.duration(to: .now) / .seconds(1)) }
        var proposal = Proposal(
            requestID: requestID, time: clock(), command: command, commandBytes: bytes)
        proposal.condition = condition
        let known: LogIndex?
        do throws(LogError) {
            known = try await log.propose(proposal)
        } catch {
            switch error {
            case .refused(_, .leaseChanged), .refused(_, .late):
                guard let outcome = try await earlierOutcome(of: requestID) else { throw error }
                return outcome
            default: throw error
            }
        }
        if let known {
            // Nobody tells of an entry again that was applied before this call began.
            try await waitUntilApplied(known)
            if let outcome = await settledAnswer(to: requestID) { return outcome }
        }
        return try await place.value(
            ifCancelled: .unknownOutcome(requestID, cause: "the caller was cancelled"))
    }

    /// An earlier attempt may have been appended, and trimmed from the log since.
    private nonisolated func earlierOutcome(of requestID: RequestID) async throws(LogError)
        -> Outcome?
    {
        do throws(LogError) {
            try await waitUntilApplied(log.newestIndex())
        } catch {
            throw .unknownOutcome(requestID, cause: "\(error)")
        }
        return await settledAnswer(to: requestID)
    }

    private nonisolated func attributing(_ command: Command) -> Command {
        let actors = AuditActor.current
        guard command.needsActor, !actors.isEmpty else { return command }
        return .attributed(command, by: actors)
    }

    private func settledAnswer(to requestID: RequestID) -> Outcome? {
        state.settledAnswer(to: requestID)
    }

    /// A fresh request ID. Make one per intent, not per attempt.
    package nonisolated func makeRequestID() -> RequestID {
        // The system's generator: IDs of different peers and of different lives must not meet.
        var random = SystemRandomNumberGenerator()
        return RequestID(
            proposerIndex: pending.applied, high: random.next(), low: random.next())
    }

    /// Appends a command under a fresh request ID.
    package nonisolated func append(_ command: Command) async throws(LogError) -> Outcome {
        try await append(command, as: makeRequestID())
    }
}

// MARK: - The log and the state file

extension PinsetDriver {
    package nonisolated var statePath: String { store.path }

    package nonisolated func isSettled() throws -> Bool { try store.isSettled() }

    /// A power failure may undo it, which only repeats the cautious comparison.
    package nonisolated func markSettled() throws { try store.settle() }

    package nonisolated func newestIndex() async throws(LogError) -> LogIndex {
        try await log.newestIndex()
    }

    /// Shows others that `peer` is there until the task is cancelled; see `ClusterLog`.
    package nonisolated func keepAlive(
        _ peer: PeerID, showing sign: LifeSign,
        began: @escaping @Sendable (UInt64) async throws -> Void
    ) async throws {
        try await log.keepAlive(peer, showing: sign, began: began)
    }

    package nonisolated func livePeers() async throws(LogError) -> [PeerID: LifeSign]? {
        var responded = false
        defer { logResponded.store(responded, ordering: .relaxed) }
        let peers = try await log.livePeers()
        responded = true
        return peers
    }

    /// Whether the latest liveness query succeeded. If not, peer statuses in the state may be stale.
    package nonisolated var isLogReachable: Bool { logResponded.load(ordering: .relaxed) }

    /// Whether the log responds now.
    package nonisolated func probeLog() async -> Bool {
        // The tasks that wait for the log report the cause.
        _ = try? await livePeers()
        return isLogReachable
    }

    /// Lets the log forget what is saved here and by everyone who may need it; see `ClusterLog`.
    package nonisolated func trimLog(through index: LogIndex) async throws(LogError) {
        try await persist()
        try await log.trim(through: index)
    }
}

// MARK: - Reads

extension PinsetDriver {
    /// Lets `body` look at the state, between two batches.
    ///
    /// The log waits meanwhile: take out what is needed and return. A copy of the whole state that
    /// outlives the call makes the next command copy what it changes, however large.
    ///
    /// - Throws: `LogError.closed` after a failure, since the state in memory may then be ahead of
    ///   the disk; or what `body` throws.
    package nonisolated func read<Result: Sendable>(
        _ level: ReadLevel, _ body: @Sendable (PinsetState) throws -> Result
    ) async throws -> Result {
        switch level {
        case .applied, .committed:
            if let result = try published.read(acceptingTentative: level == .applied, body) {
                return result
            }
        case .plain: break
        case .linearizable: try await waitUntilApplied(log.newestIndex())
        }
        let start = ContinuousClock.now
        guard let result = try published.readIfIdle(body) else { return try await readSaved(body) }
        if start.duration(to: .now) > Self.shortReadLimit { await Task.yield() }
        return result
    }

    private func readSaved<Result: Sendable>(
        _ body: @Sendable (PinsetState) throws -> Result
    ) throws -> Result {
        if let closed { throw closed }
        return try published.readInTurn(body)
    }

    /// Waits until everything up to and including `index` is applied and saved here.
    package nonisolated func waitUntilApplied(_ index: LogIndex) async throws(LogError) {
        guard let place = try pending.expect(index) else { return }
        defer { pending.leave(place) }
        try await place.value(ifCancelled: .closed(cause: "the caller was cancelled"))
    }

    /// How far this peer's state is behind the log, as far as it knows without asking anyone.
    package nonisolated var position: LogPosition {
        let applied = pending.applied
        return LogPosition(applied: applied, newestKnown: max(applied, log.newestKnownIndex))
    }

    /// How many uploads that a peer coordinated have ended, as this process has seen.
    package func endings(of coordinator: PeerID) -> [UploadRecord.Ending: Int] {
        endings[coordinator] ?? [:]
    }

    /// Hints of what changes from now on, for one consumer.
    package func effects() -> EffectStream {
        let inbox = EffectInbox()
        if closed == nil { inboxes.append(inbox) } else { inbox.finish() }
        return EffectStream(inbox: inbox)
    }

    /// A digest of the whole state, equal on all peers at the same applied index.
    ///
    /// Reads every row while the log waits.
    package func stateDigest() throws(LogError) -> StateDigest {
        if let closed { throw closed }
        return StateDigest(appliedIndex: state.appliedIndex, digest: state.digest())
    }
}
