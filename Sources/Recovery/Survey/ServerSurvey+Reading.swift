import ClusterCore
import DatasetIndex
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

extension ServerSurvey {
    /// Reads all holders in parallel. No daemon may use them, and their journals must be replayed.
    ///
    /// - Parameters:
    ///   - collected: Folders with the files of other peers, which move into the data directory.
    ///   - report: Receives the progress and warnings, from any thread.
    mutating func read(
        dataDirectory: String, collected: [String], isStandalone: Bool, backup: PinsetState?,
        report: @escaping @Sendable (String) -> Void
    ) async throws {
        // The catalogues of the disks refer to files by serial numbers, which may change.
        try FileSystem.removeTree(dataDirectory + "/disks")
        let workers = try WorkerPool(name: "survey", threadCount: min(64, holders.count))
        defer { workers.shutDown() }
        let roots = try RootRecords(dataDirectory: dataDirectory, workers: workers)
        for folder in collected { try roots.adoptNewer(in: folder + "/roots") }
        // The facts of this directory say nothing about the IDs of another cluster.
        let reader = SurveyReader(
            self, usesFacts: collected.isEmpty || !isOnlyHolder, report: report)
        let scans = holders.map { id, _, path in
            workers.start {
                try reader.scan(id, at: path ?? dataDirectory, collected: collected, backup: backup)
            }
        }
        for scan in scans { try await scan.value() }
        self = reader.survey.withLock { $0 }
        guard isStandalone else { return }
        // No other peer has these records, so a corrupt one is an error unless a disk has a copy.
        let claimed = Set(newest.values.lazy.filter { !$0.predatesClaims }.map(\.upload))
        for record in try roots.loadAll(besides: claimed) { addOwn(record) }
    }

    /// Moves away the files of a daemon without disks that a rebuilt state does not use.
    func setAsideFiles(
        unusedBy state: PinsetState, in makeFolder: () throws -> String, report: (String) -> Void
    ) throws {
        guard let (files, fragments) = selection else { return }
        let unused = Set(
            files.files.filter { state.shard($0.key) == nil }.values.joined().map(\.path))
        let moved = unused.union(files.duplicates)
        if moved.isEmpty { return }
        let folder = try makeFolder()
        try files.move(moved.sorted(), to: folder)
        let unknownCount = unused.subtracting(fragments).count
        if unknownCount > 0 {
            report(
                "moved \(unknownCount) shards that no recorded pin uses to \(folder); they may be "
                    + "the only copy of data whose root records are missing")
        }
        if moved.count > unknownCount {
            report(
                "moved \(moved.count - unknownCount) fragments and duplicate files to \(folder); keep "
                    + "them until `ingest-cli verify --all` succeeds")
        }
    }
}

/// Adds to one survey from the threads of all holders.
private final class SurveyReader: Sendable {
    private static let progressInterval = Duration.seconds(10)

    let survey: Mutex<ServerSurvey>
    private let isOnlyHolder: Bool
    private let usesFacts: Bool
    private let report: @Sendable (String) -> Void

    init(_ survey: ServerSurvey, usesFacts: Bool, report: @escaping @Sendable (String) -> Void) {
        (isOnlyHolder, self.usesFacts, self.report) = (survey.isOnlyHolder, usesFacts, report)
        self.survey = Mutex(survey)
    }

    func scan(_ holder: PeerID, at path: String, collected: [String], backup: PinsetState?) throws {
        let (recordCount, shards): (Int, Set<CID>)
        do { (recordCount, shards) = try readRecords(in: path) } catch let error as IOError {
            throw RebuildError.unreadableRecord(error)
        }
        var directory = try ShardDirectory(renumbering: path)
        // The daemon sets aside again what the new state does not list.
        try directory.addAll(in: path + "/unknown/shards")
        if isOnlyHolder {
            for folder in collected { try directory.addAll(in: folder + "/shards") }
            for (cid, copies) in directory.files where !shards.contains(cid) {
                for file in copies { addIfIndex(file) }
            }
            try select(in: &directory, at: path, backup: backup)
        } else {
            try chooseAmongDuplicates(in: &directory)
            if !directory.duplicates.isEmpty {
                try FileSystem.makeDirectory(path + "/unknown/shards")
                try directory.move(directory.duplicates, to: path + "/unknown/shards")
            }
        }
        var (files, reportedAt) = ([FoundFile](), ContinuousClock.now)
        for (cid, copies) in directory.files {
            guard let file = copies.first else { continue }
            let isKnown = isOnlyHolder || shards.contains(cid)
            let found = FoundFile(file.copy, path: isKnown ? nil : file.path)
            if !isKnown, found.position == nil { addIfIndex(file) }
            files.append(found)
            guard .now - reportedAt >= Self.progressInterval else { continue }
            report("reading \(path): \(files.count) of \(directory.files.count) files")
            reportedAt = .now
        }
        survey.withLock { [files] in $0.files[holder] = files }
        if !isOnlyHolder {
            report("read \(path): \(recordCount) records, \(files.count) shard files")
        }
    }

