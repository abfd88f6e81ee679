import AsyncSupport
import Foundation
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardStorage
import Synchronization

/// Verifies the files of one holder periodically, and reports those that are corrupt or missing.
/// Files that a reader or a repair suspects come first.
///
/// It never removes anything: a corrupt file stays until it has been replaced (RFC 0012).
final class DiskScrubber: BackgroundWorker {
    /// During uploads, and while its disk has other work, it reads this many times more slowly.
    private static let deference = 4.0
    /// Least time between two inspections of the suspect copies.
    private static let interval = Duration.seconds(1)
    /// Longest sleep without a signal. Rounds are due by the wall clock, which can jump.
    private static let idleInterval = Duration.seconds(30)
    /// Least time between two notes of where it stands. What takes less is read again after a restart.
    private static let noteInterval = Duration.seconds(60)
    /// Pause after each file of a long scheduled round, so that tiny shards do not occupy a core.
    private static let filePause = Duration.milliseconds(50)
    /// Holdings fetched in one read of the state.
    private static let sliceCount = 256

    let monitor = WorkerMonitor(name: "scrub")
    private let environment: TransferEnvironment
    private let dataDirectory: LocalStorage
    /// An operator is waiting for the current round. It changes under the lock of `round`.
    private let isRequested = Atomic(false)
    private let requests = WakeSignal()
    private let bytesPerSecond: Int?
    private let period: Duration
    /// In the data directory, so that an idle disk gets no writes.
    private let path: String
    /// Its own, so that reading and hashing stand back for all other work.
    private let workers: WorkerPool
    private let round: Mutex<ScrubRound>

    var peer: PeerID { environment.id }
    private var driver: any ReplicatedState { environment.driver }
    private var store: ShardStore { environment.storage.store }
    private var log: Logger { environment.log }
    private var isDisk: Bool { peer != environment.identity.peer }

    /// Reads the data directory. The parameters are those of `Scrubber`.
    init(
        _ environment: TransferEnvironment, dataDirectory: LocalStorage, bytesPerSecond: Int?,
        period: Duration
    ) throws {
        self.environment = environment
        self.dataDirectory = dataDirectory
        self.bytesPerSecond = bytesPerSecond
        self.period = period
        let disk = environment.id == environment.identity.peer ? nil : environment.id
        let path = Scrubber.noteFile(in: dataDirectory.store.dataDirectory, disk: disk)
        self.path = path
        if disk == nil {
            workers = try WorkerPool(name: "scrub", threadCount: 1, niceness: 19)
        } else {
            workers = try WorkerPool(
                disk: environment.storage.store.dataDirectory, name: "scrub", threadCount: 1,
                niceness: 19)
        }
        let known = try FileSystem.loadStatus(path).map { _ in try FileSystem.loadFile(path) }
        // A note that cannot be read costs a round that begins too early.
        let round = known.flatMap { try? JSONDecoder().decode(ScrubRound.self, from: Data($0)) }
        self.round = Mutex(round ?? ScrubRound())
    }

    /// The current round, or the last one.
    var state: ScrubRound { round.withLock(\.self) }

    /// Begins a round now. It replaces a scheduled round, whose findings predate the request. A
    /// requested round continues, so that repeated requests cannot keep it from its last files.
    func begin() {
        round.withLock {
            if !isRequested.exchange(true, ordering: .relaxed) { $0 = $0.successor(at: Date()) }
        }
        requests.signal()
    }

    /// Changes the round that began at `start`.
    ///
    /// - Returns: `false` if another round has replaced it.
    @discardableResult
    private func updateRound(of start: Date?, _ change: (inout ScrubRound) -> Void) -> Bool {
        round.withLock {
            guard $0.beganAt == start else { return false }
            change(&$0)
            return true
        }
    }

    private func beginRound() {
        round.withLock { if $0.isOver { $0 = $0.successor(at: Date()) } }
    }

    /// Reads until the task is cancelled, which ends it even if a disk hangs.
    func run() async throws {
        try await withTaskCancellationHandler {
            try await withThrowingDiscardingTaskGroup { group in
                group.addTask { try await self.followSuspicions() }
                group.addTask { try await self.makeRounds() }
            }
        } onCancel: {
            if isDisk { workers.fail(with: CancellationError()) }
        }
    }

