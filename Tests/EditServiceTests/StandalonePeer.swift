import AsyncSupport
import ClusterCore
import EditService
import Foundation
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ReplicatedLog
import ShardPlanner
import ShardReading
import ShardStorage
import Spill

/// A standalone peer with its real state, shard files and records in a temporary directory.
struct StandalonePeer: Sendable {
    let directory: String
    let peer: LocalPeer
    let reader: BlockReader
    let drafts: DraftServices

    /// Runs `body` once the peer is ready.
    ///
    /// - Parameter merges: Whether the draft merge worker runs.
    static func run(merges: Bool = false, _ body: (StandalonePeer) async throws -> Void)
        async throws
    {
        let directory = NSTemporaryDirectory() + "peer-\(UUID().uuidString)"
        try FileSystem.makeDirectory(directory)
        let workers = try WorkerPool(name: "test", threadCount: 4)
        defer {
            workers.shutDown()
            // A leftover in the temporary directory fails no test.
            try? FileManager.default.removeItem(atPath: directory)
        }
        let standalone = try await StandalonePeer(directory: directory, workers: workers)
        let ready = OneShot<Void, any Error>()
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            for worker in merges ? standalone.drafts.workers : [standalone.drafts.writer] {
                group.addTask { try await worker.run() }
            }
            group.addTask {
                do {
                    try await standalone.peer.run(
                        at: PeerPlace(), whenReady: { ready.resolve(.success(())) })
                } catch {
                    ready.resolve(.failure(error))
                }
            }
            try await ready.value()
            try await body(standalone)
        }
    }

    private init(directory: String, workers: WorkerPool) async throws {
        self.directory = directory
        var log = Logger(label: "test")
        log.logLevel = .warning
        let (identity, scratch) = (PeerIdentity(), MemoryScratch())
        let driver = try await PinsetDriver.open(
            path: directory + "/state.sqlite", log: SoloLog(), logger: log)
        let store = try ShardStore(
            dataDirectory: directory, pool: SegmentPool(spareCount: 2), workers: workers,
            scratch: scratch)
        let storage = LocalStorage(
            store: store, roots: try RootRecords(dataDirectory: directory, workers: workers),
            received: try ReceivedShards(dataDirectory: directory, store: store, workers: workers),
            journals: try UploadJournals(dataDirectory: directory), scratch: scratch,
            workers: workers, hashers: workers)
        let storageID = StorageID.random()
        try storageID.save(to: directory)
        peer = LocalPeer(
            identity: identity,
            settings: PeerSettings(
                name: "peer", storageID: storageID, replacesStorage: false, gracePeriod: .zero,
                maxVersion: ClusterVersion.newest, timers: Timers()),
            driver: driver,
            history: LogArchive(
                id: identity.peer, driver: driver,
                snapshots: try SnapshotFiles(dataDirectory: directory), client: nil,
                keptCommandCount: 0, workers: workers, log: log),
            storage: storage, client: nil,
            gauge: CapacityGauge(
                dataDirectory: directory, limitByteCount: 1 << 30, headroomByteCount: 0, etcd: nil),
            log: log)
        reader = BlockReader(
            peer: peer.id, driver: driver, storage: storage, network: nil, log: log)
        drafts = DraftServices(peer.commits, reader: reader)
    }

    func state() async throws -> PinsetState { try await peer.driver.read { $0 } }

    /// Waits until the state satisfies a condition.
    func wait(until condition: @escaping @Sendable (PinsetState) -> Bool) async throws {
        try await withTimeout(.seconds(600)) { [driver = peer.driver] in
            for await _ in await driver.effects() where try await driver.read(condition) { return }
            try Task.checkCancellation()
        }
    }

    func destination(
        dataset: String = "data", draft: String? = "work", shardLimitByteCount: Int = 100 << 20
    ) throws -> EditDestination {
        var options = UploadOptions(
            name: dataset, policy: try AllocationPolicy(), shardLimitByteCount: shardLimitByteCount,
            coordinator: peer.id)
        options.request = ClaimRequest()
        options.request?.draft = draft
        return EditDestination(options: options, intent: nil, quotaByteCount: nil)
    }
}
