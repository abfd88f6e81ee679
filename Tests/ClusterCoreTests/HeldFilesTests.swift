import Multiformats
import Pinset
import ShardPlanner
import ShardStorage
import Testing

@testable import ClusterCore

/// What the reconciler deletes while a recovery is pending.
final class HeldFilesTests {
    private var cluster: RepairScenario
    private var workflow: ReconcileWorkflow
    private let shard: CID

    init() throws {
        var cluster = try RepairScenario(peerCount: 1)
        shard = try cluster.add("data", replicas: 1)
        workflow = ReconcileWorkflow(peer: cluster.peers[0])
        workflow.holdsFiles = true
        let file = ShardCopyID(shard: shard, generation: 0)
        _ = workflow.step(.started(files: [file], claimed: [], time: .zero), in: cluster.state)
        self.cluster = cluster
    }

    private func fullCheck() -> [ReconcileWorkflow.Action] {
        workflow.step(.changed(nil), in: cluster.state)
            + workflow.step(.check(.init(liveUploads: [])), in: cluster.state)
    }

    private var drop: ReconcileWorkflow.Action {
        .drop(DroppedShard(shard: shard, generation: 1), ignoringReadsOf: [])
    }

    @Test func anAutomaticDropWaitsForTheEndOfTheRecovery() throws {
        try cluster.apply(.removeRoot(shard, until: .zero))
        try cluster.apply(.expirePins(at: .zero))
        #expect(!fullCheck().contains(drop))
        workflow.holdsFiles = false
        #expect(fullCheck().contains(drop))
    }

    @Test func anImmediateDeletionProceeds() throws {
        try cluster.apply(.unpin(shard))
        #expect(fullCheck().contains(drop))
    }

    @Test func anUnlistedFileStaysUntilTheEndOfTheRecovery() {
        let unlisted = ShardCopyID(shard: shard, generation: 7)
        let released = ReconcileWorkflow.Event.released(unlisted, lastClaim: 1, others: [:])
        #expect(workflow.step(released, in: cluster.state).isEmpty)
        #expect(!fullCheck().contains(.reassess(unlisted)))
        workflow.holdsFiles = false
        #expect(fullCheck().contains(.reassess(unlisted)))
    }
}
