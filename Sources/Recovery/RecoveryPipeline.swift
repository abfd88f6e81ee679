import ClusterCore
import EtcdSupervisor
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ReplicatedLog
import ShardStorage

/// Replaces the state of a server in four steps: survey, plan, install and report (RFC 0034). The
/// commands only select its inputs. The caller has locked the data directory.
package struct RecoveryPipeline {
    package enum Source {
        /// Rebuilds the state from this server's disks and from the survey files of the others.
        ///
        /// - `keepsTokens`: Those of the state that is being replaced stay valid.
        case disks(surveys: [String], keepsTokens: Bool)
        /// Continues this peer's state, after the rest of the log if its etcd is intact.
        case ownState(keepsLog: Bool)
        case backup
        case export(PinsetState, path: String)
    }

    /// What is installed, and what the operator is told afterwards.
    private struct Plan {
        let state: PinsetState
        /// The last position that the previous log had.
        let applied: LogIndex
        var isChanged = true
        var unseen: [ClusterFact.Holder] = []
        let lines: () throws -> [String]
    }

    private let server: RecoveringServer
    private let backup: StateFiles?
    private let log: (etcd: ManagedEtcd?, open: () -> EtcdLog)?
    private let report: @Sendable (String) -> Void

    private var files: StateFiles { StateFiles(in: server.directory) }

    /// - Parameters:
    ///   - log: `nil` for a standalone daemon. Its `etcd` is `nil` if that is external.
    ///   - report: Receives the progress and the report line by line, from any thread.
    package init(
        _ server: RecoveringServer, backup: String? = nil,
        log: (etcd: ManagedEtcd?, open: () -> EtcdLog)? = nil,
        report: @escaping @Sendable (String) -> Void
    ) {
        (self.server, self.backup, self.log, self.report) = (
            server, backup.map(StateFiles.init), log, report
        )
    }

    /// - Returns: The last position of the previous log that the new state has.
    @discardableResult
    package func run(from source: Source) async throws -> LogIndex {
        try files.checkSpace(besides: backup)
        let saved = try loadBackup()
        var surveys: [ServerSurvey] = []
        if case .disks(let paths, _) = source {
            surveys = try server.loadSurveys(paths)
            surveys.insert(try await server.survey(besides: saved, report: report), at: 0)
        }
        let facts =
            surveys.isEmpty ? try server.loadFacts() : FactTable(surveys.flatMap(\.facts.all))
        let (plan, history) = try await beginLog(for: source) { own in
            try self.plan(source, surveys: surveys, facts: facts, backup: saved, own: own)
        }
        let former = try await install(plan, facts: facts, in: history)
        for line in try plan.lines() { report(line) }
        if let former { report("moved the previous state to \(former)") }
        report(RecoveryReport.pendingNote)
        return plan.applied
    }

    /// Prepares this server to join a recovered cluster, whose state it then downloads.
    ///
    /// - Parameter leaveLog: Discards what the server has of the previous log.
    package func discardState(leaveLog: () throws -> Void = {}) throws {
        try DiskJournal.replay(in: server.directory)
        try beginRecovery(facts: FactTable())
        try leaveLog()
        let former = try files.setAside()
        try FileSystem.removeTree(server.directory + "/snapshots")
        try AdoptionFiles(in: server.directory).noteRecovery()
        if let former { report("the previous state was moved to \(former)") }
        report(RecoveryReport.pendingNote)
    }

    // MARK: Plan

    private func loadBackup() throws -> PinsetState? {
        do {
            return try backup?.load(through: files)
        } catch {
            throw RebuildError.badBackup(path: backup?.path ?? "", cause: "\(error)")
        }
    }

    private func plan(
        _ source: Source, surveys: [ServerSurvey], facts: FactTable, backup saved: PinsetState?,
        own: StateStore?
    ) throws -> Plan {
        let now = LogTime.wallClock()
        let continued: ContinuedState
        switch source {
        case .disks(_, let keepsTokens):
            return try planRebuild(
                surveys, facts: facts, backup: saved, keepsTokens: keepsTokens, at: now)
        case .ownState:
            let state = try own?.loadState() ?? PinsetState()
            let records = server.loadRecords(after: state.appliedIndex, report: report)
            continued = try ContinuedState(state, from: .survivor(records), facts: facts, at: now)
        case .backup:
            continued = try ContinuedState(try checked(saved), from: .backup, facts: facts, at: now)
        case .export(let state, let path):
            try server.checkHasAllRoots(state, from: path)
            continued = try ContinuedState(state, from: .export, facts: facts, at: now)
        }
        return Plan(
            state: continued.state, applied: continued.applied, isChanged: continued.isChanged
        ) {
            RecoveryReport.lines(for: continued, backup: backup?.directory)
        }
    }

    private func checked(_ saved: PinsetState?) throws -> PinsetState {
        let folder = backup?.directory ?? ""
        guard let saved else { throw RecoveryError.emptyBackup(path: folder) }
        guard saved.peer(server.peer) != nil else {
            throw RecoveryError.notAMember(server.peer, backup: folder)
        }
        if let own = try files.loadUsableIndex(report: report), own > saved.appliedIndex {
            throw RecoveryError.newerState(
                path: files.path, index: own, backupIndex: saved.appliedIndex)
        }
        return saved
    }

    private func planRebuild(
        _ surveys: [ServerSurvey], facts: FactTable, backup saved: PinsetState?, keepsTokens: Bool,
        at now: LogTime
    ) throws -> Plan {
        if keepsTokens, let backup, saved == nil {
            throw RecoveryError.emptyBackup(path: backup.directory)
        }
        if log != nil {
            let count = Set(surveys.flatMap(\.newest.keys)).count
            guard count > 0 || !facts.isEmpty else { throw RecoveryError.nothingFound }
            report("rebuilding the state from \(count) records")
        }
        var previous: PinsetState?
        do {
            if keepsTokens || saved == nil { previous = try files.load(through: files) }
        } catch {
            report("cannot compare with the previous state: \(error)")
        }
        let rebuild = try StateRebuild(
            surveys, backup: saved, previous: keepsTokens ? previous : nil,
            version: server.maxVersion, at: now)
        try surveys[0].setAsideFiles(
            unusedBy: rebuild.state, in: files.makeFormerFolder, report: report)
        return Plan(
            state: rebuild.state, applied: rebuild.state.appliedIndex, unseen: rebuild.unseen
        ) { [previous] in
            let report = RecoveryReport(
                state: rebuild.state, facts: facts, previous: saved ?? previous,
                isFromBackup: saved != nil,
                revoked: try RevokedTokens.revived(in: rebuild.state, directory: server.directory),
                suspended: rebuild.suspended, conflicts: rebuild.conflicts,
                missing: rebuild.missing,
                unseen: rebuild.unseen, hasUnsequencedRecords: rebuild.hasUnsequencedRecords,
                time: now)
            return report.lines + (keepsTokens ? report.namelessOwnerLines : [])
                + (log == nil ? try report.keyLines(of: server.peer) : [])
        }
    }

    // MARK: Install

    /// Makes a plan while the previous log can still be read, and begins the new one. This fails
    /// while the cluster is running.
    private func beginLog(for source: Source, _ makePlan: (StateStore?) throws -> Plan) async throws
        -> (Plan, LogHistory?)
    {
        guard let (etcd, openLog) = log else { return (try makePlan(nil), nil) }
        let log = openLog()
        guard let etcd else {
            let plan = try makePlan(nil)
            // The key of a peer that was killed lasts for some seconds.
            let deadline = ContinuousClock.now + .seconds(15)
            while let running = try await log.livePeers()?.keys.min() {
                guard .now < deadline else { throw RecoveryError.stillRunning(running) }
                try await Task.sleep(for: .milliseconds(500))
            }
            let history = try await log.begin(at: plan.state.appliedIndex)
            return (plan, history)
        }
        var (store, startsEmpty): (StateStore?, Bool) = (nil, true)
        if case .ownState(let keepsLog) = source {
            (store, startsEmpty) = (
                try openOwnState(
                    mayBeEmpty: keepsLog && FileSystem.loadStatus(etcd.settings.directory) != nil),
                !keepsLog
            )
        }
        let replay = store.map { store in
            { () async throws in
                do {
                    try await store.replay(openLog())
                } catch let error as LogError {
                    report("warning: cannot apply the rest of the log: \(error)")
                }
            }
        }
        var plan: Plan?
        let history = try await etcd.recoverAlone(
            startsEmpty: startsEmpty, log: log, replay: replay
        ) {
            let made = try makePlan(store)
            plan = made
            let index = made.state.appliedIndex
            if index.epoch > 0, index.isFirstOfEpoch {
                return .init(after: made.applied, epoch: index)
            }
            if startsEmpty {
                report("advancing the new etcd past log index \(index); this may take a while")
            }
            return .init(after: index, epoch: nil)
        }
        guard let plan else { preconditionFailure("a log begins after its plan") }
        if !plan.isChanged { try store?.setHistory(history) }
        try store?.close()
        return (plan, history)
    }

    /// An etcd that still has the entire log can fill an empty state.
    private func openOwnState(mayBeEmpty: Bool) throws -> StateStore {
        let store = try StateStore(path: files.path)
        guard try !mayBeEmpty && store.loadState().members.isEmpty else { return store }
        try store.close()
        throw RecoveryError.emptyState(path: files.path)
    }

    /// Puts the new state in place atomically, when all of it is on disk.
    ///
    /// - Returns: The folder of the previous state.
    private func install(_ plan: Plan, facts: FactTable, in history: LogHistory?) async throws
        -> String?
    {
        if plan.isChanged {
            for failure in try await files.prepare(
                plan.state, history: history, facts: facts, backup: backup)
            {
                report("warning: audit entries that only this file has are lost: \(failure)")
            }
        }
        try beginRecovery(facts: facts, unseen: plan.unseen)
        guard plan.isChanged else { return nil }
        let former = try files.commit()
        // All shards are read soon.
        try FileSystem.removeFile(Scrubber.noteFile(in: server.directory))
        try AdoptionFiles(in: server.directory).noteRecovery()
        try FileSystem.synchronizeDirectory(server.directory)
        return former
    }

    private func beginRecovery(facts: FactTable, unseen: [ClusterFact.Holder] = []) throws {
        let directory = server.directory
        try PendingRecovery.begin(in: directory, unseen: unseen)
        try RevokedTokens.add(facts.all(.token), in: directory)
        try LocalClock.restoreReading(in: directory, from: facts)
        guard server.cluster != nil else { return }
        try LocalClock.restoreReading(in: directory, from: server.diskPaths)
        // The recovered state may not list this peer, which is then not a removed one.
        try MembershipMarker(in: directory).remove()
    }
}
