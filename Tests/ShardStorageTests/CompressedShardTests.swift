import Multiformats
import NIOCore
import Pinset
import PosixIO
import SeededRandom
import ShardPlanner
import SharedBuffers
import Testing

@testable import ShardStorage
@testable import StorageTestSupport

struct CompressedShardTests {
    private typealias Block = (cid: CID, bytes: [UInt8])

    private let fixture: StoreFixture

    init() throws { fixture = try StoreFixture() }

    private static func random(_ count: Int) -> [UInt8] {
        var generator = SeededGenerator(seed: 1)
        return (0..<count).map { _ in UInt8.random(in: 0...255, using: &generator) }
    }

    private static func text(_ count: Int, seed: Int = 0) -> [UInt8] {
        let words = ["shard", "a", "of", "dataset", "version", "compressed", "\(seed)"]
        let sentence = random(count / 2).map { words[Int($0) % words.count] + " " }.joined()
        return Array(sentence.utf8.prefix(count))
    }

    /// Random mantissas below a few exponents.
    private static func numbers(_ count: Int) -> [UInt8] {
        random(count).enumerated().map { $0 % 4 == 3 ? 0x3c | $1 & 1 : $1 }
    }

    private func envelope(of block: Block) throws -> [UInt8]? {
        var space = [UInt8](repeating: 0, count: block.bytes.count)
        let count = try block.bytes.withUnsafeBytes { bytes in
            try space.withUnsafeMutableBytes { space in
                try BlockCodec.with {
                    try $0.encode(block.cid, bytes, sample: BlockSample(bytes), into: space)
                }
            }
        }
        return count.map { Array(space[..<$0]) }
    }

    private func stage(_ blocks: [Block]) async throws -> StagedShard {
        let writer = try await fixture.store.staging.makeWriter(upload: "compressed", number: 0)
        let list = ListNodeBuilder()
        for block in blocks {
            var section = block
            if let bytes = try envelope(of: block) {
                let hasher = try BlockHasher(.sha2_256)
                section = (try hasher.cid(version: .v1, codec: BlockEnvelope.codec, bytes), bytes)
            }
            try await fixture.append(section, to: writer)
            if section.cid != block.cid {
                try writer.declareEnvelope(of: block.cid, blockByteCount: block.bytes.count)
            }
            if let leaf = try list.append(section.cid) { try await writer.append(listNode: leaf) }
        }
        return try await writer.seal(listNodes: list.finish().blocks)
    }

    private func isIntact(_ shard: StagedShard) -> Bool {
        let description = ShardDescription(
            cid: shard.cid, blockCount: shard.blockCount, payloadByteCount: shard.payloadByteCount,
            fileByteCount: shard.fileByteCount, depth: shard.depth)
        do {
            let inspection = try ShardInspection(shard.open(), description)
            while try inspection.advance() > 0 {}
            return true
        } catch {
            #expect(error is ShardFileError)
            return false
        }
    }

    @Test(arguments: [40_000, 40_001, 40_063, 70_003])
    func theSampleChoosesTheMethod(count: Int) throws {
        let cases: [([UInt8], BlockEnvelope.Method)] = [
            (Self.text(count), .zstd), (Self.numbers(count), .zstdPlanes),
            (Self.random(count / 2) + Self.text(count / 2), .zstd),
        ]
        for (bytes, method) in cases {
            let stored = try #require(try envelope(of: StoreFixture.block(bytes)))
            #expect(stored.withUnsafeBytes { BlockEnvelope(parsing: $0) }?.method == method)
            #expect(try BlockCodec.block(in: ByteBuffer(bytes: stored)) == ByteBuffer(bytes: bytes))
        }
        #expect(Self.random(count).withUnsafeBytes { !BlockSample($0).isPromising })
    }

    @Test func planesHaveTheDocumentedOrder() {
        let bytes = (0..<70).map { UInt8($0) }
        var planes = [UInt8](repeating: 0, count: bytes.count)
        bytes.withUnsafeBytes { bytes in
            planes.withUnsafeMutableBytes { BytePlanes.split(bytes, into: $0) }
        }
        #expect(planes == (0..<4).flatMap { stride(from: UInt8($0), to: 68, by: 4) } + [68, 69])
    }

    @Test func aBlockThatSavesLessThanThreePercentStaysPlain() throws {
        let bytes = [UInt8](repeating: 0, count: 600) + Self.random(40_000)
        #expect(try envelope(of: StoreFixture.block(bytes)) == nil)
    }