    // MARK: One copy

    enum Finding {
        case whole, damaged
        /// The state does not list it, or another file has just taken its place.
        case none
    }

    /// Reads a file, if the state lists it, and corrects the state if it disagrees.
    func inspect(_ copy: ShardCopyID) async throws -> Finding {
        let losses = LossReport(environment)
        let finding = try await inspect(copy, reportingTo: losses)
        try await losses.send()
        return finding
    }

    /// Earlier losses are sent as soon as a file can be read, so only those of missing files wait.
    private func inspect(
        _ copy: ShardCopyID, reportingTo losses: LossReport,
        pace: (Int) async throws -> Void = { _ in }
    ) async throws -> Finding {
        func whenRead(_ byteCount: Int) async throws {
            try await losses.send()
            try await pace(byteCount)
        }
        let (record, isGood) = try await driver.read { [id = peer] state in
            let listed = state.shard(copy.shard)?.copy(on: id)
            let record = listed?.generation == copy.generation ? state.shard(copy.shard) : nil
            return (record, listed?.isGood == true)
        }
        guard let description = record?.description else { return .none }
        let lastClaim = store.lastClaim(on: copy)
        do {
            guard try await read(copy, description, whenRead) else { return .none }
        } catch is ShardFileError {
            // Memory may have erred: what counts is what is found twice.
            do {
                guard try await read(copy, description, whenRead) else { return .none }
            } catch let error as ShardFileError {
                // The files of an unmounted disk are intact when it returns.
                try await workers.run { [store] in try store.requireReadableDisk() }
                guard store.condemn(copy, lastClaim: lastClaim) else { return .none }
                monitor.recordFailure(error)
                try await losses.add(copy, isListedAsIntact: isGood, cause: error)
                return .damaged
            }
        }
        store.acquit(copy)
        if !isGood {
            log.notice(
                "local replica is intact again", metadata: ["shard": "\(copy.shard)"])
            try await driver.appendPersistently(
                .markWhole(peer, shard: copy.shard, generation: copy.generation), logger: log)
        }
        return .whole
    }

    /// Reads a file that the state does not list.
    func isIntact(unlisted copy: ShardCopyID, _ description: ShardDescription) async throws -> Bool
    {
        do {
            return try await read(copy, description) { _ in }
        } catch let error as ShardFileError {
            log.warning("cannot reuse a corrupt shard file", metadata: ["error": "\(error)"])
            return false
        }
    }

    /// - Returns: `false` when the copy is none any more.
    private func read(
        _ copy: ShardCopyID, _ description: ShardDescription, _ whenRead: (Int) async throws -> Void
    ) async throws -> Bool {
        let inspection = try await workers.run { [store] in
            try store.inspect(copy, description)
        }
        guard let inspection else { return false }
        while case let count = try await workers.run({ try inspection.advance() }), count > 0 {
            try await whenRead(count)
        }
        return true
    }

    // MARK: What somebody has met

    private func followSuspicions() async throws {
        while true {
            let losses = LossReport(environment)
            for copy in store.suspectCopies {
                try await tolerating { _ = try await self.inspect(copy, reportingTo: losses) }
            }
            try await losses.send()
            try await Task.sleep(for: Self.interval)
            if store.suspectCopies.isEmpty {
                try await store.suspicions.wait(atMost: Self.idleInterval)
            }
        }
    }

    /// Reports an error of the process or of the whole disk, which says nothing about a file.
    ///
    /// - Returns: Whether `body` has succeeded.
    @discardableResult
    private func tolerating(_ body: () async throws -> Void) async throws -> Bool {
        do {
            try await body()
            monitor.recordSuccess(count: 0)
            return true
        } catch let error as IOError {
            monitor.recordFailure(error)
            log.warning(
                "cannot verify a local replica", metadata: ["error": "\(error)"])
            return false
        }
    }

    // MARK: Rounds

