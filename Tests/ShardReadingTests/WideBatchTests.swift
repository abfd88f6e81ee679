import Multiformats
import NIOCore
import Pinset
import PosixIO
import Spill
import Testing

@testable import ShardStorage
@testable import StorageTestSupport

/// Intake and scrub batch their blocks for the 16 lanes of AVX-512, whatever runs the tests.
struct WideBatchTests {
    private static let blockByteCount = 256 << 10

    private let fixture: StoreFixture
    private let blocks: [(cid: CID, bytes: [UInt8])]
    private let shard: StagedShard
    private let archive: [UInt8]

    init() async throws {
        fixture = try StoreFixture()
        blocks = try (0..<43).map {
            try StoreFixture.block([UInt8](repeating: $0, count: Self.blockByteCount))
        }
        shard = try await fixture.stage(blocks)
        let payload = try shard.open().payloadRange
        archive = try FileDescriptor(shard.path, for: .read)
            .readAll(count: payload.count, at: payload.lowerBound)
    }

    @Test(arguments: [0, 1, 12])
    func aReceiverWritesTheSendersFileWithAnyNumberOfSpareSegments(spareCount: Int) async throws {
        let receiver = try await makeReceiver(spareCount: spareCount)
        try await receiver.take(ByteBuffer(bytes: archive))
        let received = try await receiver.finish()
        let isIdentical =
            try FileSystem.loadFile(received.path, byteLimit: 64 << 20)
            == FileSystem.loadFile(shard.path, byteLimit: 64 << 20)
        #expect(isIdentical)
    }

    @Test func aReceiverWithoutSparesVerifiesEachSegmentBeforeTheNext() async throws {
        let receiver = try await makeReceiver(spareCount: 0)
        let corrupt = corruptArchive(block: 0)
        await #expect(throws: ShardContentError.self) {
            try await receiver.take(ByteBuffer(bytes: corrupt[..<(9 * Self.blockByteCount)]))
        }
        await receiver.abandon()
    }

    @Test(arguments: [5, 12, 20, 43])
    func anAbandonedReceiverReleasesItsSpares(blockCount: Int) async throws {
        let pool = SegmentPool(spareCount: 12)
        let hashers = try WorkerPool(name: "hash", threadCount: 1)
        func receive() async throws {
            let receiver = try await makeReceiver(pool: pool, hashers: hashers)
            try await receiver.take(
                ByteBuffer(bytes: archive[..<(blockCount * Self.blockByteCount)]))
            await receiver.abandon()
        }
        try await receive()
        #expect(pool.spares.acquire(12))
        #expect(!pool.spares.acquire())
    }

    @Test(arguments: [7, 8, 15, 16, 39, 42], [1, 12])
    func aReceiverNamesACorruptBlockInEitherSegmentOfABatch(
        number: Int, spareCount: Int
    ) async throws {
        let receiver = try await makeReceiver(spareCount: spareCount)
        let error = await #expect(throws: ShardContentError.self) {
            try await receiver.take(ByteBuffer(bytes: corruptArchive(block: number)))
            _ = try await receiver.finish()
        }
        await receiver.abandon()
        guard case .wrongHash(let cid, _) = error else {
            Issue.record("expected a wrong hash, got \(String(describing: error))")
            return
        }
        #expect(cid == blocks[number].cid)
    }

    @Test(arguments: [(laneCount: 16, batchSize: 16), (laneCount: 2, batchSize: 8)])
    func anInspectionReadsEnoughBlocksForTheLanes(laneCount: Int, batchSize: Int) throws {
        let description = ShardDescription(
            cid: shard.cid, blockCount: shard.blockCount, payloadByteCount: shard.payloadByteCount,
            fileByteCount: shard.fileByteCount, depth: shard.depth)
        let inspection = try ShardInspection(try shard.open(), description, laneCount: laneCount)
        #expect(try inspection.advance() / Self.blockByteCount == batchSize)
        while try inspection.advance() > 0 {}
    }

    private func corruptArchive(block number: Int) -> [UInt8] {
        var corrupt = archive
        corrupt[number * Self.blockByteCount + Self.blockByteCount / 2] ^= 1
        return corrupt
    }

    private func makeReceiver(spareCount: Int) async throws -> ShardReceiver {
        try await makeReceiver(
            pool: SegmentPool(spareCount: spareCount),
            hashers: fixture.workers)
    }

    private func makeReceiver(
        pool: SegmentPool, hashers: WorkerPool
    ) async throws -> ShardReceiver {
        let writer = try await makeWriter(pool: pool)
        writer.reservedByteCount = shard.fileByteCount
        return ShardReceiver(
            .archive(shard: shard.cid, blockCount: blocks.count), writer: writer,
            hashers: hashers)
    }

    private func makeWriter(pool: SegmentPool) async throws -> ShardWriter {
        let path = fixture.directory + "/received"
        return try await ShardWriter(
            path: path, file: try FileDescriptor(path, for: .create), pool: pool,
            workers: fixture.workers, scratch: MemoryScratch())
    }
}
