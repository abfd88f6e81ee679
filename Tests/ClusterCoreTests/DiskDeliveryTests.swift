import ClusterCore
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import Testing

@testable import StorageTestSupport

struct DiskDeliveryTests {
    private let upload = UploadID(high: 1, low: 2)
    private let shard: ShardDescription

    init() throws {
        shard = ShardDescription(
            cid: try StoreFixture.block("shard").cid, blockCount: 1, payloadByteCount: 1,
            fileByteCount: 500, depth: 1)
    }

    /// Delivers two replicas, and returns their holders.
    private func deliver(
        in cluster: inout ClusterOfDisks, failure: (PeerID) -> DeliveryMachine.Event?
    ) throws -> [PeerID] {
        let options = UploadOptions(
            name: "", policy: try AllocationPolicy(.replicas(min: 2, max: 2)),
            shardLimitByteCount: nil, coordinator: cluster.peers[0])
        cluster.apply(.openUpload(upload, options))
        cluster.apply(.reserveShard(upload, number: 0, byteCount: 1 << 20))
        var machine = DeliveryMachine(
            upload: upload, number: 0, shard: shard, format: .xxh3Cells,
            coordinator: cluster.peers[0])
        var events: [DeliveryMachine.Event] = [.start]
        while let event = events.popLast() {
            for action in machine.step(event, in: cluster.state) {
                switch action {
                case .send(let send):
                    let holder = try #require(cluster.state.peer(send.target.peer))
                    let receipt = Receipt(
                        peer: holder.peer, storageID: holder.storageID, generation: 0,
                        fileByteCount: shard.fileByteCount)
                    events.append(failure(holder.peer) ?? .stored(receipt))
                case .perform(let command), .settle(let command):
                    events.append(cluster.apply(command).map { .refused($0) } ?? .applied)
                case .finish, .fail, .install, .renew: break
                }
            }
        }
        return cluster.state.shard(shard.cid)?.copies.map(\.peer) ?? []
    }

    @Test func anUnreachableDaemonIsNotTriedDiskByDisk() throws {
        var cluster = try ClusterOfDisks(diskCounts: [2, 24])
        let (healthy, dead) = (cluster.disks[0], cluster.disks[1])
        var failureCount = 0
        let holders = try deliver(in: &cluster) { holder in
            guard dead.contains(holder) else { return nil }
            failureCount += 1
            return .peerFailed(holder)
        }
        #expect(Set(holders) == Set(healthy) && failureCount == 1)
    }

    @Test func failedDisksAreReplacedByOthersOfTheirDaemon() throws {
        var cluster = try ClusterOfDisks(diskCounts: [4])
        var failed: [PeerID] = []
        let holders = try deliver(in: &cluster) { holder in
            guard failed.count < 2 else { return nil }
            failed.append(holder)
            return .sendFailed(holder)
        }
        #expect(Set(holders) == Set(cluster.disks[0]).subtracting(failed))
    }

    @Test func onlyTheDisksOfAChangedShardExamineIt() throws {
        var cluster = try ClusterOfDisks(diskCounts: [3])
        let holders = try deliver(in: &cluster) { _ in nil }
        // The replicas are now pending drops, which the shard's record no longer lists.
        cluster.apply(.abortUpload(upload, reason: "test"))
        var changes = ChangeSet()
        (changes.shards, changes.membership) = ([shard.cid], true)
        let concerned = cluster.disks[0].filter {
            ReconcileWorkflow(peer: $0).part(of: changes, listed: [], in: cluster.state) != nil
        }
        #expect(concerned.count == 2 && Set(concerned) == Set(holders))
    }

    @Test func aTransferNamesItsDiskAndTheOwnerSignsTheReceipt() throws {
        let cluster = try ClusterOfDisks(diskCounts: [1])
        let disk = try #require(cluster.state.peer(cluster.disks[0][0]))
        let request = PeerRequest.store(
            ShardTransfer(
                upload: upload, number: 0, shard: shard.cid, blockCount: 1, allocationVersion: 0,
                minimumIndex: .beforeFirst))
        #expect(try PeerRequest(method: "PUT", target: request.target(on: disk)) == request)
        #expect(try PeerRequest.disk(in: request.target(on: disk)) == disk.peer)
        #expect(request.target(on: try #require(cluster.state.peer(disk.owner))) == request.target)
        #expect(throws: PeerRequestError.invalid("disk")) {
            try PeerRequest.disk(in: "/peer?disk=x")
        }

        let owner = PeerIdentity()
        let receipt = Receipt(
            peer: disk.peer, storageID: disk.storageID, generation: 0, fileByteCount: 1)
        let signed = try SignedReceipt(
            receipt, shard: shard.cid, upload: upload, number: 0, identity: owner)
        func verify(signedBy signer: PeerID) throws -> Receipt {
            try signed.verified(
                shard: shard.cid, upload: upload, number: 0, from: disk.peer, signedBy: signer)
        }
        #expect(try verify(signedBy: owner.peer) == receipt)
        #expect(throws: PeerError.self) { try verify(signedBy: PeerIdentity().peer) }
    }
}