    private func makeRounds() async throws {
        guard let bytesPerSecond else { return monitor.disable() }
        // The start has just compared the records and facts.
        var isFirst = true
        while true {
            while !isDue { try await requests.wait(atMost: min(Self.idleInterval, period / 4)) }
            // One that was cut off goes on.
            beginRound()
            if !isDisk, !exchange(&isFirst, with: false) || isRequested.load(ordering: .relaxed) {
                environment.reconciler.facts.scrub()
                try await environment.reconciler.recorder.scrub()
            }
            try await makeRound(bytesPerSecond)
        }
    }

    private var isDue: Bool {
        let round = state
        guard let began = round.beganAt, round.isOver else { return true }
        // A clock that was put back must not keep the next one away.
        return !(0..<TimeInterval(period.components.seconds)).contains(
            Date().timeIntervalSince(began))
    }

    private func makeRound(_ bytesPerSecond: Int) async throws {
        let begin = ContinuousClock.now
        let start = state.beganAt
        var noted = begin
        while case (let copies, let total) = try await nextSlice(), !copies.isEmpty {
            let losses = LossReport(environment)
            for copy in copies {
                let done = round.withLock { $0.wholeCount + $0.damagedCount }
                monitor.setBacklog(max(1, total - done))
                monitor.setProgress("verifying \(copy.shard)")
                // A round must not end with a file that it has not judged.
                while try await !tolerating({
                    try await scrub(copy, bytesPerSecond, inRoundOf: start, reportingTo: losses)
                }) {
                    try await Task.sleep(for: Self.interval)
                }
                guard updateRound(of: start, { $0.last = copy.shard.description }) else {
                    return try await losses.send()
                }
                if noted.duration(to: .now) >= Self.noteInterval {
                    try await note()
                    noted = .now
                }
                if total > Self.sliceCount, !isRequested.load(ordering: .relaxed) {
                    try await Task.sleep(for: Self.filePause)
                }
            }
            try await losses.send()
        }
        monitor.setBacklog(0)
        monitor.setProgress(nil)
        let hasEnded = updateRound(of: start) {
            $0.endedAt = Date()
            isRequested.store(false, ordering: .relaxed)
        }
        guard hasEnded else { return }
        if begin.duration(to: .now) >= Self.noteInterval { try await note() }
        let found = state
        if found.wholeCount + found.damagedCount == 0 { return }
        log.log(
            level: isDisk && found.damagedCount == 0 ? .debug : .notice, "scrub complete",
            metadata: ["whole": "\(found.wholeCount)", "damaged": "\(found.damagedCount)"])
    }

    /// The next holdings of the round, and the number of all holdings.
    private func nextSlice() async throws -> ([ShardCopyID], Int) {
        let last = state.last.flatMap { try? CID($0) }  // an invalid position restarts the round
        return try await driver.read { [peer] state in
            let copies = state.copies(on: peer, after: last, limit: Self.sliceCount).map {
                ShardCopyID(shard: $0.shard, generation: $0.generation)
            }
            return (copies, state.peer(peer)?.copyCount ?? 0)
        }
    }

    private func scrub(
        _ copy: ShardCopyID, _ bytesPerSecond: Int, inRoundOf start: Date?,
        reportingTo losses: LossReport
    ) async throws {
        let finding = try await inspect(copy, reportingTo: losses) { count in
            updateRound(of: start) { $0.byteCount += count }
            let seconds = Double(count) / Double(bytesPerSecond)
            let isBusy =
                environment.claims.isTakingUploads || isDisk && !environment.storage.workers.isIdle
            let pause = isBusy ? seconds * Self.deference : seconds
            try await Task.sleep(for: .seconds(pause))
        }
        switch finding {
        case .whole: updateRound(of: start) { $0.wholeCount += 1 }
        case .damaged: updateRound(of: start) { $0.damagedCount += 1 }
        case .none: return
        }
        monitor.recordSuccess()
    }

    private func note() async throws {
        let bytes = try JSONEncoder().encode(state)
        try await tolerating {
            try await dataDirectory.workers.run { [path] in
                try FileSystem.saveFile(path, Array(bytes))
            }
        }
    }
}
