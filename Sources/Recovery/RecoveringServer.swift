import ClusterCore
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Spill

/// The server on which a recovery runs, and the ways to read it.
package struct RecoveringServer {
    /// Describes the daemon. It reports its capacity when it starts.
    private let join: PeerJoin
    let directory: String
    /// The fingerprint of the cluster's secret; `nil` for a standalone daemon.
    let cluster: String?
    let maxVersion: Int
    /// The configured disks, which may be missing.
    let diskPaths: [String]
    package var failureDomain: FailureDomain? = .disk
    package var storesShards = true
    /// The disks that the caller has checked and locked.
    package var disks: [DiskJoin] = []

    var peer: PeerID { join.peer }

    package init(
        _ join: PeerJoin, directory: String, cluster: String?, diskPaths: [String], maxVersion: Int
    ) {
        (self.join, self.directory, self.cluster) = (join, directory, cluster)
        (self.diskPaths, self.maxVersion) = (diskPaths, maxVersion)
    }

    /// The folders in which the operator has collected the files of other peers.
    private var collected: [String] {
        get throws {
            try FileSystem.loadNames(ifPresent: directory + "/collected").map {
                "\(directory)/collected/\($0)"
            }
        }
    }

    /// If so, the policies of its datasets stay, however few disks are mounted now.
    private var hasOrHadDisks: Bool {
        get throws {
            try !disks.isEmpty || !diskPaths.isEmpty || !storesShards
                || RootRecords.hasMirrors(dataDirectory: directory)
        }
    }

    /// The survey for a recovery on another server, with the tokens of this one's state.
    package func surveyForOtherServer(report: @escaping @Sendable (String) -> Void) async throws
        -> ServerSurvey
    {
        var result = try await survey(report: report)
        let files = StateFiles(in: directory)
        do {
            result.tokens = try files.load(through: files).map {
                PinsetState(
                    rebuildingAfter: $0.appliedIndex, version: $0.clusterVersion, lastGeneration: 0,
                    backup: $0)
            }
        } catch {
            report("warning: the survey has no tokens, because the state cannot be read: \(error)")
        }
        return result
    }

    /// Reads the data directory and the locked disks.
    ///
    /// - Parameter backup: Names further shards that a daemon without disks may need.
    package func survey(
        besides backup: PinsetState? = nil, report: @escaping @Sendable (String) -> Void
    )
        async throws -> ServerSurvey
    {
        let collected = cluster == nil ? try collected : []
        for path in [directory] + collected + disks.map(\.attachment.path) {
            try DiskJournal.replay(in: path)
        }
        var membership = [Command.joinPeer(join)]
        if try cluster != nil || hasOrHadDisks {
            let hasFiles = try !FileSystem.loadNames(ifPresent: directory + "/shards").isEmpty
            membership.append(
                .disk(
                    .configure(
                        peer, storesShards: storesShards || hasFiles, failureDomain: failureDomain))
            )
            membership += disks.map { .disk(.attach($0)) }
            if let folder = try collected.first(where: {
                try !FileSystem.loadNames(ifPresent: $0 + "/shards").isEmpty
            }) {
                throw RecoveryError.collectedShards(folder)
            }
        }
        var survey = ServerSurvey(cluster: cluster ?? "", membership: membership)
        try await survey.read(
            dataDirectory: directory, collected: collected, isStandalone: cluster == nil,
            backup: backup,
            report: report)
        return survey
    }

    func loadSurveys(_ paths: [String]) throws -> [ServerSurvey] {
        var seen: Set<PeerID> = [peer]
        return try paths.map { path in
            let survey = try ServerSurvey(path: path)
            guard survey.cluster == cluster else { throw RecoveryError.otherCluster(path) }
            guard survey.holders.allSatisfy({ seen.insert($0.id).inserted }) else {
                throw RecoveryError.repeatedSurvey(path)
            }
            return survey
        }
    }

    /// The facts of the data directory and of the disks that can be read.
    func loadFacts() throws -> FactTable {
        // The operator may move shards and root records before the next start.
        try DiskJournal.replay(in: directory)
        // The daemon reports a disk that cannot be read, and refuses one that is ahead of its state.
        let onDisks = diskPaths.compactMap { try? FactFolder(in: $0).loadAll() }
        return FactTable(try FactFolder(in: directory).loadAll() + onDisks.joined())
    }

    /// Records that cannot be read must not prevent the recovery of a state.
    func loadRecords(after index: LogIndex, report: (String) -> Void) -> [RootRecordFile] {
        do {
            for folder in try collected { try DiskJournal.replay(in: folder) }
            return try ([directory] + collected).flatMap {
                try RootRecords.load(after: index, in: $0)
            }
        } catch {
            report(RecoveryReport.unrestoredWarning(error))
            return []
        }
    }

    /// - Throws: `StateOutdated` if the data directory has roots that are newer than a state.
    func checkHasAllRoots(_ state: PinsetState, from path: String) throws {
        let workers = try WorkerPool(name: "import", threadCount: 1)
        defer { workers.shutDown() }
        let store = try ShardStore(
            dataDirectory: directory, pool: SegmentPool(spareCount: 1), workers: workers,
            scratch: MemoryScratch())
        let roots = try RootRecords(dataDirectory: directory, workers: workers)
        let missing = try roots.missing(from: state, on: peer, with: Set(store.copies.map(\.shard)))
        guard missing.isEmpty else {
            throw StateOutdated(path: path, records: missing.map(roots.path))
        }
    }
}
