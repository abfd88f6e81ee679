import ArgumentParser
import ClusterCore
import EtcdSupervisor
import Foundation
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ReplicatedLog
import ShardStorage

struct RecoverCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "recover",
        abstract: "Recover a cluster or a daemon that has permanently lost its state or quorum.",
        discussion: """
            Stop all peers first. Every form can be interrupted and repeated, and the result deletes \
            no file by itself until `ingest-cli recovery finish`.

            If the state is lost, --from-disks rebuilds it from the records on the disks and leaves \
            the shards in place. Replace a lost data directory with `ingestd init --adopt` first.

            Example, on every server but the first:
              ingestd recover --data ./data --survey two.survey

            On the first (10.0.0.1), with copies of these files:
              ingestd recover --data ./data --from-disks --with two.survey --with three.survey
              ingestd --data ./data

            Then on every other server:
              ingestd recover --data ./data --join 10.0.0.1:9096
              ingestd --data ./data

            If only quorum is lost, use --force-new-cluster instead of the first two steps, on the \
            voter with the highest applied index (see ingestd state check). Commands that only the \
            lost peers had are lost. Versions and draft writes that the state lacks are restored from \
            this peer's root records, and from roots and journal in collected/PEER.
            """)

    @OptionGroup var settings: SettingOptions

    @Flag(help: "Rebuild the state from the disks of this server and of those given with --with.")
    var fromDisks = false

    @Option(
        help: ArgumentHelp("Describe this server's disks in a file, for --with.", valueName: "file")
    )
    var survey: String?

    @Option(
        name: .customLong("with"),
        help: ArgumentHelp(
            "With --from-disks: the survey of another server. Repeat it for each.",
            valueName: "file"))
    var surveys: [String] = []

    @OptionGroup var disks: RebuildDiskOptions

    @Flag(help: "Make this peer the only voter, keeping its etcd data.")
    var forceNewCluster = false

    @Flag(
        help: """
            With --force-new-cluster: start an empty etcd from this peer's applied state. Use it if \
            the peer was not a voter or its etcd does not start. Unapplied commands are lost \
            unless its etcd can still be read.
            """)
    var fromState = false

    @Option(
        help: ArgumentHelp(
            """
            A directory created by `ingestd backup`. With --from-disks, it adds the tokens. With \
            --force-new-cluster, an empty etcd starts from its state, without later versions; use \
            that only before cluster version 4.
            """, valueName: "backup"))
    var fromBackup: String?

    @Option(help: "Join the recovered peer at HOST:PORT (its peer port).")
    var join: String?

    func validate() throws {
        guard [forceNewCluster, join != nil, fromDisks, survey != nil].count(where: { $0 }) == 1
        else {
            throw ValidationError(
                "specify either --force-new-cluster or --join HOST:PORT, or --from-disks or --survey FILE"
            )
        }
        guard fromDisks || surveys.isEmpty else {
            throw ValidationError("--with requires --from-disks")
        }
        guard fromDisks || survey != nil || disks.paths.isEmpty && !disks.skipMissingDisks else {
            throw ValidationError(
                "--disk and --skip-missing-disks require --from-disks or --survey")
        }
        guard forceNewCluster || !fromState else {
            throw ValidationError("--from-state requires --force-new-cluster")
        }
        guard fromBackup == nil || fromDisks || forceNewCluster && !fromState else {
            throw ValidationError(
                "--from-backup requires --force-new-cluster or --from-disks, and cannot be combined with --from-state"
            )
        }
    }

    func run() async throws {
        let log = Logger.daemon(.warning, isJSON: false)
        let data = settings.data
        let lock = try DirectoryLock(data.directory)
        defer { withExtendedLifetime(lock) {} }
        let configuration = try await settings.load()
        if fromDisks || survey != nil { return try await recoverInPlace(configuration, log: log) }
        if join != nil, case .given = configuration.cluster?.etcd {
            try DiskJournal.replay(in: data.directory)
            try discardState(disks: configuration.disks.paths)
            return print("start this peer with: ingestd --data \(data.directory)")
        }
        guard let membership = configuration.cluster, case .managed(var file) = membership.etcd
        else {
            throw ValidationError(
                "\(data.directory) does not belong to a cluster with managed etcd")
        }
        let identity = try PeerIdentity.load(from: data.directory)
        // The operator may move shards and root records before the next start.
        try DiskJournal.replay(in: data.directory)
        let workers = try WorkerPool(name: "recover", threadCount: 1)
        defer { workers.shutDown() }
        let cluster = try ClusterConnection(
            configuration, membership, identity: identity, workers: workers, log: log)
        guard let etcd = cluster.managed else { preconditionFailure("its etcd is managed") }
        if let join {
            let info = try await cluster.peers.clusterInfo(at: join)
            try info.check(cluster: membership.secret.fingerprint, now: .wallClock())
            try await EtcdCompatibility.checkJoin(
                endpoints: info.endpoints, credentials: cluster.credentials, log: log)
            try beginRecovery()
            file.joins = join
            file.endpoints = info.endpoints
            file.hasMember = true
            try file.save(to: data.directory)
            try etcd.settings.forget()
            try discardState(disks: configuration.disks.paths)
            print("this peer will join \(join); start it with: ingestd --data \(data.directory)")
        } else {
            try LocalClock.restoreReading(in: data.directory, from: configuration.disks.paths)
            let applied =
                if let fromBackup {
                    try await recover(from: fromBackup, as: identity.peer, etcd, cluster)
                } else {
                    try await recoverOwnState(etcd, cluster)
                }
            print("recovered at log index \(applied); start with: ingestd --data \(data.directory)")
        }
        print(RecoveryReport.pendingNote)
    }

    /// The state comes anew, from the log or from a peer; shards are found again by it.
    private func discardState(disks: [String]) throws {
        let directory = settings.data.directory
        try beginRecovery()
        try LocalClock.restoreReading(in: directory, from: disks)
        let former = try RebuildCommand.setStateAside(in: directory)
        try FileSystem.removeTree(directory + "/snapshots")
        try AdoptionFiles(in: directory).noteRecovery()
        if let former { print("the previous state was moved to \(former)") }
    }

    /// The recovered state may not list this peer, which is then not a removed one.
    private func beginRecovery() throws {
        try PendingRecovery.begin(in: settings.data.directory)
        try MembershipMarker(in: settings.data.directory).remove()
    }

    private func recoverOwnState(
        _ etcd: ManagedEtcd, _ cluster: ClusterConnection
    ) async throws -> LogIndex {
        let store = try StateStore(path: settings.data.stateFile)
        // An etcd that still has the entire log can fill an empty state.
        let keepsLog = try !fromState && FileSystem.loadStatus(etcd.settings.directory) != nil
        guard try !store.loadState().members.isEmpty || keepsLog else {
            try store.close()
            throw RecoverError.emptyState(path: settings.data.stateFile)
        }
        var (missed, applied): (MissedWrites?, LogIndex) = (nil, .beforeFirst)
        var (changed, facts): (PinsetState?, FactTable) = (nil, FactTable())
        let history = try await etcd.recoverAlone(startsEmpty: fromState, log: cluster.makeLog()) {
            do {
                try await store.replay(cluster.makeLog())
            } catch let error as LogError {
                print("warning: cannot apply the rest of the log: \(error)")
            }
        } after: {
            let state = try store.loadState()
            missed = findMissedWrites(of: state)
            applied = (missed?.state ?? state).appliedIndex
            var next = missed?.state ?? state
            facts = try next.beginEpochIfNeeded(
                in: settings.data.directory, complete: state.appliedIndex)
            if missed != nil || next.appliedIndex != applied { changed = next }
            return start(of: next, after: applied, isNew: fromState)
        }
        try store.close()
        try await install(changed, facts: facts, in: history)
        for line in missed.map(RecoveryReport.lines(for:)) ?? [] { print(line) }
        return applied
    }

    /// Records that do not fit the state must not prevent its recovery.
    private func findMissedWrites(of state: PinsetState) -> MissedWrites? {
        let directory = settings.data.directory
        do {
            let collected = try FileSystem.loadNames(ifPresent: directory + "/collected").map {
                "\(directory)/collected/\($0)"
            }
            for folder in collected { try DiskJournal.replay(in: folder) }
            let records = try ([directory] + collected).flatMap {
                try RootRecords.load(after: state.appliedIndex, in: $0)
            }
            return try MissedWrites(of: state, in: records)
        } catch {
            print(
                "warning: cannot restore writes from the root records: \(error); `ingest-cli health` "
                    + "will list what the state lacks")
            return nil
        }
    }

    /// Ties the state to the new log.
    ///
    /// - Parameter state: Replaces the saved one.
    func install(_ state: PinsetState?, facts: FactTable, in history: LogHistory) async throws {
        let data = settings.data
        try beginRecovery()
        if let state,
            let former = try await RebuildCommand.save(
                state, in: data.directory, facts: facts, backup: fromBackup)
        {
            print("moved the previous state to \(former)")
        }
        let store = try StateStore(path: data.stateFile)
        try store.setHistory(history)
        try store.close()
    }

    private func recover(
        from folder: String, as peer: PeerID, _ etcd: ManagedEtcd, _ cluster: ClusterConnection
    ) async throws -> LogIndex {
        let data = settings.data
        guard var state = try Backup.loadSavedState(in: folder, through: data.directory) else {
            throw RecoverError.emptyBackup(path: folder)
        }
        guard state.peer(peer) != nil else { throw RecoverError.notAMember(peer, backup: folder) }
        let applied = state.appliedIndex
        if let own = try Backup.loadUsableState(data.stateFile)?.appliedIndex, own > applied {
            throw RecoverError.newerState(path: data.stateFile, index: own, backupIndex: applied)
        }
        if state.clusterVersion >= 4 {
            print(
                "warning: this starts from the backup although the disks may be newer, and a later "
                    + "recovery can then lose versions. Unless the disks are lost, do not start the "
                    + "daemon; run ingestd recover --from-disks --from-backup \(folder) instead")
        }
        let suspended = SuspendedDeletions(in: &state, at: .wallClock())
        let interrupted = try state.forgetOpenUploads()
        let facts = try state.beginEpochIfNeeded(in: data.directory)
        // This fails while the cluster has quorum, before the state is replaced.
        let history = try await etcd.recoverAlone(
            startsEmpty: true, log: cluster.makeLog(), replay: nil
        ) {
            start(of: state, after: applied, isNew: true)
        }
        try await install(state, facts: facts, in: history)
        for pin in ReportedPin.all(in: state)
        where pin.removedUntil == nil && pin.wasRevived(by: suspended) {
            print(
                "revived pin \(pin.label): its expiry or restore period has elapsed and was discarded"
            )
        }
        for line in RecoveryReport.retentionLines(suspended) { print(line) }
        for upload in interrupted {
            print(
                "lost upload \(upload.id) \(upload.options.name.debugDescription): it was open during "
                    + "the backup; if it completed later, see \"Recover in place\" in the manual"
            )
        }
        for draft in state.allDrafts where !draft.isInternal {
            print(
                "restored draft\(RecoveryReport.label(draft, in: state)): as in the backup; if it "
                    + "has changed since, see \"Recover in place\" in the manual")
        }
        print("roots pinned: \(state.rootCount)")
        print("warning: pins and tokens are as in the backup; \(RecoveryReport.tokenCaveat)")
        return applied
    }

    private func start(of state: PinsetState, after applied: LogIndex, isNew: Bool)
        -> ManagedEtcd.LogStart
    {
        guard state.appliedIndex == applied else {
            return .init(after: applied, epoch: state.appliedIndex)
        }
        if isNew {
            print("advancing the new etcd past log index \(applied); this may take a while")
        }
        return .init(after: applied, epoch: nil)
    }
}

/// Why a cluster cannot be recovered from a state.
enum RecoverError: Error, CustomStringConvertible {
    case emptyState(path: String)
    case emptyBackup(path: String)
    case notAMember(PeerID, backup: String)
    case newerState(path: String, index: LogIndex, backupIndex: LogIndex)

    var description: String {
        switch self {
        case .emptyState(let path):
            """
            the state in \(path) is missing or empty, so the recovered cluster would have no pins; \
            recover on a peer that has a state, or use --from-disks, with --from-backup BACKUP if \
            you have one
            """
        case .emptyBackup(let path):
            "\(path) contains no state; use a directory created by `ingestd backup` on a member"
        case .notAMember(let peer, let backup):
            """
            the state in \(backup) does not list this peer (\(peer)); recover on a peer that was a \
            member of that cluster when the backup was taken
            """
        case .newerState(let path, let index, let backupIndex):
            """
            the state in \(path) is newer than the backup (log index \(index), not \(backupIndex)); \
            use --from-state, or discard it with `ingestd state cleanup`
            """
        }
    }
}
