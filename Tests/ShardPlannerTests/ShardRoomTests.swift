import Multiformats
import ShardPlanner
import Testing

struct ShardRoomTests {
    /// The largest shard in MiB, on servers with disks of these free MiB.
    private func room(_ servers: [[Int]], copies: Int) throws -> Int {
        var disks: [PeerCapacity] = []
        for (server, sizes) in servers.enumerated() {
            for size in sizes {
                let id = try PeerID(publicKey: Array(repeating: UInt8(disks.count), count: 32))
                disks.append(
                    PeerCapacity(peer: id, capacityByteCount: size << 20, host: "h\(server)"))
            }
        }
        let policy = try AllocationPolicy(replicationMin: copies, replicationMax: copies)
        return ShardRoom(for: policy, among: disks, in: .disk, by: .crowding, upTo: 1 << 30)
            .byteCount >> 20
    }

    @Test func theServerThatTheProtectionNeedsSetsTheSize() throws {
        #expect(try room([[4096, 4096], [4096, 4096], [200, 100]], copies: 3) == 200)
        #expect(try room([[4096, 4096], [4096, 4096], [200, 100]], copies: 2) == 1024)
    }

    @Test func aFullServerDoesNotShrinkTheShardsOfTheOthers() throws {
        #expect(try room([[900, 800], [700, 10], [1, 0]], copies: 3) == 700)
        #expect(try room([[900], [700], [1]], copies: 3) == 0)
    }

    @Test func aShardThatIsEndedTakesNoFurtherBlock() throws {
        var packer = ShardPacker(limit: 100)
        var beginnings = [try packer.add(blockByteCount: 1)]
        packer.endShard()
        for _ in 0..<2 { beginnings.append(try packer.add(blockByteCount: 1)) }
        #expect(beginnings == [true, true, false])
        #expect(packer.openShard?.number == 1)
    }
}
