import AsyncSupport
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// Runs a supervisor for each configured disk, and keeps the state informed about them (RFC 0030).
///
/// Whatever all disks need to watch is watched once here, so that an idle disk costs next to nothing.
final class DiskSet: Sendable {
    /// The longest that the daemon's start waits for disks that are making progress.
    private static let startTimeout = Duration.seconds(60)
    /// The longest that a read waits for disks to index new files.
    private static let indexTimeout = Duration.seconds(2)

    private let environment: DiskEnvironment
    private let reporter: DiskReporter
    private let changes = WakeSignal()
    let uploadActivity = UploadActivity()
    /// The scrubber is created after the disks.
    let scrubs = Mutex<(any ScrubProgressSource)?>(nil)
    /// Includes those that are still closing. Requests read it while the list changes.
    private let supervisors = Mutex<[DiskSupervisor]>([])

    init(_ environment: DiskEnvironment) {
        self.environment = environment
        reporter = DiskReporter(environment)
        _ = adopt(environment.settings.paths)
    }

    private var daemon: TransferEnvironment { environment.daemon }
    private var listed: [DiskSupervisor] { supervisors.withLock { $0 }.filter(\.isListed) }
    private var online: [LocalDisk] { listed.compactMap(\.onlineDisk) }

    // MARK: Startup

