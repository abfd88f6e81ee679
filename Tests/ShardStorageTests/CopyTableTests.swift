import Multiformats
import PosixIO
import Spill
import Testing

@testable import ShardStorage
@testable import StorageTestSupport

struct CopyTableTests {
    @Test func removalsInAnyChainPositionKeepTheOtherCopies() throws {
        let shards = try (0..<5).map { try StoreFixture.block("\($0)").cid }
        let copies = (0..<20).map { ShardCopyID(shard: shards[$0 % 5], generation: $0) }
        var table = CopyTable()
        for copy in copies { table.insert(copy, serial: UInt32(copy.generation)) }
        var remaining = copies
        for step in 0..<20 {
            let removed = copies[step * 7 % 20]
            table.remove(UInt32(removed.generation))
            remaining.removeAll { $0 == removed }
            #expect(table[removed] == nil)
            #expect(table.count == remaining.count)
            for copy in remaining {
                #expect(table[UInt32(copy.generation)] == copy)
                #expect(table.copies(of: copy.shard) == remaining.filter { $0.shard == copy.shard })
            }
        }
    }

    @Test func filesThatShareASerialAreBothReadable() async throws {
        let fixture = try StoreFixture()
        let blocks = try ["one", "two"].map { try StoreFixture.block($0) }
        for block in blocks {
            let staged = try await fixture.stage([block])
            try FileSystem.rename(
                staged.path, to: "\(fixture.directory)/shards/\(staged.cid).0-0.car")
        }
        let store = try ShardStore(
            dataDirectory: fixture.directory, pool: SegmentPool(spareCount: 0),
            workers: fixture.workers, scratch: MemoryScratch())
        #expect(store.unreadableCopies.count == 2)
        try store.openCatalogue(readable: store.copies)
        #expect(store.unreadableCopies.isEmpty)
        for block in blocks {
            #expect(try store.locate(block.cid).map(StoreFixture.read) == block.bytes)
        }
        withExtendedLifetime(fixture) {}
    }
}
