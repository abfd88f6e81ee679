import Multiformats
import ShardPlanner
import Testing

@testable import PeerRuntime
@testable import StorageTestSupport

/// Two peers sign for three replicas, of which the first peer has two.
struct DiskReceiptTests {
    private let peers = [PeerIdentity(), PeerIdentity()]
    private let disks = [0, 0, 1].map { RootReceipt.Disk(id: PeerIdentity().peer, signer: $0) }

    private func signed(_ disks: [RootReceipt.Disk]) throws -> RootReceipt {
        let shard = RootReceipt.Shard(
            cid: try StoreFixture.block("shard").cid, blockCount: 1, payloadByteCount: 1000,
            fileByteCount: 1234, holders: [0, 1, 2])
        var receipt = RootReceipt(
            root: try StoreFixture.block("root").cid,
            clusterDAG: try ListNode.root(of: [shard.cid]),
            contentByteCount: 900, logIndex: 71, peers: peers.map(\.peer), shards: [shard])
        receipt.disks = disks
        let message = Array(receipt.statement.utf8)
        receipt.signatures = try peers.map { try $0.sign(message, for: .rootReceipt) }
        return receipt
    }

    @Test func eachDiskOfATrustedPeerCounts() throws {
        let receipt = try RootReceipt(parsing: signed(disks).text)
        try receipt.check()
        #expect(receipt.format == 4 && receipt.disks == disks)
        let trusted: [Set<Int>] = [[0, 1], [0], [1], []]
        let strengths = trusted.map {
            receipt.shards[0].strength(on: receipt.holders(signedBy: $0))
        }
        #expect(strengths == [3, 2, 1, 0])
    }

    @Test func theSignaturesCoverTheDisks() throws {
        var receipt = try signed(disks)
        receipt.disks[2].signer = 0
        #expect(throws: RootReceiptError.badSignature(peers[0].peer)) { try receipt.check() }
    }

    @Test func aRepeatedOrUnsignedDiskIsRejected() throws {
        for last in [disks[0], RootReceipt.Disk(id: disks[2].id, signer: 2)] {
            let receipt = try signed(disks.prefix(2) + [last])
            #expect(throws: RootReceiptError.notAReceipt) { try receipt.check() }
        }
    }
}
