import AsyncSupport
import Foundation
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardStorage
import Synchronization

/// Reads the copies of this peer, one after the other and again and again, and tells the state of those that are
/// damaged or gone. What a reader or a repair has met is looked at first.
///
/// It never removes anything: a damaged copy stays until others have made it good (RFC 0012).
package final class Scrubber: BackgroundWorker {
    /// While uploads are under way, it reads this many times more slowly.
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

    package let monitor = WorkerMonitor(name: "scrub")
    private let peer: PeerID
    private let driver: any ReplicatedState
    private let store: ShardStore
    private let claims: ReplicaClaims
    private let log: Logger
    /// An operator is waiting for the current round.
    private let isRequested = Mutex(false)
    private let requests = WakeSignal()
    private let bytesPerSecond: Int?
    private let period: Duration
    private let path: String
    /// Its own, so that reading and hashing stand back for all other work.
    private let workers: WorkerPool
    private let round: Mutex<ScrubRound>

    /// - Parameters:
    ///   - bytesPerSecond: At least 1; `nil` when it looks only at what others have met.
    ///   - period: Time from the beginning of one round to that of the next.
    package init(
        peer: PeerID, driver: any ReplicatedState, store: ShardStore, claims: ReplicaClaims,
        bytesPerSecond: Int?, period: Duration, log: Logger
    ) throws {
        precondition(bytesPerSecond ?? 1 >= 1, "without a budget nothing is read")
        self.peer = peer
        self.driver = driver
        self.store = store
        self.claims = claims
        self.log = log
        self.bytesPerSecond = bytesPerSecond
        self.period = period
        let path = Self.noteFile(in: store.dataDirectory)
        self.path = path
        workers = try WorkerPool(name: "scrub", threadCount: 1, niceness: 19)
        let known = try FileSystem.loadStatus(path).map { _ in try FileSystem.loadFile(path) }
        // A note that cannot be read costs a round that begins too early.
        let round = known.flatMap { try? JSONDecoder().decode(ScrubRound.self, from: Data($0)) }
        self.round = Mutex(round ?? ScrubRound())
    }

    /// Where it notes how far it is; without that file, it begins.
    package static func noteFile(in dataDirectory: String) -> String {
        dataDirectory + "/scrub.json"
    }

    /// The present round, or the last one.
    package var state: ScrubRound { round.withLock(\.self) }

    /// Begins a round now, unless one is under way.
    ///
    /// - Returns: `false` when this peer makes none.
    package func begin() -> Bool {
        guard bytesPerSecond != nil else { return false }
        isRequested.withLock { $0 = true }
        beginRound()
        requests.signal()
        return true
    }

    private func beginRound() {
        round.withLock { if $0.isOver { $0 = ScrubRound(beganAt: Date()) } }
    }

    /// Reads until the task is cancelled.
    package func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await self.followSuspicions() }
            group.addTask { try await self.makeRounds() }
        }
    }

    // MARK: One copy

    enum Finding {
        case whole, damaged
        /// The state does not list it, or another file has just taken its place.
        case none
    }

    /// Reads a copy whole, if the state lists it, and tells the state when it is not as that says.
    func inspect(
        _ copy: ShardCopyID, whenRead: (Int) async throws -> Void = { _ in }
    ) async throws -> Finding {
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
                guard store.condemn(copy, lastClaim: lastClaim) else { return .none }
                monitor.recordFailure(error)
                log.error("local replica is corrupt", metadata: ["error": "\(error)"])
                if isGood {
                    try await tell(
                        .markDamaged(peer, shard: copy.shard, generation: copy.generation))
                }
                return .damaged
            }
        }
        store.acquit(copy)
        if !isGood {
            log.notice(
                "local replica is intact again", metadata: ["shard": "\(copy.shard)"])
            try await tell(.markWhole(peer, shard: copy.shard, generation: copy.generation))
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

    private func tell(_ command: Command) async throws {
        try await driver.appendPersistently(command, logger: log)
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
            for copy in store.suspectCopies {
                try await tolerating { _ = try await self.inspect(copy) }
            }
            try await Task.sleep(for: Self.interval)
            if store.suspectCopies.isEmpty {
                try await store.suspicions.wait(atMost: Self.idleInterval)
            }
        }
    }

    /// A file that cannot be opened now, say, keeps no other from being read.
    private func tolerating(_ body: () async throws -> Void) async throws {
        do {
            try await body()
            monitor.recordSuccess(count: 0)
        } catch let error as IOError {
            monitor.recordFailure(error)
            log.warning(
                "cannot verify a local replica", metadata: ["error": "\(error)"])
        }
    }

    // MARK: Rounds

    private func makeRounds() async throws {
        guard let bytesPerSecond else { return monitor.disable() }
        while true {
            while !isDue { try await requests.wait(atMost: min(Self.idleInterval, period / 4)) }
            // One that was cut off goes on.
            beginRound()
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
        var noted = begin
        while case (let copies, let total) = try await nextSlice(), !copies.isEmpty {
            for copy in copies {
                let done = round.withLock { $0.wholeCount + $0.damagedCount }
                monitor.setBacklog(max(1, total - done))
                monitor.setProgress("verifying \(copy.shard)")
                try await tolerating { try await scrub(copy, bytesPerSecond) }
                round.withLock { $0.last = copy.shard.description }
                if noted.duration(to: .now) >= Self.noteInterval {
                    try await note()
                    noted = .now
                }
                if total > Self.sliceCount, !isRequested.withLock({ $0 }) {
                    try await Task.sleep(for: Self.filePause)
                }
            }
        }
        monitor.setBacklog(0)
        monitor.setProgress(nil)
        isRequested.withLock { $0 = false }
        round.withLock { $0.endedAt = Date() }
        if begin.duration(to: .now) >= Self.noteInterval { try await note() }
        let found = state
        if found.wholeCount + found.damagedCount == 0 { return }
        log.notice(
            "scrub complete",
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

    private func scrub(_ copy: ShardCopyID, _ bytesPerSecond: Int) async throws {
        let finding = try await inspect(copy) { count in
            round.withLock { $0.byteCount += count }
            let seconds = Double(count) / Double(bytesPerSecond)
            let pause = claims.isTakingUploads ? seconds * Self.deference : seconds
            try await Task.sleep(for: .seconds(pause))
        }
        switch finding {
        case .whole: round.withLock { $0.wholeCount += 1 }
        case .damaged: round.withLock { $0.damagedCount += 1 }
        case .none: return
        }
        monitor.recordSuccess()
    }

    private func note() async throws {
        let bytes = try JSONEncoder().encode(state)
        try await tolerating {
            try await workers.run { [path] in try FileSystem.saveFile(path, Array(bytes)) }
        }
    }
}

/// How far one reading of all copies is.
package struct ScrubRound: Codable, Equatable, Sendable {
    package var beganAt: Date?
    package var endedAt: Date?
    /// The shard that was read last; they come in the order of their CIDs.
    package var last: String?
    package var byteCount = 0
    package var wholeCount = 0
    package var damagedCount = 0

    /// Or none has begun.
    var isOver: Bool { beganAt == nil || endedAt != nil }
}