    @Test func anUncompressedBlockIsNotCopiedOutOfItsEnvelope() throws {
        let block = try StoreFixture.block(Self.random(1000))
        let memory = block.bytes.withUnsafeBytes { BlockCodec.wrap(block.cid, [$0]).memory }
        let stored = ByteBuffer(sharing: memory, byteCount: memory.byteCount)
        let found = try #require(try BlockCodec.block(in: stored))
        #expect(found == ByteBuffer(bytes: block.bytes))
        let end = found.withUnsafeReadableBytes { Int(bitPattern: $0.baseAddress) + $0.count }
        #expect(end == Int(bitPattern: memory.base) + memory.byteCount)
    }

    @Test func decodingIsBoundedByTheDeclaredLengthAndTheBlockLimit() throws {
        let block = try StoreFixture.block([UInt8](repeating: 0, count: 3 << 20))
        let stored = try #require(try envelopeBody(of: block.bytes))
        for count in [0, 1000, 2 << 20, 3 << 20, 1 << 40] {
            let header = BlockEnvelope(method: .zstd, block: block.cid, blockByteCount: count)
                .header
            #expect(try BlockCodec.block(in: ByteBuffer(bytes: header + stored)) == nil)
        }
    }

    /// One frame for each MiB.
    private func envelopeBody(of bytes: [UInt8]) throws -> [UInt8]? {
        let stored = try envelope(of: StoreFixture.block(Array(bytes.prefix(1 << 20))))
        let header = stored?.withUnsafeBytes { BlockEnvelope(parsing: $0) }
        guard let stored, let header else { return nil }
        return Array(
            repeatElement(stored[header.headerByteCount...], count: bytes.count >> 20).joined())
    }

    @Test func everyFlippedBitIsFound() async throws {
        let shard = try await stage([Self.text(600), Self.random(20)].map(StoreFixture.block))
        let contents = try FileSystem.loadFile(shard.path)
        #expect(isIntact(shard))
        for index in contents.indices {
            var changed = contents
            changed[index] ^= 1 << (index % 8)
            try FileDescriptor(shard.path, for: .update).writeAll(changed, at: 0)
            #expect(!isIntact(shard), "a bit of byte \(index)")
        }
    }

    @Test func anEnvelopeThatNamesAnotherBlockIsFound() async throws {
        let block = (cid: try StoreFixture.block("other").cid, bytes: Self.text(600))
        #expect(!isIntact(try await stage([block])))
    }

    @Test(arguments: [1, 777]) func aReceiverWritesTheSendersFile(pieceByteCount: Int) async throws
    {
        let blocks = try [Self.text(5000), Self.random(300), Self.text(900)].map(StoreFixture.block)
        let sent = try await stage(blocks)
        let file = try FileSystem.loadFile(sent.path)
        let writer = try await fixture.store.staging.makeWriter(upload: "received", number: 0)
        writer.reservedByteCount = file.count + 100
        let receiver = ShardReceiver(
            .archive(shard: sent.cid, blockCount: 3), writer: writer, hashers: fixture.workers)
        let archive = file[try sent.open().payloadRange]
        for start in stride(from: archive.startIndex, to: archive.endIndex, by: pieceByteCount) {
            try await receiver.take(ByteBuffer(bytes: archive[start...].prefix(pieceByteCount)))
        }
        let received = try await receiver.finish()
        #expect(try FileSystem.loadFile(received.path) == file)
        #expect(received.payloadByteCount == 6200)
        #expect(received.compressedByteCount == sent.compressedByteCount)
        for block in blocks {
            #expect(try received.open().locate(block.cid).map(StoreFixture.read) == block.bytes)
        }
    }

    @Test(arguments: [1, 5984, 5985, 5987])
    func anExpansionIsThePlainShard(blockCount: Int) async throws {
        let blocks = try (0..<blockCount).map {
            try StoreFixture.block($0 % 1000 == 0 ? Self.text(600, seed: $0) : Array("\($0)".utf8))
        }
        let (compressed, plain) = (try await stage(blocks), try await fixture.stage(blocks))
        #expect(compressed.cid != plain.cid)
        #expect(try !ShardExpansion(path: plain.path).isCompressed)
        let expanded = try await ShardExpansion(path: compressed.path)
            .expand(into: fixture.directory + "/plain.car")
        #expect(try FileSystem.loadFile(expanded.path) == FileSystem.loadFile(plain.path))
    }
}
