import Logging
import Multiformats
import Pinset
import ShardPlanner
import Testing

@testable import ClusterCore
@testable import Recovery
@testable import ShardStorage
@testable import StorageTestSupport

/// Stacks and drafts of the dataset `set`. Each upload has one shard of its own, named after it.
extension RecordingPeer {
    /// Adds a version that lists the layers of the newest one.
    ///
    /// - Parameter draft: The draft whose writes it commits.
    @discardableResult
    func stack(_ content: String, committing draft: String? = nil) async throws -> CID {
        let state = try await state()
        let dataset = try #require(state.dataset(named: "set", owner: nil))
        var options = try Self.options(draft: draft)
        options.base =
            state.version(.latest, of: dataset.id).flatMap { state.root($0.root) }?.upload
        if let draft {
            options.request?.commitsDraft = true
            options.sources = try await self.draft(draft).writes.map(\.id)
        }
        let (id, shard) = try await seal(content, options)
        var commit = UploadCommit(
            root: try StoreFixture.block(content).cid,
            clusterDAG: try ListNode.root(of: [shard.cid]),
            shardCount: 1, contentByteCount: 5)
        commit.intent = Self.intent
        commit.composition = Composition(sharesLayers: true)
        try await perform(.commitUpload(id, commit))
        return commit.root
    }

    /// Appends a write to a draft, without recording it.
    @discardableResult
    func write(_ content: String, to draft: String = "d") async throws -> UploadID {
        let (id, _) = try await seal(content, Self.options(draft: draft))
        try await perform(.catalog(.writeDraft(Self.commit(of: id, content), after: nil)))
        return id
    }

    /// Appends a write of two layers to the draft `d`, without recording it.
    func writeWithPayload() async throws -> UploadID {
        let (payload, shard) = try await seal("payload", Self.options(draft: nil))
        var options = try Self.options(draft: "d")
        options.sources = [payload]
        let (id, _) = try await seal("run", options)
        var commit = try Self.commit(of: id, "run")
        commit.absorbed = [SealedUpload(upload: payload, root: shard.cid, shardCount: 1)]
        try await perform(.catalog(.writeDraft(commit, after: nil)))
        return id
    }

    /// Replaces all writes of the draft `d` with one.
    func mergeWrites() async throws {
        let draft = try await draft("d")
        var options = try StoreFixture.options("")
        (options.purpose, options.sources) = (.compaction, draft.writes.map(\.id))
        let (id, _) = try await seal("merged", options)
        try await perform(.catalog(.mergeDraft(draft.id, Self.commit(of: id, "merged"))))
    }

    /// Replaces layers with one that has another shard, in the given stack.
    func compact(_ layers: [UploadID], in stack: UploadID) async throws {
        var options = try StoreFixture.options("")
        (options.purpose, options.sources) = (.compaction, layers)
        let (id, shard) = try await seal("compacted", options)
        let item = LayerSwitch(upload: id, root: shard.cid, shardCount: 1, holders: [stack])
        try await perform(.catalog(.switchLayers([item], layouts: [], retiring: [])))
    }

    func draft(_ name: String) async throws -> Draft {
        try #require(try await state().allDrafts.first { $0.id.name == name })
    }

    /// A recorder that knows nothing about the directory, as after a restart.
    func restartedRecorder() -> RootRecorder {
        RootRecorder(peer: join.peer, driver: driver, roots: roots, log: Logger(label: "test"))
    }

    func recordAll() async throws {
        recorder.note(nil)
        try await recorder.refresh()
        try await recorder.removeUnused()
    }

    /// Rebuilds from records whose shards are all present.
    func rebuild(from records: [StoredRootRecord]) async throws -> StateRebuild {
        let copies = records.flatMap(\.file.shards).map {
            ShardCopyID(shard: $0.description.cid, generation: 0)
        }
        let rebuild = try StateRebuild(join, copies: copies, records: records, at: .wallClock())
        #expect(rebuild.state.checkInvariants() == [])
        return rebuild
    }

    static let intent = AddIntent(
        isAdmin: true, setsReplicationMin: false, setsReplicationMax: false,
        hasOnlyReachableBlocks: true)

    private static func options(draft: String?) throws -> UploadOptions {
        var options = try StoreFixture.options("set")
        options.request = ClaimRequest()
        options.request?.draft = draft
        return options
    }

    private static func commit(of id: UploadID, _ content: String) throws -> DraftCommit {
        DraftCommit(
            upload: id, run: try StoreFixture.block(content).cid, shardCount: 1, changeCount: 1,
            byteCount: 5)
    }
}