    /// Runs from the daemon's start until the task is cancelled.
    func run(maintain: @escaping DiskMaintenance) async throws {
        try await environment.removeUnusedCatalogues()
        try await environment.recordDataDirectory()
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await self.watchProgress() }
            group.addTask { try await self.forwardChanges() }
            var (added, hasFailed) = (listed, false)
            while true {
                for supervisor in added {
                    group.addTask {
                        try await supervisor.run(maintain: maintain)
                        self.supervisors.withLock { $0.removeAll { $0 === supervisor } }
                    }
                }
                try await Task.sleep(for: environment.timers.diskScan)
                added = await loadPaths(hasFailed: &hasFailed).map(adopt) ?? []
            }
        }
    }

    /// Lets the disks serve reads from the saved state.
    func openForReading() { advance(to: .awaitingQuorum) }

    /// Call it before the daemon changes anything. A disk that opens later is refused by itself.
    ///
    /// - Throws: `StateRolledBack`.
    func checkState() async throws {
        let deadline = ContinuousClock.now + Self.startTimeout
        // Disks that share a file system must all be known before the first measures its capacity.
        while listed.contains(where: { $0.isOpening && $0.report.pool == nil }), .now < deadline {
            try await Task.sleep(for: .milliseconds(5))
        }
        var newer: [String] = []
        for supervisor in listed where try await supervisor.isNewerThanState() {
            newer.append(supervisor.path)
        }
        guard newer.isEmpty else { throw StateRolledBack(paths: newer) }
    }

    /// Brings the disks online, and reports those that are not. The daemon has joined.
    func start(isStateNew: Bool) async throws {
        try await reporter.configure()
        advance(to: .joined(isStateNew: isStateNew))
        let deadline = ContinuousClock.now + Self.startTimeout
        while listed.contains(where: \.isOpening), .now < deadline {
            try await changes.wait(atMost: environment.timers.diskStall / 5)
        }
        try await reporter.report(listed)
    }

    /// Keeps the state informed until the task is cancelled. Call it after `start`.
    func reportChanges() async throws {
        while true {
            try await reporter.configure()
            try await reporter.report(listed)
            try await changes.wait(atMost: environment.timers.diskProbe)
        }
    }

    private func advance(to stage: DiskEnvironment.Stage) {
        environment.stage.withLock { if case .joined = $0 {} else { $0 = stage } }
        for supervisor in listed { supervisor.wake() }
    }

    // MARK: Requests

    /// Adds the problems of the disks to those of the data directory.
    var status: DiskStatus {
        var status = daemon.reconciler.diskStatus
        status.sharedSettings = environment.settings.shared
        status.keys = environment.settings.keys()
        status.uploads = uploadActivity.snapshot()
        status.scrubs = scrubs.withLock { $0 }?.progress
        let reports = listed.map(\.report)
        status.encryption = reports.filter { $0.pool != nil }
            .reduce(into: ["": environment.settings.directoryEncryption]) {
                $0[$1.path] = $1.encryption
            }
        status.spoolByteCount = daemon.capacity.limits?.spoolByteCount
        status.freeInodeCounts = ([daemon] + online.map(\.transfers)).reduce(into: [:]) {
            $0["\($1.id)"] = $1.capacity.limits?.freeInodeCount
        }
        guard !reports.isEmpty else { return status }
        status.unknownShardCount += online.reduce(0) {
            $0 + $1.reconciler.fileCheck.unknownShardCount
        }
        status.recordErrorsByPath = daemon.storage.roots.mirrors.failures.mapValues { "\($0)" }
        status.rejectedPaths = reporter.rejections(among: reports)
        status.sharedFileSystems = Dictionary(grouping: reports, by: \.pool)
            .filter { $0.key != nil && $0.value.count > 1 }
            .map { $0.value.map(\.path).sorted() }.sorted { $0[0] < $1[0] }
        return status
    }

    /// Makes the blocks of committed roots findable. A slow or failing disk is left behind.
    func makeReadable() async throws {
        let behind = online.filter {
            $0.reconciler.hasUnreadableFiles && $0.storage.workers.stallDuration < Self.indexTimeout
        }
        guard !behind.isEmpty else { return }
        try await withTimeout(Self.indexTimeout) {
            await withDiscardingTaskGroup { group in
                for reconciler in behind.map(\.reconciler) {
                    group.addTask {
                        // The reconciler repeats this, and reports what goes wrong.
                        do { try await reconciler.makeReadable() } catch { reconciler.wake() }
                    }
                }
            }
        }
    }

    /// Tells each disk the changes that concern it.
    ///
    /// - Parameter changes: `nil` if anything may have changed.
    func note(_ changes: ChangeSet?) async throws {
        let disks = online
        guard !disks.isEmpty else { return }
        try await daemon.driver.read { state in
            var listed: [PeerID: Set<CID>] = [:]
            for shard in changes?.shards ?? [] {
                for copy in state.shard(shard)?.copies ?? [] {
                    listed[copy.peer, default: []].insert(shard)
                }
            }
            for disk in disks {
                disk.reconciler.note(changes, listed: listed[disk.id] ?? [], in: state)
            }
        }
    }

    // MARK: Watching

    private func watchProgress() async throws {
        let timers = environment.timers
        while true {
            let all = supervisors.withLock { $0 }
            for supervisor in all { supervisor.checkProgress() }
            try await Task.sleep(for: all.isEmpty ? timers.diskScan : timers.diskTimeout / 30)
        }
    }

    private func forwardChanges() async throws {
        for await hints in await daemon.driver.effects() {
            let changed = hints.isIncomplete ? nil : hints.changes
            if changed?.membership != false || changed?.settings == true { changes.signal() }
            if changed?.settings != false { for supervisor in listed { supervisor.wake() } }
            try await note(changed)
        }
    }

    /// - Parameter hasFailed: Whether the previous call has failed, which it has logged.
    private func loadPaths(hasFailed: inout Bool) async -> [String]? {
        do {
            let paths = try await daemon.storage.workers.run(environment.settings.loadPaths)
            hasFailed = false
            return paths
        } catch {
            if !exchange(&hasFailed, with: true) {
                daemon.log.error(
                    "cannot reload storage.disks; keeping the current disks",
                    metadata: ["error": "\(error)"])
            }
            return nil
        }
    }

    /// Closes the disks that are not among `paths`.
    ///
    /// - Returns: The supervisors of new paths, which the caller runs.
    private func adopt(_ paths: [String]) -> [DiskSupervisor] {
        environment.diskCount.store(paths.count, ordering: .relaxed)
        let dropped = listed.filter { !paths.contains($0.path) }
        for supervisor in dropped { supervisor.unlist() }
        // A path that is listed again waits until its previous supervisor has exited.
        let known = Set(supervisors.withLock { $0 }.map(\.path))
        let added = paths.filter { !known.contains($0) }.map { [changes] path in
            DiskSupervisor(path: path, in: environment) { changes.signal() }
        }
        supervisors.withLock { $0 += added }
        if !dropped.isEmpty || !added.isEmpty { changes.signal() }
        return added
    }
}