    private func addIfIndex(_ file: ShardDirectory.File) {
        guard let part = IndexFile.part(file.copy.shard, at: file.path) else { return }
        survey.withLock { $0.indexParts.append(part) }
    }

    /// - Returns: The number of records, and the shards and index files that they list.
    private func readRecords(in path: String) throws -> (count: Int, shards: Set<CID>) {
        let facts = try FactFolder(in: path).loadAll(usesFacts ? Fact.Kind.allCases : []) {
            report("warning: skipping \($0), which is corrupt")
        }
        survey.withLock { $0.facts.merge(facts) }
        var (count, shards) = (0, Set<CID>())
        // Without facts, nothing tells which of the records that were set aside are obsolete.
        for folder in facts.isEmpty ? [path] : [path, path + "/unknown"] {
            try RootRecords.forEach(in: folder) { name, record in
                guard let record else {
                    return report("warning: skipping \(name), which is corrupt")
                }
                // A record without claims is older than the facts, which cannot judge it.
                guard facts.isEmpty || !record.predatesClaims || isOnlyHolder && folder == path
                else { return }
                count += 1
                shards.formUnion(record.listedFiles.lazy.map(\.cid))
                survey.withLock { $0.add(record) }
            }
        }
        return (count, shards)
    }

    /// Gives each shard one complete file, which a single holder needs.
    private func select(in directory: inout ShardDirectory, at path: String, backup: PinsetState?)
        throws
    {
        let shards =
            (backup?.shards(limit: .max).map(\.description) ?? [])
            + survey.withLock {
                $0.indexParts.map(ShardDescription.init) + $0.newest.values.flatMap(\.listedFiles)
            }
        let selection = try ShardSelection(
            Dictionary(shards.map { ($0.cid, $0) }) { $1 }, in: &directory,
            workspace: path + "/reassembly")
        for warning in selection.warnings { report("warning: \(warning)") }
        if selection.reassembledCount > 0 {
            report("reassembled \(selection.reassembledCount) erasure-coded shards")
        }
        survey.withLock { [directory, fragments = selection.fragments] in
            $0.selection = (directory, fragments)
        }
    }

    /// Keeps the newest intact file of each recorded shard or fragment that has several, because
    /// the daemon cannot tell two files of one generation apart.
    private func chooseAmongDuplicates(in directory: inout ShardDirectory) throws {
        let groups = directory.files.filter { $0.value.count > 1 }
        if groups.isEmpty { return }
        let positions = groups.compactMapValues { files in
            files.compactMap { FoundFile($0.copy, path: $0.path).position }.first
        }
        let wanted = Set(groups.keys).union(positions.values.map(\.shard))
        var shards: [CID: ShardDescription] = [:]
        for record in survey.withLock({ $0.newest.values }) {
            for shard in record.listedFiles where wanted.contains(shard.cid) {
                shards[shard.cid] = shard
            }
        }
        for (cid, files) in groups {
            var description = shards[cid]
            if description == nil, let position = positions[cid], let shard = shards[position.shard]
            {
                description = ShardDescription(fragment: cid, of: shard, position.code)
            }
            let newestFirst = files.sorted { $0.copy.generation > $1.copy.generation }
            let intact = try newestFirst.first { file in
                guard let damage = try description.flatMap(file.findDamage) else { return true }
                report("warning: \(damage)")
                return false
            }
            directory.keepOnly(intact ?? newestFirst[0])
        }
    }
}
