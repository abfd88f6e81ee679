import ShardPlanner
import Testing

@testable import Pinset

struct DropMemoryTests {
    @Test(arguments: [(3, 1), (4, 0)])
    func anOldUploadKeepsConfirmedDropsOnlyBeforeVersion4(version: Int, keptCount: Int) throws {
        var cluster = DatasetCluster(peers: "")
        cluster.log = TestCluster(state: PinsetState(rememberedRequestLimit: 8))
        cluster.log.join(["a"], capacity: 1 << 30)
        let peer = cluster.state.sortedPeers[0]
        try cluster.run(.activateVersion(version, members: [peer]))
        let old = try cluster.open()
        try cluster.run(.reserveShard(old, number: 0, byteCount: 101_000))
        try cluster.add("root", ["s"])
        let (shard, delayedID) = (DatasetCluster.shard("s"), cluster.log.requestID())
        let delayed = Command.sealShard(
            old, number: 0, shard, receipts: cluster.log.receipts([peer], of: shard))
        try cluster.run(.unpin(Names.cid("root")))
        try cluster.run(
            .confirmDropped(peer, shard: shard.cid, generation: cluster.state.lastGeneration))
        try cluster.run(.forgetEndedUploads(endedBefore: .zero))
        #expect(cluster.state.drops[peer]?.count == 1)

        for _ in 0..<9 { try cluster.run(.renewUpload(old)) }
        try cluster.run(.forgetEndedUploads(endedBefore: .zero))
        #expect(cluster.state.drops[peer]?.count == keptCount)
        #expect(cluster.log.run(delayed, as: delayedID).refusal != nil)
        try cluster.check()
    }
}
