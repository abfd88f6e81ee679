import Multiformats
import Pinset
import ShardPlanner
import Testing

@testable import ClusterCore

struct DiskReplacementTests {
    /// Servers with these numbers of disks, and eight shards.
    private func cluster(diskCounts: [Int], replicas: Int = 2, erasure: String? = nil) throws
        -> RepairScenario
    {
        var cluster = try RepairScenario(
            peerCount: diskCounts.count, version: ClusterVersion.newest)
        cluster.checksStrength = false
        for (peer, count) in zip(cluster.peers, diskCounts) {
            _ = try cluster.addDisks(count, to: peer)
        }
        for number in 0..<8 {
            let shard = try cluster.add("\(number)", replicas: replicas)
            if erasure != nil { try cluster.convert(shard, to: erasure) }
        }
        try cluster.run(seconds: 60)
        return cluster
    }

    /// Fails the first server's disk with the most files.
    private func failDisk(in cluster: inout RepairScenario) throws -> PeerRecord {
        let disk = try #require(
            cluster.state.holders(of: cluster.peers[0]).max { $0.copyCount < $1.copyCount })
        try #require(disk.copyCount > 0)
        try cluster.apply(.disk(.setFault(disk.peer, by: disk.owner, DiskFailure(.missing))))
        return disk
    }

    private func replace(_ old: PeerRecord, in cluster: inout RepairScenario) throws {
        _ = try cluster.addDisk(at: try #require(old.disk).path, to: old.owner)
        try cluster.apply(.disk(.setFault(old.peer, by: old.owner, .replaced)))
    }

    @Test func repairDoesNotAwaitTheReturnOfAReplacedDisk() throws {
        var cluster = try cluster(diskCounts: [3])
        let old = try failDisk(in: &cluster)
        var view = PeerView(member: old.owner, gracePeriod: .seconds(300))
        view.observe(cluster.state, at: .zero)
        #expect(view.lost.isEmpty)
        try replace(old, in: &cluster)
        view.observe(cluster.state, at: .zero)
        #expect(view.lost == [old.peer])
        try cluster.apply(.disk(.setFault(old.peer, by: old.owner, nil)))
        view.observe(cluster.state, at: .zero)
        #expect(view.lost.isEmpty && cluster.state.peer(old.peer)?.isDraining == false)
    }

    /// With 2, 3 and 3 disks, repair first crowds another server, whose loss the shards then do not
    /// survive.
    @Test(arguments: [([3], nil), ([4], "2+2"), ([2, 2, 2], "4+2"), ([2, 3, 3], "4+2")])
    func aDiskIsRebuiltOnceItsShardsHaveTheirPreviousProtection(
        diskCounts: [Int], erasure: String?
    ) throws {
        var cluster = try cluster(diskCounts: diskCounts, erasure: erasure)
        let before = cluster.state.survey(offline: []).toleratedFailures
        let old = try failDisk(in: &cluster)
        #expect(!cluster.state.isRebuilt(old.peer))
        try cluster.run(seconds: 600)
        try replace(old, in: &cluster)
        for _ in 0..<60 where !cluster.state.isRebuilt(old.peer) { try cluster.run(seconds: 10) }
        try #require(cluster.state.isRebuilt(old.peer))
        try cluster.apply(.disk(.remove(old.peer, acceptingLoss: false)))
        #expect(cluster.state.survey(offline: []).toleratedFailures == before)
        #expect(cluster.state.checkInvariants() == [])
    }

    @Test func aDiskWithTheOnlyReplicaIsNeverRebuilt() throws {
        var cluster = try cluster(diskCounts: [2], replicas: 1)
        let old = try failDisk(in: &cluster)
        try replace(old, in: &cluster)
        try cluster.run(seconds: 600)
        #expect(!cluster.state.isRebuilt(old.peer))
    }

    @Test func aPreviewCountsADiskAndItsSuccessorOnce() throws {
        var rows: [StateRow] = []
        let cluster = try ClusterOfDisks(diskCounts: [3])
        cluster.state.forEachRow { if $0.table == .peer { rows.append($0) } }
        func choice(addingAt path: String) throws -> String {
            var state = try PinsetState(previewing: rows)
            let member = PeerJoin(
                peer: cluster.peers[0], name: "", storageID: .random(), capacityByteCount: 0)
            let disk = DiskJoin(
                disk: try ClusterOfDisks.id(99), owner: member.peer, storageID: .random(),
                path: path, epoch: 1, capacityByteCount: 1 << 30)
            state.assume([disk], of: member, declaring: .disk)
            return state.automaticChoice.redundancy.scheme?.description ?? "replicas"
        }
        #expect(try choice(addingAt: "/d0") == "replicas")
        #expect(try choice(addingAt: "/d3") == "2+2")
    }
}
