import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import Testing

@testable import ShardStorage
@testable import StorageTestSupport

/// What reading a shard file whole finds out.
struct ShardInspectionTests {
    private let fixture: StoreFixture

    init() throws {
        fixture = try StoreFixture()
    }

    @Test(arguments: [(1, 5), (3, 700_001), (40, 100_000), (5986, 8)])
    func aWholeFileIsWhole(blockCount: Int, blockByteCount: Int) async throws {
        let shard = try await stage(blockCount, of: blockByteCount)
        #expect(try inspect(shard) == nil)
    }

    /// Bytes of the header, of section heads, blocks and list nodes, and of the index.
    @Test func everyFlippedBitIsFound() async throws {
        let shard = try await stage(3, of: 20)
        let contents = try FileSystem.loadFile(shard.path)
        for index in contents.indices {
            var changed = contents
            changed[index] ^= 1 << (index % 8)
            try write(changed, to: shard)
            #expect(try inspect(shard) != nil, "a bit of byte \(index)")
        }
        try write(contents, to: shard)
        #expect(try inspect(shard) == nil)
    }

    @Test func everyLengthButTheRightOneIsFound() async throws {
        let shard = try await stage(3, of: 20)
        let contents = try FileSystem.loadFile(shard.path)
        for count in contents.indices {
            try write(Array(contents[..<count]), to: shard)
            #expect(try inspect(shard) != nil, "\(count) bytes")
        }
        try write(contents + [0], to: shard)
        #expect(try inspect(shard) != nil)
    }

    /// As a disk does that has forgotten what it was told.
    @Test(arguments: [0, 4096, 1 << 20, 2 << 20])
    func aPageOfZerosIsFound(offset: Int) async throws {
        let shard = try await stage(3, of: 1_000_000)
        var contents = try FileSystem.loadFile(shard.path, byteLimit: 64 << 20)
        for index in offset..<offset + 4096 { contents[index] = 0 }
        try write(contents, to: shard)
        #expect(try inspect(shard) != nil)
    }

    @Test func anotherShardOfTheSameLengthIsFound() async throws {
        let shard = try await stage(3, of: 20)
        let other = try await stage(3, of: 20, from: 100, upload: "v")
        #expect(shard.fileByteCount == other.fileByteCount)
        try write(try FileSystem.loadFile(other.path), to: shard)
        #expect(try inspect(shard) != nil)
    }

    @Test func blocksInAnotherOrderAreFound() async throws {
        let shard = try await stage(3, of: 20)
        let blocks = try Self.blocks(3, of: 20, from: 0)
        let reversed = try await fixture.stage(blocks.reversed(), upload: "v")
        try write(try FileSystem.loadFile(reversed.path), to: shard)
        #expect(try inspect(shard) != nil)
    }

    // MARK: Means

    private static func blocks(
        _ count: Int, of byteCount: Int, from first: Int
    ) throws -> [(cid: CID, bytes: [UInt8])] {
        try (first..<first + count).map { number in
            let start = withUnsafeBytes(of: UInt64(number).bigEndian, Array.init)
            return try StoreFixture.block(
                start.suffix(byteCount) + [UInt8](repeating: 7, count: max(0, byteCount - 8)))
        }
    }

    private func stage(
        _ count: Int, of byteCount: Int, from first: Int = 0, upload: String = "u"
    ) async throws -> StagedShard {
        try await fixture.stage(try Self.blocks(count, of: byteCount, from: first), upload: upload)
    }

    private func write(_ contents: [UInt8], to shard: StagedShard) throws {
        let file = try FileDescriptor(shard.path, for: .update)
        try file.truncate(to: 0)
        try file.writeAll(contents, at: 0)
    }

    /// What is found; `nil` for a whole file.
    private func inspect(_ shard: StagedShard) throws -> ShardFileError? {
        let description = ShardDescription(
            cid: shard.cid, blockCount: shard.blockCount, payloadByteCount: shard.payloadByteCount,
            fileByteCount: shard.fileByteCount, depth: shard.depth)
        do {
            let inspection = try ShardInspection(try shard.open(), description)
            while try inspection.advance() > 0 {}
            return nil
        } catch let error as ShardFileError {
            return error
        } catch let error as IOError where error.isDamage {
            return .unreadable(path: shard.path, error)
        }
    }
}
