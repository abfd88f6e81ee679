import Testing

@testable import Pinset

/// The peer with the only replica of the shard "old" goes down before a commit.
struct AcknowledgementTests {
    private var cluster = DatasetCluster(peers: "ab")

    private mutating func stopHolder() throws {
        for peer in try cluster.holders("old") {
            try cluster.run(.setPeerStatus(peer, .down(since: .zero)))
        }
    }

    @Test mutating func anAddChecksTheLayersThatItSharesWithItsBase() throws {
        let first = try cluster.open(sources: [])
        try cluster.fill(first, ["old"])
        try cluster.commit(first, as: "base")
        let second = try cluster.open(base: cluster.layout(of: "base"), sources: [])
        try stopHolder()
        #expect(cluster.state.unreadableShard(ofUpload: second, sharesLayers: true) != nil)
        #expect(cluster.state.unreadableShard(ofUpload: second, sharesLayers: false) == nil)
    }

    @Test(arguments: [true, false])
    mutating func aPayloadAcknowledgesTheShardsOfItsBaseButNotThoseOfACopy(hasBase: Bool) throws {
        let first = try cluster.open(sources: [])
        try cluster.fill(first, ["old"])
        try cluster.commit(first, as: "base")
        let layout = try cluster.layout(of: "base")
        let payload = try cluster.open(
            base: hasBase ? layout : nil, sources: hasBase ? [] : [layout], draft: "job")
        try cluster.run(.reuseShards(payload, from: 0, shards: [Names.cid("old")]))
        #expect(cluster.state.isReadable(shard: Names.cid("old")))
        try stopHolder()
        #expect(!cluster.state.isReadable(shard: Names.cid("old")))
        #expect((cluster.state.unreadableShard(ofUpload: payload) != nil) == hasBase)
    }

    @Test(arguments: [("job", false), (DraftID.importPrefix + "source", true)])
    mutating func aCommitChecksOnlyTheDraftOfAnImport(draft: String, isChecked: Bool) throws {
        let id = try cluster.open(sources: [], draft: draft)
        try cluster.fill(id, ["old"])
        let write = DraftCommit(
            upload: id, run: Names.cid("run"), shardCount: 1, changeCount: 1, byteCount: 1)
        try cluster.run(.catalog(.writeDraft(write, after: nil)))
        let commit = try cluster.open(
            sources: cluster.writes.map(\.id), draft: draft, commitsDraft: true)
        try stopHolder()
        #expect((cluster.state.unreadableShard(ofUpload: commit) != nil) == isChecked)
    }
}
