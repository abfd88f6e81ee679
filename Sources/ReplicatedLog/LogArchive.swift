import AsyncSupport
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import Synchronization

/// The log is short and the archive of each peer long: who was away for longer than the log reaches
/// back goes on from another peer's state.
package final class LogArchive: StateHistory {
    private let id: PeerID
    private let driver: PinsetDriver
    private let snapshots: SnapshotFiles
    private let client: (any PeerNetwork)?
    private let keptCommandCount: Int
    private let workers: WorkerPool
    private let log: Logger
    private let isReplaying = Mutex(false)

    package init(
        id: PeerID, driver: PinsetDriver, snapshots: SnapshotFiles, client: (any PeerNetwork)?,
        keptCommandCount: Int, workers: WorkerPool, log: Logger
    ) {
        self.id = id
        self.driver = driver
        self.snapshots = snapshots
        self.client = client
        self.keptCommandCount = keptCommandCount
        self.workers = workers
        self.log = log
    }

    /// Bytes of commands the log keeps at most; an etcd has two gibibytes for everything.
    private static let keptByteCount = 256 << 20
    /// Commands between two snapshots of the state. The archive holds twice as many, so one of them is
    /// always continued by it.
    private static let snapshotDistance = DiskSeam.limit(500_000, "SNAPSHOT")

    /// Applies the log, for as long as the peer runs.
    package func applyLog() async throws {
        guard client != nil else { return try await driver.run() }
        try await driver.run { try await self.fetchSnapshot() }
    }

    /// Brings a state from any peer that is there; waits for one.
    private func fetchSnapshot() async throws -> PinsetState {
        try await Backoff().poll {
            do {
                for (peer, sign) in try await driver.livePeers() ?? [:] where peer != id {
                    do {
                        return try await fetchSnapshot(of: peer, at: sign.address)
                    } catch let error as PeerError {
                        log.warning(
                            "cannot fetch a state snapshot from a server",
                            metadata: ["error": "\(error)"])
                    }
                }
                log.warning(
                    "this server needs a state snapshot, but no other server can provide one")
            } catch let error as LogError where error.isPassing {
                log.warning("waiting for the cluster log", metadata: ["cause": "\(error)"])
            }
            return nil
        }
    }

    private func fetchSnapshot(of peer: PeerID, at address: String) async throws -> PinsetState {
        guard let client else { preconditionFailure("a snapshot comes from another peer") }
        return try await snapshots.receive { path in
            try await client.saveState(of: peer, at: address, to: path)
            let state = try await QueueExecutor(label: "state-arriving").perform { [snapshots] in
                let state = try StateSnapshot.load(from: path)
                // It is what the archive begins with from now on.
                try snapshots.keep(path, at: state.appliedIndex)
                return state
            }
            guard state.rules.isAudited else { return state }
            // Before the state is adopted, so that the trail never has a gap.
            try await driver.completeAuditTrail(through: state.appliedIndex) {
                try await client.auditEntries(after: $0, of: peer, at: address)
            }
            return state
        }
    }

    /// The state on which a placement decision was made. Waits briefly for another replay.
    ///
    /// - Throws: As `state(at:)`.
    package func state(before decision: KeptDecision) async throws -> PinsetState {
        let index = LogIndex(rawValue: max(1, decision.logIndex.rawValue) - 1)
        let deadline = ContinuousClock.now + .seconds(3)
        while true {
            do {
                return try await state(at: index)
            } catch is HistoryInUse where ContinuousClock.now < deadline {
                try await Task.sleep(for: .milliseconds(50))
            }
        }
    }

    /// The state as it was after a command, from the archived log.
    ///
    /// - Throws: `HistoryInUse`, or `StateReplayError` when the archive does not reach back so far.
    package func state(at index: LogIndex) async throws -> PinsetState {
        // Each takes the memory of a whole state, and up to a million commands.
        guard
            isReplaying.withLock({ isReplaying in
                defer { isReplaying = true }
                return !isReplaying
            })
        else { throw HistoryInUse() }
        defer { isReplaying.withLock { $0 = false } }
        return try await replayArchive(of: driver.store, from: snapshots, through: index)
    }

    /// The earliest index of which `state(at:)` knows.
    package func firstKnownIndex() async throws -> LogIndex {
        let trimmed = try await driver.store.archiveTrimmedThrough()
        return trimmed == .beforeFirst
            ? trimmed : snapshots.oldestIndex(from: trimmed) ?? driver.position.applied
    }

    /// The state as of now, as the lines of a snapshot in a file that goes when it is closed.
    package func openSnapshot() async throws -> FileDescriptor {
        let snapshot = try await snapshots.takeTransient(of: driver.store)
        try await driver.persist()
        return snapshot
    }

    /// Shortens the log when this peer is the one to do it, and keeps a snapshot that the archive
    /// continues.
    package func maintain() async throws {
        try await snapshotIfFar()
        try await shortenLog()
    }

    private func snapshotIfFar() async throws {
        let begun = try await driver.store.archiveTrimmedThrough()
        let applied = driver.position.applied
        let last = snapshots.newestIndex ?? begun
        if applied.rawValue - min(last, applied).rawValue >= UInt64(Self.snapshotDistance) {
            try await snapshots.take(of: driver.store)
            try await driver.persist()
        }
        try await workers.run { [snapshots] in try snapshots.removeOld(before: begun) }
    }

    /// Only what every peer that is up has synced is forgotten, unless one of them is so far behind that
    /// the log would fill its etcd; it gets a snapshot then, as one that was away.
    private func shortenLog() async throws {
        guard let client else { return }
        let members = try await driver.read { $0.members.filter { $0.status == .up } }
        guard members.first?.peer == id,
            var end = try await driver.store.indexBeforeNewest(
                keptCommandCount, byteCount: Self.keptByteCount)
        else { return }
        // So much is kept for those who are behind, and for who does not answer.
        let floor =
            try await driver.store.indexBeforeNewest(
                keptCommandCount * 4, byteCount: Self.keptByteCount * 2) ?? .beforeFirst
        for member in members where member.peer != id && end > floor {
            do {
                end = min(
                    end, max(floor, try await client.appliedIndex(of: member, within: .seconds(30)))
                )
            } catch is PeerError {
                end = floor
            }
        }
        try await driver.trimLog(through: end)
    }
}
