import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct DatasetPolicyTests {
    private var cluster = DatasetCluster(peers: "abc")

    private var redundancy: Redundancy? {
        get throws { try cluster.named("dataset").policy.redundancy }
    }

    @Test mutating func theFirstWriteFixesADefaultRedundancy() throws {
        var coded = try cluster.options()
        coded.policy = try AllocationPolicy(DatasetCluster.redundancy("2+1"))
        let (first, racing) = (
            try cluster.begin("v1", with: coded), try cluster.begin("v2", with: cluster.options())
        )
        try cluster.finish(first, as: "v1")
        try cluster.finish(racing, as: "v2")
        #expect(
            try cluster.state.version(.latest, of: cluster.dataset)?.options.policy == coded.policy)
        for root in ["v1", "v2"] { try cluster.run(.unpin(Names.cid(root))) }
        #expect(try cluster.options().policy == coded.policy)
    }

    @Test(arguments: ["add", "update", "set"])
    mutating func draftsPartsAndAttributesFollowEveryChangeOfThePolicy(way: String) throws {
        try cluster.addVersion("v1")
        for draft in ["draft", ".s3-upload", ".table-s3"] { try cluster.write(draft, to: draft) }
        var change = PinChange()
        change.replicationMin = 3
        switch way {
        case "add": try cluster.addVersion("v2", requesting: "3")
        case "update": try cluster.run(.updatePin(Names.cid("v1"), change, by: .admin))
        default: try cluster.setRedundancy(replicas: 3)
        }
        #expect(cluster.draftMinimums == ["draft": [3], ".s3-upload": [3], ".table-s3": [3]])
        try cluster.converge()
        #expect(try cluster.holders(".table-s3").count == 3)
    }

    @Test mutating func attributesKeepTheRedundancyOfTheStrongestVersion() throws {
        try cluster.addVersion("v1", requesting: "3")
        try cluster.write("rows", to: ".table-s3")
        try cluster.addVersion("v2", requesting: "1")
        #expect(cluster.draftMinimums == [".table-s3": [3]])
        try cluster.run(.unpin(Names.cid("v1")))
        #expect(cluster.draftMinimums == [".table-s3": [1]])
    }

    @Test mutating func theOptionsOfADraftTakeEffectOnlyAtItsCommit() throws {
        try cluster.addVersion("v1", requesting: "2")
        try cluster.write("stronger", to: "draft", requesting: "3")
        try cluster.write("weaker", to: "draft", requesting: "1")
        try cluster.check()
        #expect(try redundancy == .replicas(min: 2, max: 2))
        #expect(
            try cluster.draftMinimums == ["draft": [3, 2]] && cluster.holders("weaker").count == 2)

        var options = try cluster.options()
        var intent: AddIntent? = DatasetCluster.intent(isExplicit: false)
        try cluster.mergeWrites(cluster.writes, into: "merged", policy: cluster.writes[0].policy)
        DatasetPolicy(deferredBy: cluster.writes)?.specify(
            in: &options, intent: &intent, members: [])
        #expect(options.policy.replicationMax == 1 && intent?.setsRedundancy == true)
    }

    @Test mutating func aLaterChangeOfTheDatasetReplacesTheOptionsOfADraft() throws {
        try cluster.addVersion("v1", requesting: "2")
        try cluster.write("w", to: "draft", requesting: "1")
        try cluster.setRedundancy(replicas: 3)
        #expect(DatasetPolicy(deferredBy: cluster.writes) == nil)
    }

    @Test mutating func aCommitThatHasBegunWithReplacedOptionsIsRefused() throws {
        try cluster.addVersion("v1", requesting: "2")
        try cluster.write("w", to: "draft", requesting: "1")
        var options = try cluster.options()
        options.sources = cluster.writes.map(\.id)
        options.request?.draft = "draft"
        options.request?.commitsDraft = true
        options.request?.deferred = DatasetPolicy(deferredBy: cluster.writes)
        let id = Names.upload("commit")
        try cluster.run(.openUpload(id, options))
        let upload = try #require(cluster.state.upload(id))
        #expect(try cluster.state.committedWrites(of: upload, besides: []).count == 1)

        try cluster.setRedundancy(replicas: 3)
        let state = cluster.state
        #expect(throws: Refusal.catalog(.draftChanged)) {
            try state.committedWrites(of: upload, besides: [])
        }
    }

    @Test func activationRaisesTheDraftsThatVersion3LeftBehind() throws {
        var cluster = DatasetCluster(peers: "abc", version: 3)
        try cluster.addVersion("v1")
        try cluster.write("w", to: "draft")
        try cluster.addVersion("v2", requesting: "2")
        #expect(cluster.draftMinimums == ["draft": [1]])
        try cluster.run(.activateVersion(4, members: cluster.state.sortedPeers))
        try cluster.check()
        #expect(cluster.draftMinimums == ["draft": [2]])
    }

    @Test(arguments: ["2", "2+1"])
    mutating func removalsAndCommitsDoNotWaitForARaiseThatCannotFit(raised: String) throws {
        try cluster.addVersion("v1")
        let explicit = DatasetCluster.intent(isExplicit: true)
        try cluster.run(
            .catalog(.claimRoot(Names.cid("v1"), cluster.options(requesting: raised), explicit)))
        func waits(requesting requested: String? = nil, _ change: (inout ClaimRequest) -> Void)
            throws -> Bool
        {
            var options = try cluster.options(requesting: requested)
            var request = try #require(options.request)
            change(&request)
            options.request = request
            return try cluster.state.needsStrengthening([cluster.layout(of: "v1")], for: options)
        }
        #expect(try waits { $0.isRemoval = true })
        #expect(try waits { $0.commitsDraft = true })

        for peer in cluster.state.members {
            try cluster.run(.setCapacity(peer.peer, byteCount: peer.usedByteCount + 1))
        }
        #expect(try !waits { $0.isRemoval = true })
        #expect(try !waits { $0.commitsDraft = true })
        #expect(try waits { _ in })
        #expect(try waits(requesting: "3") { $0.commitsDraft = true })
        #expect(try waits { ($0.commitsDraft, $0.draft) = (true, DraftID.importPrefix + "1") })
    }

    @Test(arguments: [("1", 2), ("3", 3)])
    mutating func aMovedVersionHasAtLeastTheRedundancyOfItsDataset(own: String, expected: Int)
        throws
    {
        try cluster.addVersion("v1", requesting: "2")
        try cluster.addVersion("moved", to: "other", requesting: own)
        var change = PinChange()
        change.name = "dataset"
        try cluster.run(.updatePin(Names.cid("moved"), change, by: .admin))
        let layout = try cluster.layout(of: "moved")
        #expect(
            try cluster.state.needsStrengthening([layout], for: cluster.options()) == (own == "1"))
        try cluster.converge()
        #expect(try cluster.holders("moved").count == expected)
        #expect(try redundancy == .replicas(min: 2, max: 2))
    }

    @Test mutating func anEditWaitsForARaisedRedundancyButNotForARepair() throws {
        try cluster.addVersion("v1")
        func reuse(requesting requested: String? = nil) throws -> UploadID {
            var options = try cluster.options(requesting: requested)
            options.base = try cluster.layout(of: "v1")
            let id = Names.upload("edit \(cluster.log.nextIndex)")
            try cluster.run(.openUpload(id, options))
            try cluster.fill(id, [], reusing: ["v1"])
            return id
        }
        let explicit = try reuse(requesting: "2")
        #expect(cluster.state.awaitedShardCount(of: explicit) == 1)
        try cluster.run(.abortUpload(explicit, reason: "test"))

        try cluster.setRedundancy(replicas: 2)
        let edit = try reuse()
        #expect(cluster.state.awaitedShardCount(of: edit) == 1)
        try cluster.converge()
        try cluster.corrupt(cluster.record("v1"))
        #expect(cluster.state.awaitedShardCount(of: edit) == 0)
        try cluster.finish(edit, as: "v2")

        // The removal of a peer leaves no trace of its files.
        let lost = try #require(cluster.record("v1").copies.first { !$0.isGood }).peer
        try cluster.run(.forgetPeer(lost, acceptingLoss: true))
        let layout = try cluster.layout(of: "v2")
        #expect(try !cluster.state.needsStrengthening([layout], for: cluster.options()))
    }
}
