import ArgumentParser
import ClusterCore
import EtcdSupervisor
import Foundation
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ReplicatedLog
import ShardStorage
import Spill

struct RebuildCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rebuild",
        abstract: "Rebuild a standalone peer's lost state from its root records and shards.",
        discussion: """
            Stop the daemon first. An existing state is moved to former-state-N in the data \
            directory. The output lists each pin that was recovered, revived or lost. An elapsed \
            expiry is discarded, so that its data is not deleted at the next start.

            Datasets keep their versions, drafts, tags and policies, and a new token with an owner's \
            name gets that owner's datasets. Retention that would remove a version is turned off. \
            The daemon deletes no file by itself until `ingest-cli recovery finish`.

            Tokens created with `ingest-cli tokens add`, open uploads, the upload history and \
            read-only mode are lost. If you have a backup, use `ingestd restore`, which keeps \
            tokens. On a cluster peer, use `ingestd state cleanup`.

            Shards on disks stay in place. If the whole data directory is lost, name each remaining \
            disk with --disk; the command then creates the directory.

            To recover a cluster, use `ingestd recover`. To turn its roots into a standalone daemon \
            instead, copy shards, roots and journal from each peer to collected/PEER in a new data \
            directory first. Of several replicas, an intact one is kept. Erasure-coded shards are \
            decoded from their fragments.

            Example:
              ingestd rebuild --data /var/lib/ingestd
            """)

    @OptionGroup var settings: SettingOptions
    @OptionGroup var disks: RebuildDiskOptions

    func run() async throws {
        let directory = settings.data.directory
        try await createDirectoryIfNeeded()
        let lock = try DirectoryLock(directory)
        defer { withExtendedLifetime(lock) {} }
        let values = try await settings.values()
        let configuration = try settings.configuration(values)
        guard configuration.cluster == nil else {
            throw ValidationError(
                "\(directory) belongs to a cluster; run `ingestd state cleanup`, then start the daemon"
            )
        }
        try Self.checkIsAlone(directory)
        try await Self.rebuild(
            configuration, values, peer: try PeerIdentity.load(from: directory).peer, disks: disks)
        if !disks.paths.isEmpty, configuration.erasure == nil, configuration.copyCount == 1 {
            print(
                "note: new datasets get 1 replica until you set cluster.erasure or cluster.copies in "
                    + (settings.file ?? settings.data.configurationFile))
        }
        print("start: ingestd --data \(directory)")
    }

    private func createDirectoryIfNeeded() async throws {
        let directory = settings.data.directory
        guard !disks.paths.isEmpty,
            try FileSystem.loadStatus(directory + "/" + PeerIdentity.fileName) == nil
        else { return }
        // A wrong path must not leave a new directory behind.
        let anyone = PeerIdentity().peer
        _ = try RebuildDisks.check(
            disks.paths,
            for: DiskOwner(dataDirectory: directory, peer: anyone, cluster: "\(anyone)", paths: []))
        try await InitCommand.parse(["--data", directory]).run()
    }

    /// - Throws: Where a cluster has left something: by a state of its own, this peer would remove its shards.
    static func checkIsAlone(_ directory: String) throws {
        for name in ["cluster.secret", "etcd"]
        where try FileSystem.loadStatus("\(directory)/\(name)") != nil {
            throw ClusterFileError.malformed(
                path: "\(directory)/\(ClusterFile.name)",
                finding: "the file is missing, but \(name) exists")
        }
    }

    /// Tells what it has done. The directory is locked.
    ///
    /// - Parameter isInPlace: For `recover --from-disks`, which keeps the tokens of a readable state.
    static func rebuild(
        _ configuration: DaemonConfiguration, _ values: SettingValues, peer: PeerID,
        disks options: RebuildDiskOptions, backup: PinsetState? = nil,
        from backupFolder: String? = nil, isInPlace: Bool = false
    ) async throws {
        let directory = configuration.dataDirectory
        try DiskJournal.replay(in: directory)
        let disks = try RebuildDisks(
            of: DiskOwner(configuration, peer: peer), options, values: values)
        defer { withExtendedLifetime(disks) {} }
        let collected = try FileSystem.loadNames(ifPresent: directory + "/collected").map {
            "\(directory)/collected/\($0)"
        }
        for folder in collected + Array(disks.paths.values) {
            try DiskJournal.replay(in: folder)
        }
        if try !disks.joins.isEmpty && !RootRecords.recover(into: directory, from: disks.paths) {
            print(
                "warning: no disk with the newest root records is left, so recent versions may be "
                    + "missing and deleted ones may be listed")
        }
        let workers = try WorkerPool(name: "rebuild", threadCount: 1)
        defer { workers.shutDown() }
        let roots = try RootRecords(dataDirectory: directory, workers: workers)
        for folder in collected {
            guard
                try disks.joins.isEmpty
                    || FileSystem.loadNames(ifPresent: folder + "/shards").isEmpty
            else { throw RebuildDiskError.collected(folder) }
            try roots.adoptNewer(in: folder + "/roots")
        }
        let join = PeerJoin(
            peer: peer, name: configuration.peerName,
            storageID: try StorageID.load(from: directory), capacityByteCount: .max / 2)
        let (records, time) = (try roots.loadAll(), LogTime.wallClock())
        let rebuild: StateRebuild
        var facts = FactTable()
        let previous = isInPlace ? loadTokenSource(in: directory) : nil
        if disks.joins.isEmpty {
            // The facts of this directory say nothing about the IDs of another cluster.
            if collected.isEmpty { facts.merge(try FactFolder(in: directory).loadAll()) }
            let wanted = StateRebuild.shards(namedBy: records, backup: backup)
            var files = try ShardDirectory(renumbering: directory)
            for folder in collected { try files.addAll(in: folder + "/shards") }
            let selection = try ShardSelection(
                wanted, in: &files, workspace: directory + "/reassembly")
            rebuild = try StateRebuild(
                join, copies: Array(Set(files.files.values.joined().map(\.copy))), records: records,
                facts: facts, backup: backup, previous: previous,
                beginsEpoch: configuration.maxVersion >= 4, at: time)
            for warning in selection.warnings { print("warning: \(warning)") }
            if selection.reassembledCount > 0 {
                print("reassembled \(selection.reassembledCount) erasure-coded shards")
            }
            try setAside(
                files, unusedBy: rebuild.state, fragments: selection.fragments, in: directory)
        } else {
            let survey = try await ServerSurvey(configuration, peer: peer, disks: disks)
            facts = survey.facts
            rebuild = try StateRebuild(
                join,
                records: records.filter { $0.file.time == nil }
                    + ServerSurvey.records(of: [survey], at: time),
                facts: facts, backup: backup, previous: previous,
                inventory: DiskInventory([survey]), beginsEpoch: true,
                at: time)
        }
        let report = try RecoveryReport(
            rebuild, facts: facts, backup: backup, in: directory, at: time)
        let former = try await save(
            rebuild.state, in: directory, facts: facts, backup: backupFolder)
        for line in report.lines + (isInPlace ? report.namelessOwnerLines : []) { print(line) }
        if try facts[.cluster, 0].map(ClusterFact.init)?.holders.contains(where: {
            $0.owner != peer
        }) == true {
            print(
                "warning: this data directory has new S3 keys; get them with `ingest-cli s3 credentials`"
            )
        }
        if let former { print("moved the previous state to \(former)") }
        print(RecoveryReport.pendingNote)
    }

    /// Moves away the files that the state does not use, except for indexes: the daemon deletes
    /// and rebuilds those.
    private static func setAside(
        _ files: ShardDirectory, unusedBy state: PinsetState, fragments: Set<String>,
        in directory: String
    ) throws {
        let unlisted = files.files.filter { state.shard($0.key) == nil }.values.joined().map(\.path)
        let unused = Set(unlisted).subtracting(IndexFiles.find(among: unlisted))
        let moved = unused.union(files.duplicates)
        if moved.isEmpty { return }
        let folder = try newFolder(in: directory)
        try files.move(moved.sorted(), to: folder)
        let unknownCount = unused.subtracting(fragments).count
        if unknownCount > 0 {
            print(
                "moved \(unknownCount) shards that no recorded pin uses to \(folder); they may be "
                    + "the only copy of data whose root records are missing")
        }
        if moved.count > unknownCount {
            print(
                "moved \(moved.count - unknownCount) fragments and duplicate files to \(folder); keep "
                    + "them until `ingest-cli verify --all` succeeds")
        }
    }

    /// The state that is being replaced, for the report only: it may be corrupt or outdated.
    static func loadPreviousState(in directory: String) -> PinsetState? {
        do {
            return try Backup.loadState(in: directory, through: directory)
        } catch {
            print("cannot compare with the previous state: \(error)")
            return nil
        }
    }

    /// The state that is being replaced, for its tokens.
    static func loadTokenSource(in directory: String) -> PinsetState? {
        // It is usually lost or corrupt, and the report says which tokens are left.
        try? Backup.loadState(in: directory, through: directory)
    }

    /// The shards of a directory that no daemon uses.
    static func openStore(in directory: String, by workers: WorkerPool) throws -> ShardStore {
        try ShardStore(
            dataDirectory: directory, pool: SegmentPool(spareCount: 1), workers: workers,
            scratch: MemoryScratch())
    }

    /// Puts the new state in place at once, when all of it is on disk, and begins a recovery.
    ///
    /// - Parameters:
    ///   - facts: Those of all disks that the recovery has read.
    ///   - backup: The folder of the backup that it has used.
    /// - Returns: The folder of the state that was there.
    static func save(
        _ state: PinsetState, in directory: String, facts: FactTable, backup: String? = nil
    ) async throws -> String? {
        let path = DataOption.stateFile(in: directory)
        let unfinished = path + FileSystem.unfinishedSuffix
        try Backup.removeDatabase(unfinished)
        let store = try StateStore(path: unfinished)
        try store.replace(with: state)
        let copies = try [backup.map(DataOption.stateFile(in:)), path].compactMap(\.self)
            .filter { try FileSystem.loadStatus($0) != nil }
        for failure in try store.recoverAuditTrail(
            of: state, facts: facts, files: copies, at: .wallClock())
        {
            print("warning: audit entries that only this file has are lost: \(failure)")
        }
        try store.checkpoint()
        // The archive begins here.
        try FileSystem.removeTree(directory + "/snapshots")
        try await SnapshotFiles(dataDirectory: directory).take(of: store)
        try store.close()
        try PendingRecovery.begin(in: directory)
        try LocalClock.restoreReading(in: directory, from: facts)
        let former = try setStateAside(in: directory)
        try FileSystem.rename(unfinished, to: path)
        try Backup.removeDatabase(unfinished)
        // All shards are read soon.
        try FileSystem.removeFile(Scrubber.noteFile(in: directory))
        try AdoptionFiles(in: directory).noteRecovery()
        try FileSystem.synchronizeDirectory(directory)
        return former
    }

    /// Moves the files of a state to a folder of their own, if there are any: what SQLite finds beside its file it
    /// takes for a part of that.
    ///
    /// - Returns: The folder.
    static func setStateAside(in directory: String) throws -> String? {
        let names = suffixes.map { DataOption.stateFileName + $0 }
        let present = try names.filter { try FileSystem.loadStatus("\(directory)/\($0)") != nil }
        guard !present.isEmpty else { return nil }
        let folder = try newFolder(in: directory)
        for name in present {
            try FileSystem.rename("\(directory)/\(name)", to: "\(folder)/\(name)")
        }
        return folder
    }

    private static func newFolder(in directory: String) throws -> String {
        var number = 1
        while try FileSystem.loadStatus("\(directory)/former-state-\(number)") != nil {
            number += 1
        }
        let folder = "\(directory)/former-state-\(number)"
        try FileSystem.makeDirectory(folder)
        return folder
    }

    /// SQLite's files beside the first one belong to it.
    static let suffixes = ["", "-wal", "-shm", "-journal"]
}
