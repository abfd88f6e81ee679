import Multiformats
import NIOCore
import PosixIO
import ShardPlanner
import Testing

@testable import ShardStorage
@testable import StorageTestSupport

/// Staging files that stay in memory. The fixture has two segments for spools.
struct BufferedFileTests {
    private let fixture: StoreFixture

    init() throws { fixture = try StoreFixture() }

    @Test(
        arguments: [10, 5000, 1_040_000, 1_100_000, 2_100_000, 5_000_000, 9_000_000], [false, true])
    func theInstalledFileEqualsOneThatWasWrittenDirectly(byteCount: Int, isSpool: Bool) async throws
    {
        fixture.store.journal.enable()
        let staged = try await stage(byteCount, isSpool: isSpool)
        let limit = (isSpool ? 3 : 1) * SegmentPool.segmentByteCount
        #expect((staged.buffered != nil) == (staged.fileByteCount <= limit))
        #expect(try stagingNames.isEmpty == (staged.buffered != nil))
        try fixture.store.install(staged, generation: 0)
        let path = try #require(
            fixture.store.path(of: ShardCopyID(shard: staged.cid, generation: 0)))
        #expect(try await FileSystem.loadFile(path) == expectedBytes(byteCount))
    }

    @Test func rangesAndThePayloadAreThoseOfTheFile() async throws {
        let staged = try await stage(5_000_000)
        let (buffered, bytes) = (try #require(staged.buffered), try await expectedBytes(5_000_000))
        let boundary = SegmentPool.segmentByteCount
        for range in [0..<200, boundary - 5..<boundary + 5, bytes.count - 9..<bytes.count] {
            #expect(Array(buffer: buffered.read(range)) == Array(bytes[range]))
        }
        let payload = try staged.saved().open().payloadRange
        #expect(buffered.payload.flatMap(Array.init(buffer:)) == Array(bytes[payload]))
    }

    @Test func aSpoolGoesToDiskWhileOthersHoldTheMemory() async throws {
        var first: StagedShard? = try await stage(5_000_000)
        #expect(first?.buffered != nil)
        #expect(try await stage(3_000_000, number: 1).buffered == nil)
        first = nil
        #expect(try await stage(5_000_000, number: 2).buffered != nil)
    }

    private var stagingNames: [String] {
        get throws { try FileSystem.loadNames(ifPresent: fixture.directory + "/staging") }
    }

    private static func blocks(_ byteCount: Int) throws -> [(cid: CID, bytes: [UInt8])] {
        try stride(from: byteCount, to: 0, by: -300_000).map { rest in
            let value = UInt8(truncatingIfNeeded: rest / 300_000 + byteCount / 1000)
            return try StoreFixture.block([UInt8](repeating: value, count: min(rest, 300_000)))
        }
    }

    private func expectedBytes(_ byteCount: Int) async throws -> [UInt8] {
        try await FileSystem.loadFile(fixture.stage(Self.blocks(byteCount)).path)
    }

    private func stage(_ byteCount: Int, number: Int = 0, isSpool: Bool = true) async throws
        -> StagedShard
    {
        let writer = try await fixture.store.staging.makeBufferedWriter(
            upload: "spool", number: number)
        if isSpool { writer.makeTransient() }
        let list = ListNodeBuilder()
        for block in try Self.blocks(byteCount) {
            try await fixture.append(block, to: writer)
            _ = try list.append(block.cid)
        }
        return try await writer.seal(listNodes: list.finish().blocks)
    }
}
