import Dispatch
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import Synchronization
import Testing

@testable import ClusterCore
@testable import PosixIO

/// What disks on one file system report while their daemon writes to them.
@Suite struct SharedCapacityTests {
    private static let mebibyte = 1 << 20

    @Test func aReportDuringATransferRefusesNoShardThatFits() async throws {
        try await SharedDisks.run { disks in
            for skipped in 0..<7 { try await disks.store(3 * Self.mebibyte, skipping: skipped) }
            for skipped in 0..<2 { try await disks.store(Self.mebibyte / 2, skipping: skipped) }
            let arrived = try await disks.reserve(5 * Self.mebibyte / 4, skipping: 2)
            disks.fileSystem.take(6 * arrived.byteCount)
            try await disks.report(0..<7)
            // Every disk has at least 0.75 MiB left of what it has promised.
            _ = try await disks.reserve(Self.mebibyte / 2, skipping: nil)
        }
    }

    @Test func reportsAtDifferentTimesKeepTheTotal() async throws {
        try await SharedDisks.run { disks in
            for skipped in 0..<7 {
                try await disks.store(2 * Self.mebibyte, skipping: skipped)
                try await disks.report([skipped])
                #expect(try await disks.capacities().reduce(0, +) >= 7 * SharedDisks.capacity)
            }
        }
    }

    @Test func aShardThatIsSealedDuringAMeasurementLowersNoCapacity() async throws {
        try await SharedDisks.run { disks in
            disks.fileSystem.beforeNextMeasurement {
                await #expect(throws: Never.self) {
                    try await disks.store(2 * Self.mebibyte, skipping: 6)
                }
            }
            try await disks.report([0])
            #expect(try await disks.capacities()[0] == SharedDisks.capacity)
        }
    }

    @Test func otherFilesLowerEveryCapacity() async throws {
        try await SharedDisks.run { disks in
            disks.fileSystem.take(7 * 2 * Self.mebibyte)
            try await disks.report(0..<7)
            let lowered = SharedDisks.capacity - 2 * Self.mebibyte
            #expect(try await disks.capacities() == Array(repeating: lowered, count: 7))
        }
    }

    @Test func unevenUseDividesTheFreeSpaceAgain() async throws {
        try await SharedDisks.run { disks in
            try await disks.store(7 * Self.mebibyte / 2, skipping: 0)
            for _ in 0..<2 { try await disks.report(0..<7) }
            let free = try await disks.host.state().holders(of: disks.server).map(\.freeByteCount)
            #expect(free == Array(repeating: SharedDisks.capacity - 3 * Self.mebibyte, count: 7))
        }
    }
}

/// The free space of a file system. Measurements read it on worker threads.
private final class ModelFileSystem: Sendable {
    private let freeByteCount: Mutex<Int>
    private let interruption = Mutex<(@Sendable () async -> Void)?>(nil)

    init(freeByteCount: Int) { self.freeByteCount = Mutex(freeByteCount) }

    func take(_ byteCount: Int) { freeByteCount.withLock { $0 -= byteCount } }

    func beforeNextMeasurement(_ body: @escaping @Sendable () async -> Void) {
        interruption.withLock { $0 = body }
    }

    func measure() -> FileSystemSpace {
        if let body = interruption.withLock({ $0.take() }) {
            let done = DispatchSemaphore(value: 0)
            // The measurement is synchronous, so it blocks its thread as a slow system call does.
            Task {
                await body()
                done.signal()
            }
            done.wait()
        }
        return FileSystemSpace(
            totalByteCount: 1 << 30, freeByteCount: freeByteCount.withLock { $0 },
            freeInodeCount: nil)
    }
}

/// Seven disks of one server with real ledgers and a real state. Each shard has six replicas.
private struct SharedDisks: Sendable {
    static let capacity = 21 << 20

