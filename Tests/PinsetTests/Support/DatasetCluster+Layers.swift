import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// Stacks and drafts of alice's dataset.
extension DatasetCluster {
    var dataset: DatasetID {
        get throws { try #require(state.dataset(named: "dataset", owner: "alice")).id }
    }

    var draftID: DraftID { get throws { DraftID(dataset: try dataset, name: "draft") } }
    var writes: [DraftWrite] { state.allDrafts.flatMap(\.writes) }

    func layout(of root: String) throws -> UploadID {
        try #require(state.storedRoot(Names.cid(root))).upload
    }

    func hasShards(_ names: [String], in root: String) throws -> Bool {
        state.shardCIDs(ofUpload: try layout(of: root)) == names.map(Names.cid)
    }

    func stores(_ names: [String]) -> Bool { Set(state.shards.keys) == Set(names.map(Names.cid)) }

    mutating func open(
        for purpose: UploadPurpose = .content, base: UploadID? = nil, sources: [UploadID],
        draft: String? = nil, commitsDraft: Bool = false, policy: AllocationPolicy? = nil
    ) throws -> UploadID {
        let id = Names.upload("upload \(log.nextIndex)")
        var options = TestCluster.options("dataset")
        options.policy = try policy ?? AllocationPolicy()
        options.metadata = PinMetadata([PinMetadata.ownerKey: "alice"])
        (options.purpose, options.base, options.sources) = (purpose, base, sources)
        options.request = ClaimRequest()
        options.request?.draft = draft
        options.request?.commitsDraft = commitsDraft
        try run(.openUpload(id, options))
        return id
    }

    mutating func commitStack(_ id: UploadID, as root: String, absorbing: [SealedUpload] = [])
        throws
    {
        var commit = try makeCommit(id, as: root, live: 100_000)
        commit.intent = AddIntent(
            isAdmin: false, setsReplicationMin: false, setsReplicationMax: false,
            hasOnlyReachableBlocks: true)
        commit.composition = Composition(sharesLayers: true, absorbed: absorbing)
        try run(.commitUpload(id, commit))
    }

    /// - Returns: The new layer.
    @discardableResult
    mutating func stack(_ root: String, _ shards: [String], on base: String) throws -> UploadID {
        let id = try open(base: layout(of: base), sources: [])
        try fill(id, shards)
        try commitStack(id, as: root)
        return id
    }

    mutating func payload(_ shards: [String]) throws -> SealedUpload {
        let id = try open(sources: [])
        try fill(id, shards)
        return SealedUpload(upload: id, root: Names.cid("payload"), shardCount: shards.count)
    }

    mutating func prepareWrite(_ shard: String, absorbing: [SealedUpload] = []) throws
        -> DraftCommit
    {
        let id = try open(sources: absorbing.map(\.upload), draft: "draft")
        try fill(id, [shard])
        return DraftCommit(
            upload: id, run: Names.cid("run \(shard)"), shardCount: 1, changeCount: 1, byteCount: 1,
            absorbed: absorbing)
    }

    mutating func write(_ shard: String, absorbing: [SealedUpload] = []) throws {
        try run(.catalog(.writeDraft(prepareWrite(shard, absorbing: absorbing), after: nil)))
    }

    mutating func mergeWrites(
        _ sources: [DraftWrite], into shard: String, policy: AllocationPolicy? = nil
    ) throws {
        let id = try open(for: .compaction, sources: sources.map(\.id), policy: policy)
        try fill(id, [shard])
        let commit = DraftCommit(
            upload: id, run: Names.cid("run \(shard)"), shardCount: 1, changeCount: 1, byteCount: 1)
        try run(.catalog(.mergeDraft(draftID, commit)))
    }

    mutating func openCommit(on base: String?) throws -> UploadID {
        try open(
            base: base.map(layout(of:)), sources: writes.map(\.id), draft: "draft",
            commitsDraft: true)
    }

    /// - Parameter retiring: Shards that the replacement omits.
    mutating func replace(_ layers: [UploadID], in holders: [UploadID]? = nil, retiring: [CID] = [])
        throws
    {
        let id = try open(for: .compaction, sources: layers)
        var seen = Set(retiring)
        let kept = layers.flatMap(state.shardCIDs(ofUpload:)).filter { seen.insert($0).inserted }
        try run(.reuseShards(id, from: 0, shards: kept))
        let item = LayerSwitch(
            upload: id, root: Names.cid("merged"), shardCount: kept.count, holders: holders)
        do {
            try run(.catalog(.switchLayers([item], layouts: [], retiring: retiring)))
        } catch {
            try run(.abortUpload(id, reason: "refused"))
            throw error
        }
    }
}
