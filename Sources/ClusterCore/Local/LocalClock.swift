import Foundation
import Logging
import PeerRuntime
import Pinset
import PosixIO
import ShardStorage
import Synchronization

/// This peer's wall clock and its jumps. The file `clock` carries them across restarts.
package final class LocalClock: Sendable {
    private struct Reading {
        var jumps = ClockJumps(at: .wallClock())
        var instant = ContinuousClock.now
        var saved: (instant: ContinuousClock.Instant, lag: Int64)?
        /// The data directory may have missed jumps that the other peers have seen.
        var isNew = true
    }

    /// Below the tolerance, so that a quick restart is not a jump.
    private static let saveInterval = Duration.seconds(30)

    private let path: String
    private let driver: any ReplicatedState
    private let workers: WorkerPool
    private let log: Logger
    /// Requests and workers read the clock concurrently.
    private let reading = Mutex(Reading())

    init(directory: String, driver: any ReplicatedState, workers: WorkerPool, log: Logger) {
        path = Self.path(in: directory)
        self.driver = driver
        self.workers = workers
        self.log = log
    }

    /// Gives a new data directory the trusted time in the facts as its last reading.
    package static func restoreReading(in directory: String, from facts: FactTable) throws {
        guard let time = facts.trustedTime, try FileSystem.loadStatus(path(in: directory)) == nil
        else { return }
        try saveReading(time, in: directory)
    }

    /// Does the same from the disks, which no daemon may use. Before cluster version 4 they have no
    /// facts, and the time of the newest root record is used.
    package static func restoreReading(in directory: String, from disks: [String]) throws {
        // A disk that cannot be read must not prevent a recovery, and the others have the same fact.
        let facts = ([directory] + disks).compactMap { try? FactFolder(in: $0).loadAll([.clock]) }
        try restoreReading(in: directory, from: FactTable(Array(facts.joined())))
        guard try FileSystem.loadStatus(path(in: directory)) == nil else { return }
        var newest: (sequence: LogIndex, time: LogTime)?
        for folder in [directory] + disks {
            try RootRecords.forEach(in: folder) { _, file in
                guard let file, let time = file.time,
                    file.sequence > newest?.sequence ?? .beforeFirst
                else { return }
                newest = (file.sequence, time)
            }
            // Every disk has all records.
            if let newest { return try saveReading(newest.time, in: directory) }
        }
    }

    private static func saveReading(_ time: LogTime, in directory: String) throws {
        let bytes = Array(try JSONEncoder().encode(ClockJumps(at: time)))
        try FileSystem.saveFile(path(in: directory), bytes)
    }

    private static func path(in directory: String) -> String { directory + "/clock" }

    /// By how many milliseconds jumps and downtime currently postpone deletions.
    package var lagMilliseconds: Int64 { read().jumps.lag }

    /// The size of a jump within the last hour; negative if it went backward.
    package var recentJumpMilliseconds: Int64? { read().jumps.recent?.size }

    /// The lag for other peers to inherit; `nil` if this peer cannot tell yet.
    package var knownLagMilliseconds: Int64? {
        let current = read()
        return current.isNew && current.jumps.lag == 0 ? nil : current.jumps.lag
    }

    var estimate: ClockEstimate { read().jumps.estimate }

    /// Whether `inherit` has yet to be called. Until then, `estimate` may be too late.
    var isNew: Bool { reading.withLock { $0.isNew } }

    /// Compares the clock with the last reading of the previous process, or else with the state.
    func start(isClustered: Bool) async throws {
        let (time, index) = try await driver.read { ($0.logTime, $0.appliedIndex) }
        let saved = await load()
        var jumps = saved ?? ClockJumps(at: time == .zero ? .wallClock() : time)
        jumps.observe(.wallClock(), after: nil, at: index)
        let isNew = isClustered && (saved == nil || index == .beforeFirst)
        reading.withLock { [jumps] in $0 = Reading(jumps: jumps, isNew: isNew) }
    }

    /// Takes over the doubt of the other peers. The state must be current, so that the probation
    /// covers all undo windows.
    func inherit(lag: Int64) {
        let index = driver.position.applied
        _ = read()
        reading.withLock {
            $0.jumps.inherit(lag: lag, at: index)
            $0.isNew = false
        }
    }

    /// Ends probations and saves the reading. Call it periodically.
    func maintain() async throws {
        // A saved reading would keep the next process from inheriting.
        if isNew { return }
        try await driver.read { state in
            self.reading.withLock {
                // Trusting a jump would end the locks that it has skipped.
                let bounds = $0.jumps.estimate
                if state.hasLock(endingAfter: bounds.earliest, through: bounds.latest) { return }
                $0.jumps.endProbations(unless: state.hasUndoWindow(openedBy:))
            }
        }
        let current = read()
        if let saved = current.saved, saved.lag == current.jumps.lag,
            current.instant - saved.instant < Self.saveInterval
        {
            return
        }
        reading.withLock { $0.saved = (current.instant, current.jumps.lag) }
        let bytes = Array(try JSONEncoder().encode(current.jumps))
        do {
            try await workers.run { [path] in try FileSystem.saveFile(path, bytes) }
        } catch let error as IOError {
            // Expiry must work on a full disk. An older reading only postpones deletions for longer.
            log.warning("cannot save the clock reading", metadata: ["error": "\(error)"])
        }
    }

    private func read() -> Reading {
        let index = driver.position.applied
        return reading.withLock { reading in
            // The remainder of a millisecond counts at the next reading.
            let elapsed = Int64((.now - reading.instant) / .milliseconds(1))
            reading.jumps.observe(.wallClock(), after: elapsed, at: index)
            reading.instant += .milliseconds(elapsed)
            return reading
        }
    }

    private func load() async -> ClockJumps? {
        do {
            return try await workers.run { [path] () -> ClockJumps? in
                guard try FileSystem.loadStatus(path) != nil else { return nil }
                return try JSONDecoder().decode(
                    ClockJumps.self, from: Data(try FileSystem.loadFile(path)))
            }
        } catch {
            log.warning(
                "cannot read the last clock reading; using the cluster time instead",
                metadata: ["path": "\(path)", "error": "\(error)"])
            return nil
        }
    }
}