    let host: StandalonePeer
    let server = PeerIdentity().peer
    let fileSystem: ModelFileSystem
    private let ids = (0..<7).map { _ in PeerIdentity().peer }
    private var ledgers: [CapacityLedger] = []

    static func run(_ body: (SharedDisks) async throws -> Void) async throws {
        try await StandalonePeer.run { try await body(SharedDisks(beside: $0)) }
    }

    private init(beside host: StandalonePeer) async throws {
        self.host = host
        let share = Self.capacity + SpaceReserve.byteCount(forCapacity: Self.capacity)
        fileSystem = ModelFileSystem(freeByteCount: CapacityGauge.ownByteCount + 7 * share)
        var gauge = CapacityGauge(
            dataDirectory: host.directory, limitByteCount: nil, headroomByteCount: 0, etcd: nil)
        gauge.loadFileSystem = { [fileSystem] _ in fileSystem.measure() }
        let peer = host.peer
        try await peer.driver.perform(
            .joinPeer(PeerJoin(peer: server, name: "b", storageID: .random(), capacityByteCount: 0))
        )
        try await peer.driver.perform(
            .disk(.configure(server, storesShards: false, failureDomain: .disk)))
        for id in ids {
            let path = "\(host.directory)/\(id)"
            try FileSystem.makeDirectory(path)
            try FileSystem.makeDirectory(path + "/staging")
            gauge.fileSystems.record(SpaceSource(pool: .device(1), quotaProject: nil), at: path)
            let join = DiskJoin(
                disk: id, owner: server, storageID: .random(), path: path, epoch: 1,
                capacityByteCount: Self.capacity)
            try await peer.driver.perform(.disk(.attach(join)))
            ledgers.append(
                CapacityLedger(
                    id: id, driver: peer.driver, store: peer.storage.store,
                    workers: peer.storage.workers, reconciler: peer.reconciler,
                    capacity: gauge.forDisk(at: path), timers: Timers(), log: peer.log))
        }
        for ledger in ledgers { try #require(await ledger.measuredCapacity() == Self.capacity) }
    }

    func capacities() async throws -> [Int] {
        let state = try await host.state()
        return ids.compactMap { state.peer($0)?.capacityByteCount }
    }

    func report(_ numbers: some Sequence<Int>) async throws {
        for number in numbers { try await ledgers[number].reportCapacityOnce() }
    }

    /// - Parameter skipped: The disk that gets no replica; `nil` leaves the choice to the allocator.
    func reserve(_ byteCount: Int, skipping skipped: Int?) async throws -> Reservation {
        let policy = try AllocationPolicy(
            replicationMin: 6, replicationMax: 6,
            userAllocations: ids.indices.filter { $0 != skipped }.map { ids[$0] })
        let options = UploadOptions(
            name: "", policy: policy, shardLimitByteCount: 100 << 20, coordinator: server)
        let upload = UploadID.random()
        try await host.peer.driver.perform(.openUpload(upload, options))
        try await host.peer.driver.perform(.reserveShard(upload, number: 0, byteCount: byteCount))
        return try #require(await host.state().reservation(upload, number: 0))
    }

    func store(_ byteCount: Int, skipping skipped: Int) async throws {
        let reservation = try await reserve(byteCount, skipping: skipped)
        fileSystem.take(reservation.peers.count * byteCount)
        let upload = reservation.decision.upload
        let cid = try BlockHasher(.sha2_256).cid(
            version: .v1, codec: .dagCBOR, Array("\(upload)".utf8))
        let shard = ShardDescription(
            cid: cid, blockCount: 1, payloadByteCount: byteCount - 1000, fileByteCount: byteCount,
            depth: 1)
        let state = try await host.state()
        let receipts = reservation.peers.compactMap(state.peer).map {
            Receipt(peer: $0.peer, storageID: $0.storageID, generation: 0, fileByteCount: byteCount)
        }
        try await host.peer.driver.perform(.sealShard(upload, number: 0, shard, receipts: receipts))
    }
}
