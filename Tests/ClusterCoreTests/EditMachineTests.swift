import Multiformats
import Pinset
import ShardPlanner
import Testing

@testable import ClusterCore
@testable import StorageTestSupport

struct EditMachineTests {
    /// The dataset goes from one replica to two after the commit's request has arrived.
    @Test(arguments: [false, true])
    func aCommitFollowsARaiseUnlessItSetsTheRedundancy(setsRedundancy: Bool) async throws {
        try await RecordingPeer.run { peer in
            try await peer.write("w")
            var options = try StoreFixture.options("set")
            options.request = ClaimRequest()
            options.request?.draft = "d"
            options.request?.commitsDraft = true
            var intent = RecordingPeer.intent
            intent.setsReplicationMin = setsRedundancy
            var machine = EditMachine(options: options, intent: intent, seed: 1)

            let other = PeerJoin(
                peer: try PeerID("12D3KooWBr6AVr3PBoLxp2CdoFR34aa43yqtW224UunfRPrXFkAo"),
                name: "other", storageID: StorageID(high: 2, low: 2), capacityByteCount: 1 << 30)
            try await peer.perform(.joinPeer(other))
            var change = DatasetChange()
            (change.pin.replicationMin, change.pin.replicationMax) = (2, 2)
            try await peer.perform(.catalog(.changeDataset(peer.draft("d").id.dataset, change)))

            guard case .attempt(let attempt) = try machine.next(in: await peer.state()) else {
                Issue.record("expected an attempt")
                return
            }
            #expect(attempt.options.policy.replicationMin == (setsRedundancy ? 1 : 2))
        }
    }
}
