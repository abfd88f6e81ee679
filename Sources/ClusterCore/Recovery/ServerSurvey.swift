import ErasureCoding
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// What the data directory and the disks of one server hold, without payload (RFC 0034).
package struct ServerSurvey: Sendable {
    struct RecordKey: Hashable {
        let id: UploadID
        let epoch: Int
    }

    /// See `DiskLabel.cluster`.
    package var cluster: String
    /// The commands that add the server and its disks to a state.
    package var membership: [Command]
    package var files: [PeerID: [FoundFile]] = [:]
    package var facts = FactTable()
    /// The newest copy from each epoch, because a later epoch may have missed a lock.
    private(set) var newest: [RecordKey: RootRecordFile] = [:]

    package init(cluster: String, membership: [Command]) {
        self.cluster = cluster
        self.membership = membership
    }

    /// The data directory, then the disks.
    package var holders: [(id: PeerID, storageID: StorageID, path: String?)] {
        membership.compactMap { command in
            switch command {
            case .joinPeer(let join): (join.peer, join.storageID, nil)
            case .disk(.attach(let join)): (join.disk, join.storageID, join.attachment.path)
            default: nil
            }
        }
    }

    package mutating func add(_ record: RootRecordFile) {
        let key = RecordKey(id: record.upload, epoch: record.sequence.epoch)
        if newest[key].map({ $0.sequence < record.sequence }) ?? true { newest[key] = record }
    }

    /// The records of several servers, oldest first, so that the last one with an ID is its newest.
    ///
    /// From cluster version 4 on, a write is acknowledged only once its record has a sequence. One
    /// without is left from a failed add, or on a disk that has missed what became of it.
    package static func records(of surveys: [ServerSurvey], at time: LogTime) -> [StoredRootRecord]
    {
        var all = ServerSurvey(cluster: "", membership: [])
        for record in surveys.lazy.flatMap(\.newest.values) { all.add(record) }
        let hasFacts = surveys.contains { !$0.facts.isEmpty }
        return all.newest.values.filter { !hasFacts || $0.time != nil }
            .sorted { ($0.sequence, $0.upload) < ($1.sequence, $1.upload) }
            .map { StoredRootRecord(file: $0, writtenAt: time) }
    }

    /// Reads all holders in parallel. No daemon may use them, and their journals must be replayed.
    ///
    /// - Parameter report: Receives the progress and warnings, from any thread.
    package mutating func read(dataDirectory: String, report: @escaping @Sendable (String) -> Void)
        async throws
    {
        // The catalogues of the disks refer to files by serial numbers, which may change.
        try FileSystem.removeTree(dataDirectory + "/disks")
        let workers = try WorkerPool(name: "survey", threadCount: min(64, holders.count))
        defer { workers.shutDown() }
        let shared = Shared(self)
        let scans = holders.map { id, _, path in
            workers.start { try shared.scan(id, at: path ?? dataDirectory, report: report) }
        }
        for scan in scans { try await scan.value() }
        self = shared.survey.withLock { $0 }
    }
}

/// The survey that the threads of all holders add to.
private final class Shared: Sendable {
    private static let progressInterval = Duration.seconds(10)

    let survey: Mutex<ServerSurvey>

    init(_ survey: ServerSurvey) { self.survey = Mutex(survey) }

    func scan(_ holder: PeerID, at path: String, report: (String) -> Void) throws {
        let facts = try FactFolder(in: path).loadAll {
            report("warning: skipping \($0), which is corrupt")
        }
        survey.withLock { $0.facts.merge(facts) }
        var (recordCount, shards) = (0, Set<CID>())
        // Without facts, nothing tells which of the records that were set aside are obsolete.
        for folder in facts.isEmpty ? [path] : [path, path + "/unknown"] {
            try RootRecords.forEach(in: folder) { name, record in
                guard let record else {
                    return report("warning: skipping \(name), which is corrupt")
                }
                // A record without claims is older than the facts, which cannot judge it.
                guard
                    facts.isEmpty || record.sequenced == nil || record.sequenced?.pin.catalog != nil
                else { return }
                recordCount += 1
                shards.formUnion(record.shards.lazy.map(\.description.cid))
                survey.withLock { $0.add(record) }
            }
        }
        var directory = try ShardDirectory(renumbering: path)
        // The daemon sets aside again what the new state does not list.
        try directory.addAll(in: path + "/unknown/shards")
        try chooseAmongDuplicates(in: &directory, report: report)
        if !directory.duplicates.isEmpty {
            try FileSystem.makeDirectory(path + "/unknown/shards")
            try directory.move(directory.duplicates, to: path + "/unknown/shards")
        }
        var (files, reportedAt) = ([FoundFile](), ContinuousClock.now)
        for (cid, copies) in directory.files {
            guard let file = copies.first else { continue }
            files.append(FoundFile(file.copy, path: shards.contains(cid) ? nil : file.path))
            guard .now - reportedAt >= Self.progressInterval else { continue }
            report("reading \(path): \(files.count) of \(directory.files.count) files")
            reportedAt = .now
        }
        survey.withLock { [files] in $0.files[holder] = files }
        report("read \(path): \(recordCount) records, \(files.count) shard files")
    }

    /// Keeps the newest intact file of each recorded shard or fragment that has several, because
    /// the daemon cannot tell two files of one generation apart.
    private func chooseAmongDuplicates(
        in directory: inout ShardDirectory, report: (String) -> Void
    ) throws {
        let groups = directory.files.filter { $0.value.count > 1 }
        if groups.isEmpty { return }
        let positions = groups.compactMapValues { files in
            files.compactMap { FoundFile($0.copy, path: $0.path).position }.first
        }
        let wanted = Set(groups.keys).union(positions.values.map(\.shard))
        var shards: [CID: ShardDescription] = [:]
        for record in survey.withLock({ $0.newest.values }) {
            for shard in record.shards.map(\.description) where wanted.contains(shard.cid) {
                shards[shard.cid] = shard
            }
        }
        for (cid, files) in groups {
            var description = shards[cid]
            if description == nil, let position = positions[cid], let shard = shards[position.shard]
            {
                description = ShardDescription(fragment: cid, of: shard, position.scheme)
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

extension FoundFile {
    /// - Parameter path: Of a file that may be a fragment, whose trailer is then read.
    init(_ copy: ShardCopyID, path: String?) {
        // Without a valid trailer, it is no fragment or a corrupt one, which is repaired.
        let position = path.flatMap { path -> FragmentPosition? in
            guard let trailer = try? Reassembly(paths: [path], warn: { _ in }).trailer,
                let scheme = try? ErasureScheme(
                    dataCount: trailer.layout.dataCount, parityCount: trailer.layout.parityCount)
            else { return nil }
            return FragmentPosition(of: trailer.shard, scheme, number: trailer.number)
        }
        self.init(copy.shard, generation: copy.generation, position: position)
    }
}
