import AsyncSupport
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardStorage
import Synchronization

/// Keeps the facts of all sources in the data directory and on every online disk (RFC 0034).
///
/// Each folder is brought up to date by itself, so a failed or slow disk holds up no other, and
/// catches up when it returns.
package final class FactRecorder: BackgroundWorker {
    /// One opening of a folder.
    private final class Target: Sendable {
        let storage: LocalStorage
        let lock = AsyncLock()
        /// The folder has all facts up to here.
        let position = Mutex<LogIndex?>(nil)
        let isScrubDue = Atomic(false)

        init(_ storage: LocalStorage) { self.storage = storage }
    }

    private static let interval = Duration.seconds(5)
    /// The longest that a request waits for the disks.
    private static let requestTimeout = Duration.seconds(10)

    package let monitor = WorkerMonitor(name: "facts")
    private let driver: any ReplicatedState
    private let storage: LocalStorage
    private let log: Logger
    private let sources: Mutex<[any FactSource]>
    private let targets = Mutex<[ObjectIdentifier: Target]>([:])

    init(driver: any ReplicatedState, storage: LocalStorage, log: Logger) {
        self.driver = driver
        self.storage = storage
        self.log = log
        sources = Mutex([StateFacts(driver: driver), AuditFacts(driver: driver)])
    }

    /// Call it before the peer starts.
    package func add(_ source: any FactSource) { sources.withLock { $0.append(source) } }

    /// Makes the facts of all applied commands durable. A removal must work on a full disk, so a
    /// failure is only logged, and retried in the background.
    package func record() async {
        do {
            try await update(within: Self.requestTimeout)
        } catch {
            log.warning("cannot record facts; retrying", metadata: ["error": "\(error)"])
        }
    }

    /// Call it before a holder deletes the files of a dropped shard. A recovery that finds them
    /// missing then also finds why, although the holder may still have the records that name them.
    func recordEnds(on holder: LocalStorage) async throws {
        let target = targets.withLock { targets in
            let target = targets[ObjectIdentifier(holder.store)] ?? Target(holder)
            targets[ObjectIdentifier(holder.store)] = target
            return target
        }
        let isDue = try await driver.read { state in
            target.position.withLock { $0 }.map(state.hasEnds(after:)) ?? true
        }
        guard isDue else { return }
        do {
            try await update(target)
        } catch let error as IOError where error.isNoSpace {
            // The deletion frees the space, and the next pass reports a lasting failure.
        }
    }

    /// Makes the next pass compare all facts with every folder, which replaces corrupt pages.
    func scrub() {
        for target in targets.withLock({ $0.values }) {
            target.isScrubDue.store(true, ordering: .relaxed)
        }
    }

    package func run() async throws {
        while true {
            try await monitor.attempt("cannot record facts; retrying", log: log) {
                try await update(within: nil)
            }
            try await Task.sleep(for: Self.interval)
        }
    }

    private func update(within timeout: Duration?) async throws {
        let online = [storage] + storage.disks.all.values
        let current = targets.withLock { targets in
            let pairs = online.map { (ObjectIdentifier($0.store), $0) }
            targets = Dictionary(pairs.map { ($0, targets[$0] ?? Target($1)) }) { first, _ in first
            }
            return Array(targets.values)
        }
        let failure = await withTaskGroup(of: (any Error)?.self) { group in
            for target in current {
                group.addTask { await self.failure(updating: target, within: timeout) }
            }
            return await group.reduce(nil) { $0 ?? $1 }
        }
        if let failure { throw failure }
    }

    private func failure(updating target: Target, within timeout: Duration?) async -> (any Error)? {
        do {
            guard let timeout else {
                try await update(target)
                return nil
            }
            // Unstructured, because the pass must continue when the request stops waiting.
            let result = OneShot<(any Error)?, Never>()
            Task { result.resolve(.success(await failure(updating: target, within: nil))) }
            let timer = Task {
                try await Task.sleep(for: timeout)
                result.resolve(.success(nil))
            }
            defer { timer.cancel() }
            return await result.value()
        } catch {
            // Its supervisor reports the disk.
            return error is DiskOffline ? nil : error
        }
    }

    private func update(_ target: Target) async throws {
        await target.lock.lockIgnoringCancellation()
        defer { target.lock.unlock() }
        let previous = target.position.withLock { $0 }
        let index = try await driver.read { $0.appliedIndex }
        let isScrub = target.isScrubDue.exchange(false, ordering: .relaxed)
        guard previous != index || isScrub else { return }
        let (folder, workers) = (
            FactFolder(in: target.storage.store.dataDirectory), target.storage.workers
        )
        if previous == nil, index.epoch > 0 {
            // What the folder knows and the state does not must be taken in first.
            guard try await workers.runUnlessCancelled({ try folder.loadEpoch() }) >= index.epoch
            else { return }
        }
        for source in sources.withLock({ $0 }) {
            try await source.facts(after: isScrub ? nil : previous) { facts in
                if facts.isEmpty { return }
                try await workers.runUnlessCancelled {
                    try folder.update(with: facts, isAfterGap: previous == nil) {
                        // The next pass then writes all facts.
                        target.position.withLock { $0 = nil }
                    }
                }
            }
            // Listing the folder for every change would cost more than the expired pages.
            guard previous.map({ $0.rawValue / 1024 != index.rawValue / 1024 }) ?? true,
                let (kind, key) = try await source.firstKept()
            else { continue }
            try await workers.runUnlessCancelled { try folder.removePages(kind, below: key) }
        }
        // The data directory is rolled back together with its state.
        if target.storage.store !== storage.store, let mark = try await driver.read({ LogMark($0) })
        {
            try await workers.runUnlessCancelled { try folder.save(mark) }
        }
        target.position.withLock { if $0 == previous { $0 = index } }
    }
}

/// The facts that follow from the state.
private struct StateFacts: FactSource {
    /// IDs examined in one read of the state.
    private static let sliceCount = 4096

    let driver: any ReplicatedState

    func facts(after index: LogIndex?, _ save: ([Fact]) async throws -> Void) async throws {
        try await save(
            driver.read { state in
                let ends = state.tokenEnds.map { TokenEnd(digest: $0.digest, end: $0.end) }
                return ends.map { $0.fact(at: state.appliedIndex) }
                    + [ClusterFact(state).fact(at: state.appliedIndex)]
            })
        if let index, let changed = try await driver.read({ $0.catalogFacts(changedAfter: index) })
        {
            return try await save(changed)
        }
        var last = 0
        while true {
            let slice = try await driver.read { [last] in
                $0.catalogFacts(above: last, limit: Self.sliceCount)
            }
            guard let key = slice.last?.key else { return }
            try await save(slice)
            last = Int(key)
        }
    }
}
