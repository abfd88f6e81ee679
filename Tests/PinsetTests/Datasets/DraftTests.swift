import Multiformats
import SeededRandom
import ShardPlanner
import Testing

@testable import Pinset

struct DraftTests {
    private var cluster = DatasetCluster(peers: "abc")

    @Test mutating func aWriteCreatesItsDatasetAndCountsAgainstTheQuota() throws {
        try cluster.write("w", absorbing: [cluster.payload(["p"])])
        try cluster.check()
        #expect(cluster.state.charge(ofOwner: "alice").blockByteCount == 200_000)
        try cluster.run(.catalog(.discardDraft(cluster.draftID)))
        try cluster.check()
        #expect(cluster.stores([]))
    }

    @Test mutating func aWriteThatMissedAnotherIsRefusedAndCanBeProposedAgain() throws {
        let seen = cluster.state.draftPosition(of: "draft", dataset: "dataset", owner: "alice")
        let commit = try cluster.prepareWrite("late")
        try cluster.write("early")
        #expect(throws: Refusal.catalog(.draftChanged)) {
            try cluster.run(.catalog(.writeDraft(commit, after: seen)))
        }
        let current = cluster.state.draftPosition(of: "draft", dataset: "dataset", owner: "alice")
        try cluster.run(.catalog(.writeDraft(commit, after: current)))
        #expect(cluster.writes.count == 2)
    }

    @Test mutating func anExtendingWriteRequiresOnlyThatItsDraftExists() throws {
        var commit = try cluster.prepareWrite("part")
        commit.extendsDraft = true
        let command = Command.catalog(.writeDraft(commit, after: nil))
        #expect(try Command(decoding: command.encoded) == command)
        #expect(throws: Refusal.catalog(.draftChanged)) { try cluster.run(command) }
        try cluster.write("description")
        try cluster.run(command)
        #expect(cluster.writes.count == 2)
    }

    @Test mutating func aWriteThatRacesWithACommitStaysInTheDraft() throws {
        try cluster.add("v1", ["s"])
        try cluster.write("committed")
        let id = try cluster.openCommit(on: "v1")
        try cluster.write("racing")
        try cluster.fill(id, ["nodes"])
        try cluster.commitStack(id, as: "v2")
        try cluster.check()
        #expect(try cluster.hasShards(["s", "committed", "nodes"], in: "v2"))
        #expect(cluster.writes.map(\.run) == [Names.cid("run racing")])
    }

    @Test mutating func aDiscardedDraftCannotBeCommitted() throws {
        try cluster.write("w")
        let id = try cluster.openCommit(on: nil)
        try cluster.run(.catalog(.discardDraft(cluster.draftID)))
        #expect(throws: Refusal.catalog(.draftChanged)) { try cluster.commitStack(id, as: "v1") }
    }

    @Test mutating func aMergeKeepsThePositionAndReleasesTheMergedWrites() throws {
        for name in ["a", "b", "c"] { try cluster.write(name) }
        let position = cluster.state.draftPosition(of: "draft", dataset: "dataset", owner: "alice")
        try cluster.mergeWrites(Array(cluster.writes.suffix(2)), into: "merged")
        try cluster.check()
        #expect(cluster.stores(["a", "merged"]))
        #expect(
            cluster.state.draftPosition(of: "draft", dataset: "dataset", owner: "alice") == position
        )
    }

    @Test mutating func writesThatAreBeingCommittedAreNotMerged() throws {
        try cluster.write("a")
        _ = try cluster.openCommit(on: nil)
        try cluster.write("b")
        #expect(throws: Refusal.catalog(.draftChanged)) {
            try cluster.mergeWrites(cluster.writes, into: "merged")
        }
    }

    @Test mutating func aDatasetWithADraftIsNotRemoved() throws {
        try cluster.write("w")
        #expect(throws: Refusal.catalog(.hasDraft(dataset: "dataset", draft: "draft"))) {
            try cluster.run(.catalog(.removeDataset(cluster.dataset, until: nil)))
        }
    }

    @Test mutating func aDraftFollowsThePolicyAndTheOwnerOfItsDataset() throws {
        try cluster.write("w")
        var change = DatasetChange()
        (change.pin.replicationMin, change.pin.replicationMax) = (2, 2)
        try cluster.run(.catalog(.changeDataset(cluster.dataset, change)))
        #expect(
            try cluster.state.survey(offline: []).unhealthyDrafts[cluster.draftID]?.health
                == .degraded)
        try cluster.converge()
        #expect(try cluster.holders("w").count == 2)
        try cluster.run(.catalog(.transferDataset(cluster.dataset, owner: "bob")))
        #expect(cluster.state.charge(ofOwner: "alice") == Charge())
        #expect(cluster.state.charge(ofOwner: "bob").blockByteCount == 100_000)
    }

    @Test(arguments: 1...6)
    func anySequenceKeepsTheInvariantsAndRemovingEverythingLeavesNoShard(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var cluster = DatasetCluster(peers: "abc")
        for step in 0..<50 {
            do {
                try cluster.takeRandomStep(step, using: &random)
            } catch is Refusal {
                // Many random steps are invalid, and must then change nothing.
            }
            try cluster.check()
        }
        for upload in cluster.state.allOpenUploads {
            try cluster.run(.abortUpload(upload.id, reason: "end"))
        }
        for draft in cluster.state.allDrafts { try cluster.run(.catalog(.discardDraft(draft.id))) }
        try cluster.run(.catalog(.removeDataset(cluster.dataset, until: nil)))
        try cluster.check()
        #expect(cluster.stores([]))
        #expect(cluster.state.charge(ofOwner: "alice") == Charge())
    }
}

extension DatasetCluster {
    /// Few names for roots and shards, so that equal content is common.
    fileprivate mutating func takeRandomStep(_ step: Int, using random: inout SeededGenerator)
        throws
    {
        let names = (0..<8).map { "root \($0)" }
        let root = names[Int.random(in: 0..<8, using: &random)]
        let shard = "shard \(Int.random(in: 0..<25, using: &random))"
        let pinned = names.filter { state.root(Names.cid($0)) != nil }
        guard let base = pinned.randomElement(using: &random) else {
            try add(root, [shard])
            return
        }
        let layers = state.layers(of: try layout(of: base))
        switch Int.random(in: 0..<12, using: &random) {
        case 0: try add(root, [shard], as: "2")
        case 1, 2: try stack(root, [shard], on: base)
        case 3: try write(shard, absorbing: [payload(["payload \(step)"])])
        case 4: try mergeWrites(Array(writes.suffix(2)), into: shard)
        case 5: try commitStack(openCommit(on: base), as: root)
        case 6: try replace(Array(layers.suffix(2)))
        case 7:
            try replace(
                [layers[0]], in: state.holders(ofLayer: layers[0]),
                retiring: Array(state.shardCIDs(ofUpload: layers[0]).prefix(1)))
        case 8: try run(.unpin(Names.cid(base)))
        case 9:
            try run(.removeRoot(Names.cid(base), until: LogTime(millisecondsSinceEpoch: 1 << 50)))
        case 10: try convert(base, to: "3")
        default:
            guard let held = state.allOpenUploads.first(where: { $0.options.base != nil }) else {
                _ = try open(base: layout(of: base), sources: [])
                return
            }
            try commitStack(held.id, as: root)
        }
    }
}
