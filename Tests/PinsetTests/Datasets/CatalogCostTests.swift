import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// The indexes that keep queries and edits independent of the size of the catalog.
struct CatalogCostTests {
    private var cluster = DatasetCluster(peers: "abc")

    @Test mutating func aPageOfDatasetsVisitsOnlyItsPrefix() throws {
        for name in ["aa", "ba", "bb", "bc", "ca"] {
            try cluster.run(.catalog(.createDataset(name: name, owner: "alice")))
        }
        var visited: [String] = []
        let cursor = DatasetCursor(name: "ba", owner: "alice")
        _ = cluster.state.datasets(withPrefix: "b", after: cursor, limit: .max) {
            visited.append($0.name)
            return false
        }
        #expect(visited == ["bb", "bc"])
        #expect(cluster.state.datasets(withPrefix: "b", limit: 1).map(\.name) == ["ba"])
    }

    @Test mutating func draftIndexesFollowWritesAndDiscards() throws {
        for name in ["night", ".s3-2", ".s3-1", ".table", "day"] {
            try cluster.write("shard of \(name)", to: name)
        }
        let id = try cluster.dataset
        let before = cluster.state.draftNames(of: id)
        #expect(before.count(withPrefix: ".s3-") == 2)
        #expect(before.all(withPrefix: ".s3-") == [".s3-1", ".s3-2"])
        #expect(cluster.state.userDrafts(of: id).map(\.id.name) == ["day", "night"])

        try cluster.write("part", to: ".s3-1")
        #expect(cluster.state.draftNames(of: id).isUnchanged(since: before))
        #expect(cluster.state.survey(offline: []).shards.total == 6)

        for name in ["day", ".s3-1"] {
            try cluster.run(.catalog(.discardDraft(DraftID(dataset: id, name: name))))
        }
        #expect(!cluster.state.draftNames(of: id).isUnchanged(since: before))
        #expect(cluster.state.drafts(of: id).map(\.id.name) == [".s3-2", ".table", "night"])
        #expect(cluster.state.userDraftCount == 1)
        #expect(cluster.state.survey(offline: []).shards.total == 3)
        try cluster.check()
    }

    @Test mutating func anEditExaminesOnlyTheShardsOfItsOwnLayer() throws {
        let first = try cluster.open()
        try cluster.fill(first, ["a", "b"])
        try cluster.commit(first, as: "v1")
        let second = try cluster.open(base: cluster.layout(of: "v1"), sources: [])
        try cluster.fill(second, ["c"], reusing: ["a"])
        try cluster.commitStack(second, as: "v2")

        let known = cluster.state.knownPrefix(of: [first, second, Names.upload("next")])
        #expect(known.layerCount == 2)
        #expect(known.repeated[second]?.count == 1)
        // The repeated shards of a layer depend on the layers before it.
        #expect(cluster.state.knownPrefix(of: [second, first]).layerCount == 0)

        try cluster.stack("v3", ["d"], on: "v2")
        #expect(try cluster.hasShards(["a", "b", "c", "d"], in: "v3"))
        try cluster.check()
    }
}
