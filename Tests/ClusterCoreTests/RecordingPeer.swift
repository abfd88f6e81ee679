import Logging
import Multiformats
import Pinset
import ShardPlanner
import Spill
import Testing

@testable import ClusterCore
@testable import Recovery
@testable import ReplicatedLog
@testable import ShardStorage
@testable import StorageTestSupport

/// A standalone state with root records on disk. Its shards exist only in the state.
struct RecordingPeer {
    let fixture: StoreFixture
    let join: PeerJoin
    let driver: PinsetDriver
    let roots: RootRecords
    let recorder: RootRecorder

    private init() async throws {
        fixture = try StoreFixture()
        join = PeerJoin(
            peer: try StoreFixture.options("").coordinator, name: "peer",
            storageID: StorageID(high: 1, low: 1), capacityByteCount: 1 << 30)
        driver = try await PinsetDriver.open(
            path: fixture.directory + "/state.sqlite", log: SoloLog(), logger: Logger(label: "test")
        )
        roots = try RootRecords(dataDirectory: fixture.directory, workers: fixture.workers)
        recorder = RootRecorder(
            peer: join.peer, driver: driver, roots: roots, log: Logger(label: "test"))
    }

    static func run(
        version: Int = ClusterVersion.newest, _ body: (RecordingPeer) async throws -> Void
    ) async throws {
        let peer = try await RecordingPeer()
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await peer.driver.run() }
            defer { group.cancelAll() }
            try await peer.perform(.joinPeer(peer.join))
            if version > 1 { try await peer.activate(version) }
            try await body(peer)
        }
    }

    func state() async throws -> PinsetState { try await driver.read { $0 } }

    func makeStorage() throws -> LocalStorage {
        let (directory, store, workers) = (fixture.directory, fixture.store, fixture.workers)
        return LocalStorage(
            store: store, roots: roots,
            received: try ReceivedShards(dataDirectory: directory, store: store, workers: workers),
            journals: try UploadJournals(dataDirectory: directory), scratch: MemoryScratch(),
            workers: workers, hashers: workers)
    }

    func perform(_ command: Command) async throws {
        let outcome = try await driver.append(command)
        try #require(outcome.refusal == nil)
    }

    func activate(_ version: Int = ClusterVersion.newest) async throws {
        try await perform(.activateVersion(version, members: [join.peer]))
    }

    /// Uploads a root in one shard.
    ///
    /// - Parameter isAcknowledged: If false, stops between the commit and the sequenced record.
    @discardableResult
    func add(
        _ content: String, name: String = "", layout: Int = 0, expireAt: LogTime? = nil,
        owner: String? = nil, request: ClaimRequest? = nil, intent: AddIntent? = nil,
        isAcknowledged: Bool = true
    ) async throws -> CID {
        var options = try StoreFixture.options(name)
        (options.expireAt, options.owner, options.request) = (expireAt, owner, request)
        let (id, shard) = try await seal("\(content) \(layout)", options)
        var commit = UploadCommit(
            root: try StoreFixture.block(content).cid,
            clusterDAG: try ListNode.root(of: [shard.cid]),
            shardCount: 1, contentByteCount: 5)
        commit.intent = intent
        try await roots.write(
            RootRecordFile(
                upload: id, options: options, commit: commit,
                clusterNodes: try ListNode.blocks(for: [shard.cid]),
                shards: [.init(shard, generation: 0)]))
        try await perform(.commitUpload(id, commit))
        if isAcknowledged { try await recorder.record(commit.root) }
        return commit.root
    }

    /// Opens an upload and seals its only shard.
    func seal(_ content: String, _ options: UploadOptions) async throws -> (
        UploadID, ShardDescription
    ) {
        // Descending, so that the order of IDs cannot stand in for the order of uploads.
        let id = UploadID(high: 1, low: .max - driver.position.applied.rawValue)
        let shard = ShardDescription(
            cid: try StoreFixture.block(content).cid, blockCount: 1,
            payloadByteCount: 5, fileByteCount: 50, depth: 1)
        let receipt = Receipt(
            peer: join.peer, storageID: join.storageID, generation: 0, fileByteCount: 50)
        try await perform(.openUpload(id, options))
        try await perform(.reserveShard(id, number: 0, byteCount: 50))
        try await perform(.sealShard(id, number: 0, shard, receipts: [receipt]))
        return (id, shard)
    }

    func rename(_ root: CID, to name: String) async throws {
        var change = PinChange()
        change.name = name
        try await perform(.updatePin(root, change, by: PinCaller(token: nil, isAdmin: true)))
    }

    /// Rebuilds the state, and checks that the result can be saved, loaded and is consistent.
    func rebuilt(backup: PinsetState? = nil, at time: LogTime = .wallClock()) async throws
        -> PinsetState
    {
        let copies = try await state().holdings(of: join.peer).copies.map {
            ShardCopyID(shard: $0.shard, generation: $0.generation)
        }
        let rebuild = try StateRebuild(
            join, copies: copies, records: try roots.loadAll(), backup: backup, at: time)
        var rows: [StateRow] = []
        rebuild.state.forEachRow { rows.append($0) }
        let loaded = try PinsetState(rows: rows)
        #expect(loaded.checkInvariants() == [])
        return loaded
    }
}

extension StateRebuild {
    /// Rebuilds the state of one server whose data directory has these files and records.
    ///
    /// - Parameter isClustered: Other holders then count as unseen.
    init(
        _ join: PeerJoin, copies: [ShardCopyID], records: [StoredRootRecord], facts: [Fact] = [],
        backup: PinsetState? = nil, previous: PinsetState? = nil, isClustered: Bool = false,
        at time: LogTime
    ) throws {
        let configure = Command.disk(.configure(join.peer, storesShards: true, failureDomain: nil))
        var survey = ServerSurvey(
            cluster: "", membership: [.joinPeer(join)] + (isClustered ? [configure] : []))
        for record in records { survey.addOwn(record) }
        survey.facts.merge(facts)
        survey.files[join.peer] = Set(copies).map {
            FoundFile($0.shard, generation: $0.generation, position: nil)
        }
        try self.init(
            [survey], backup: backup, previous: previous, at: time)
    }
}
