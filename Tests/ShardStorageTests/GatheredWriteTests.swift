import PosixIO
import Testing

@testable import ShardStorage
@testable import StorageTestSupport

/// A hard disk gets several segments in one write.
struct GatheredWriteTests {
    private static let segment = SegmentPool.segmentByteCount
    private let fixture: StoreFixture
    private let file: FileDescriptor
    private let pool = SegmentPool(spareCount: 8).forHardDisk

    init() throws {
        fixture = try StoreFixture()
        file = try FileDescriptor(fixture.directory + "/file", for: .create, isDirect: true)
    }

    /// Each segment is filled with its number, from 1.
    private func append(_ numbers: ClosedRange<UInt8>, to writer: SegmentWriter) async throws {
        let memory = AlignedBuffer(byteCount: Self.segment)
        for number in numbers {
            memory.bytes.initializeMemory(as: UInt8.self, repeating: number)
            try await writer.append(UnsafeRawBufferPointer(memory.bytes))
        }
        withExtendedLifetime(memory) {}
    }

    /// The first and last byte of each segment in the file.
    private func stored(_ count: Int) throws -> [UInt8] {
        let reader = try file.reopen(isDirect: false)
        return try (0..<count).flatMap {
            try reader.readAll(count: 1, at: $0 * Self.segment)
                + reader.readAll(count: 1, at: ($0 + 1) * Self.segment - 1)
        }
    }

    @Test func segmentsWaitUntilAFlushOrTheEnd() async throws {
        let writer = SegmentWriter(file: file, pool: pool, workers: fixture.workers)
        try await append(1...3, to: writer)
        #expect(try file.loadByteCount() == 0)
        try await writer.flush().synced.value
        #expect(try stored(3) == [1, 1, 2, 2, 3, 3])

        try await append(4...9, to: writer)
        _ = try await writer.finish(header: [99], payloadEnd: 0)
        #expect(try stored(9) == [99, 1] + (2...9).flatMap { [$0, $0] })
        #expect(pool.buffered.acquire(8) && pool.spares.acquire(8))
    }

    @Test func withoutMemoryEachSegmentIsWrittenImmediately() async throws {
        let writer = SegmentWriter(
            file: file, pool: SegmentPool(spareCount: 0).forHardDisk, workers: fixture.workers)
        try await append(1...3, to: writer)
        #expect(try stored(2) == [1, 1, 2, 2])
    }

    @Test func anAbandonedFileReturnsItsMemory() async throws {
        let writer = SegmentWriter(file: file, pool: pool, workers: fixture.workers)
        try await append(1...3, to: writer)
        #expect(!pool.buffered.acquire(8))
        await writer.abandon()
        #expect(pool.buffered.acquire(8))
    }
}
