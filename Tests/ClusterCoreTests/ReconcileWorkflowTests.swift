import Multiformats
import Pinset
import ShardPlanner
import ShardStorage
import Testing

@testable import ClusterCore
@testable import StorageTestSupport

/// One peer with a replica of each of 20 roots.
final class ReconcileWorkflowTests {
    private var cluster: RepairScenario
    private var workflow: ReconcileWorkflow
    private var files: [ShardCopyID] = []

    init() throws {
        let cluster = try RepairScenario(peerCount: 1)
        self.cluster = cluster
        workflow = ReconcileWorkflow(peer: cluster.peers[0], auditSliceCount: 8)
        for number in 0..<20 {
            let shard = try self.cluster.add("\(number)", replicas: 1)
            files.append(ShardCopyID(shard: shard, generation: 0))
        }
        self.cluster.changes = ChangeSet()
    }

    private func step(_ event: ReconcileWorkflow.Event) -> [ReconcileWorkflow.Action] {
        workflow.step(event, in: cluster.state)
    }

    private func check(after event: ReconcileWorkflow.Event) -> [ReconcileWorkflow.Action] {
        step(event) + step(.check(.init(liveUploads: [])))
    }

    private func start() { _ = check(after: .started(files: files, claimed: [], time: .zero)) }

    @Test func onlyChangedShardsAreExaminedAndAPostponedDropWaitsForARetry() throws {
        start()
        #expect(check(after: .changed(ChangeSet())).isEmpty)
        let shard = files[3].shard
        let uploads = cluster.state.contentUploads(of: shard)
        try cluster.apply(.unpin(shard))
        let dropped = DroppedShard(shard: shard, generation: 1)
        let drop = ReconcileWorkflow.Action.drop(dropped, ignoringReadsOf: [])
        let expected: [ReconcileWorkflow.Action] = [.publishAll, .removeRecords(uploads), drop]
        #expect(check(after: .changed(cluster.changes)) == expected)
        #expect(check(after: .postponed(drop)).isEmpty)
        #expect(check(after: .retry).last == drop)
        #expect(step(.dropped(dropped)) == [.confirm(dropped)])
        #expect(check(after: .confirmed(dropped)).isEmpty)
        #expect(workflow.backlog == 0)
    }

    @Test func theAuditFindsAChangeThatWasNeverReported() throws {
        start()
        try cluster.apply(.unpin(files[0].shard))
        let rest = files.dropFirst().inFileOrder
        #expect(check(after: .audit) == [.publish(Array(rest[..<8]))])
        #expect(check(after: .audit) == [.publish(Array(rest[8..<16]))])
        let dropped = DroppedShard(shard: files[0].shard, generation: 1)
        #expect(check(after: .audit).last == .drop(dropped, ignoringReadsOf: []))
    }

    @Test func startupReportsMissingFilesAndSparesClaimedOnes() throws {
        let stray = ShardCopyID(shard: try StoreFixture.block("stray").cid, generation: 0)
        let claimed = ShardCopyID(shard: stray.shard, generation: 1)
        let present = Array(files.dropFirst()) + [stray, claimed]
        let peer = cluster.peers[0]
        let expected: [ReconcileWorkflow.Action] = [
            .reportKept(stray), .propose(.setPeerStatus(peer, .down(since: .zero))),
            .propose(.markDamaged(peer, shard: files[0].shard, generation: 0)),
        ]
        #expect(step(.started(files: present, claimed: [claimed], time: .zero)) == expected)
    }

    @Test func startupSetsAsideAnUnknownFileIfNothingIsMissing() throws {
        let stray = ShardCopyID(shard: try StoreFixture.block("stray").cid, generation: 0)
        let actions = step(.started(files: files + [stray], claimed: [], time: .zero))
        #expect(actions == [.setAside([stray])])
    }

    @Test func startupKeepsASecondGenerationOfAReplicaThatItHasNotRead() {
        let second = ShardCopyID(shard: files[0].shard, generation: 1)
        let actions = step(.started(files: files + [second], claimed: [], time: .zero))
        #expect(actions == [.setAside([second])])
    }

    @Test(arguments: [false, true])
    func onlyASettledStateDeletesASurplusReplica(isStateNew: Bool) throws {
        var cluster = try RepairScenario(peerCount: 3)
        let shard = try cluster.add("moved", replicas: 2)
        let peer = try #require(cluster.peers.first { !cluster.holders(of: shard).contains($0) })
        let file = ShardCopyID(shard: shard, generation: 0)
        var workflow = ReconcileWorkflow(peer: peer)
        let actions = workflow.step(
            .started(files: [file], claimed: [], time: .zero, isStateNew: isStateNew),
            in: cluster.state)
        #expect(actions == [isStateNew ? .setAside([file]) : .removeUnknown(file)])
    }

    @Test func anUnlistedFileStaysWhileItsShardHasNoIntactReplica() throws {
        start()
        let file = ShardCopyID(shard: files[0].shard, generation: 1)
        let release = ReconcileWorkflow.Event.released(file, lastClaim: 7, others: [:])
        try cluster.apply(.markDamaged(cluster.peers[0], shard: file.shard, generation: 0))
        #expect(step(release).isEmpty)
        #expect(workflow.keptCopies == [file])
        try cluster.apply(.markWhole(cluster.peers[0], shard: file.shard, generation: 0))
        #expect(check(after: .changed(cluster.changes)).last == .reassess(file))
        #expect(step(release) == [.remove(file, lastClaim: 7)])
    }
}
