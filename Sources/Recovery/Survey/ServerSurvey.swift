import DatasetIndex
import ErasureCoding
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// What the data directory and the disks of one server hold, without payload (RFC 0034).
package struct ServerSurvey: Sendable {
    struct RecordKey: Hashable {
        let id: UploadID
        let epoch: Int
        /// Another epoch may need the shards of a layer that this one has replaced.
        let hasShards: Bool
    }

    /// See `DiskLabel.cluster`.
    package var cluster: String
    /// The commands that add the server and its disks to a state.
    package var membership: [Command]
    package var files: [PeerID: [FoundFile]] = [:]
    package var facts = FactTable()
    /// The index files that no record on their holder lists, once for each replica.
    var indexParts: [IndexPart] = []
    /// The server's state, reduced to its position, tokens and owners.
    var tokens: PinsetState?
    /// The newest copy from each epoch, because a later epoch may have missed its changes.
    private(set) var newest: [RecordKey: RootRecordFile] = [:]

    private var writtenAt: [UploadID: LogTime] = [:]
    /// The files of an only holder, and the fragments among them that were decoded.
    var selection: (files: ShardDirectory, fragments: Set<String>)?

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

    var peer: PeerID { holders[0].id }

    /// Whether it is of a standalone daemon without disks.
    var isOnlyHolder: Bool { membership.count == 1 }

    package mutating func add(_ record: RootRecordFile) {
        let key = RecordKey(
            id: record.upload, epoch: record.sequence.epoch, hasShards: !record.shards.isEmpty)
        if newest[key].map({ $0.sequence < record.sequence }) ?? true { newest[key] = record }
    }

    /// Adds a record of a standalone data directory, which counts even without a sequence.
    mutating func addOwn(_ record: StoredRootRecord) {
        add(record.file)
        writtenAt[record.file.upload] = record.writtenAt
    }

    /// The records of several servers, oldest first, so that the last one with an ID is its newest.
    ///
    /// From cluster version 4 on, a write is acknowledged only once its record has a sequence. One
    /// without is left from a failed add, or on a disk that has missed what became of it.
    static func records(of surveys: [ServerSurvey], at time: LogTime) -> [StoredRootRecord] {
        var all = ServerSurvey(cluster: "", membership: [])
        for record in surveys.lazy.flatMap(\.newest.values) { all.add(record) }
        let (hasFacts, own) = (surveys.contains { !$0.facts.isEmpty }, surveys[0].writtenAt)
        let sequenced = Set(all.newest.values.lazy.filter { $0.time != nil }.map(\.upload))
        return all.newest.values.filter {
            $0.time != nil || !sequenced.contains($0.upload) && (!hasFacts || own[$0.upload] != nil)
        }.sorted { ($0.sequence, $0.upload) < ($1.sequence, $1.upload) }
            .map { StoredRootRecord(file: $0, writtenAt: own[$0.upload] ?? time) }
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
            let code = FragmentCode(scheme, format: trailer.layout.format)
            return FragmentPosition(of: trailer.shard, code, number: trailer.number)
        }
        self.init(copy.shard, generation: copy.generation, position: position)
    }
}
