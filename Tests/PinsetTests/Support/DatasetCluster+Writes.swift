import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// Writes to alice's datasets, with the options that a coordinator would derive.
extension DatasetCluster {
    /// - Parameter requested: An explicit redundancy. The coordinator's default is one replica.
    func options(
        for name: String = "dataset", draft: String? = nil, requesting requested: String? = nil
    ) throws -> UploadOptions {
        var options = TestCluster.options(name)
        options.owner = "alice"
        options.request = ClaimRequest()
        options.request?.draft = draft
        options.request?.isEdit = state.rules.marksEdits
        let current = state.dataset(writtenWith: options).flatMap(state.redundancy)
        if let redundancy = try requested.map(Self.redundancy) ?? current {
            options.policy = try AllocationPolicy(redundancy)
        }
        options = state.bindingDataset(options)
        guard draft != nil else { return options }
        return state.deferringOptions(options, intent: Self.intent(isExplicit: requested != nil))
    }

    static func intent(isExplicit: Bool) -> AddIntent {
        AddIntent(
            isAdmin: false, setsReplicationMin: isExplicit, setsReplicationMax: isExplicit,
            hasOnlyReachableBlocks: true)
    }

    /// Opens an upload and stores one shard.
    mutating func begin(_ shard: String, with options: UploadOptions) throws -> UploadID {
        let id = Names.upload("upload \(log.nextIndex)")
        try run(.openUpload(id, options))
        try fill(id, [shard])
        return id
    }

    mutating func finish(_ id: UploadID, as root: String, isExplicit: Bool = false) throws {
        var commit = try makeCommit(id, as: root)
        commit.intent = Self.intent(isExplicit: isExplicit)
        try run(.commitUpload(id, commit))
    }

    mutating func finishWrite(_ id: UploadID, isExplicit: Bool = false) throws {
        let commit = DraftCommit(
            upload: id, run: Names.cid("run \(id)"), shardCount: 1, changeCount: 1, byteCount: 1,
            intent: Self.intent(isExplicit: isExplicit))
        try run(.catalog(.writeDraft(commit, after: nil)))
    }

    mutating func addVersion(
        _ root: String, to name: String = "dataset", requesting requested: String? = nil
    ) throws {
        let id = try begin(root, with: options(for: name, requesting: requested))
        try finish(id, as: root, isExplicit: requested != nil)
    }

    mutating func write(_ shard: String, to draft: String, requesting requested: String? = nil)
        throws
    {
        let id = try begin(shard, with: options(draft: draft, requesting: requested))
        try finishWrite(id, isExplicit: requested != nil)
    }

    mutating func setRedundancy(replicas: Int) throws {
        var change = DatasetChange()
        (change.pin.replicationMin, change.pin.replicationMax) = (replicas, replicas)
        try run(.catalog(.changeDataset(dataset, change)))
    }

    /// The required replicas of each write, by draft.
    var draftMinimums: [String: [Int]] {
        Dictionary(
            uniqueKeysWithValues: state.allDrafts.map {
                ($0.id.name, $0.writes.map(\.policy.replicationMin))
            })
    }

    func named(_ name: String, owner: String = "alice") throws -> Dataset {
        try #require(state.dataset(named: name, owner: owner))
    }
}
