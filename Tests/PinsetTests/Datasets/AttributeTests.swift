import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct AttributeTests {
    private var cluster = DatasetCluster(peers: "abc")

    private func claim(_ root: String) throws -> Claim {
        try #require(cluster.state.claims(on: Names.cid(root)).first)
    }

    /// Attributes whose new nodes are in a shard of this name.
    private mutating func change(_ shard: String, over basis: UploadID? = nil) throws
        -> AttributeChange
    {
        var attributes = VersionAttributes(id: Names.upload("attributes \(shard)"))
        attributes.tree = .init(
            root: Names.cid("tree \(shard)"), nodeCount: 1, deadNodeCount: 0, hasAttributes: true)
        var change = AttributeChange(attributes, basis: basis)
        (change.sharesLayers, change.layer) = (basis != nil, try cluster.payload([shard]))
        return change
    }

    private mutating func commit(_ root: String, with change: AttributeChange, isEdit: Bool = false)
        throws
    {
        let id = Names.upload("upload \(cluster.log.nextIndex)")
        var options = TestCluster.options("dataset")
        options.policy = try AllocationPolicy()
        options.metadata = PinMetadata([PinMetadata.ownerKey: "alice"])
        options.request = ClaimRequest()
        options.request?.isEdit = isEdit
        try cluster.run(.openUpload(id, options))
        try cluster.fill(id, [root])
        var commit = try cluster.makeCommit(id, as: root)
        commit.attributes = change
        try cluster.run(.commitUpload(id, commit))
        try cluster.check()
    }

    @Test mutating func layersLastAsLongAsAVersionNeedsThem() throws {
        try commit("one", with: change("a"))
        try commit("two", with: change("b", over: claim("one").currentAttributes?.id))
        try commit("three", with: change("c"))
        try cluster.run(.catalog(.removeClaims([claim("one").id], until: nil, keeping: [])))
        #expect(cluster.stores(["two", "three", "a", "b", "c"]))
        let charged = cluster.state.charge(ofOwner: "alice").blockByteCount
        let end = LogTime(millisecondsSinceEpoch: 1 << 50)
        try cluster.run(.catalog(.removeClaims([claim("two").id], until: end, keeping: [])))
        try cluster.check()
        #expect(cluster.state.charge(ofOwner: "alice").blockByteCount == charged - 300_000)
        #expect(cluster.stores(["two", "three", "a", "b", "c"]))
        try cluster.run(.catalog(.removeClaims([claim("two").id], until: nil, keeping: [])))
        try cluster.check()
        #expect(cluster.stores(["three", "c"]))
    }

    @Test mutating func attributesHaveTheRedundancyOfTheirVersion() throws {
        try commit("one", with: change("a"))
        try commit("two", with: change("b"))
        try cluster.convert("one", to: "3")
        let survey = cluster.state.survey(offline: [])
        #expect(survey.unhealthyDrafts.keys.map(\.name) == [DraftID.attributes])
        try cluster.converge()
        #expect(try cluster.holders("a").count == 3 && cluster.holders("b").count == 1)
    }

    @Test mutating func anEditThatKeepsTheRootAmendsOnlyTheCurrentView() throws {
        try commit("one", with: change("a"))
        let original = try claim("one").version?.attributes
        try commit("one", with: change("b", over: original?.id), isEdit: true)
        #expect(try claim("one").version?.attributes == original)
        #expect(try claim("one").currentAttributes?.tree?.layers.count == 2)
        let stale = try change("c", over: original?.id)
        #expect(throws: Refusal.catalog(.draftChanged)) {
            try commit("two", with: stale, isEdit: true)
        }
        let id = try claim("one").id
        #expect(throws: Refusal.catalog(.claimChanged)) {
            try cluster.run(.catalog(.setAttributes(id, stale)))
        }
    }

    @Test mutating func aMergeAndACompactionKeepTheIdentityOfAttributes() throws {
        try commit("one", with: change("a"))
        try commit("two", with: change("b", over: claim("one").currentAttributes?.id))
        try cluster.run(.catalog(.removeClaims([claim("one").id], until: nil, keeping: [])))
        let id = try #require(try claim("two").currentAttributes?.id)
        try cluster.replace(claim("two").attributeLayers)
        try cluster.replace(claim("two").attributeLayers, in: [id], retiring: [Names.cid("a")])
        try cluster.check()
        #expect(try claim("two").currentAttributes?.id == id && cluster.stores(["two", "b"]))
    }

    @Test mutating func discardingDropsOnlyLostAttributes() throws {
        try commit("one", with: change("a"))
        try commit("two", with: change("b"))
        try cluster.corrupt(cluster.record("a"))
        try cluster.run(
            .catalog(.discardDraft(DraftID(dataset: cluster.dataset, name: DraftID.attributes))))
        try cluster.check()
        #expect(try claim("one").currentAttributes == nil && cluster.stores(["one", "two", "b"]))
    }
}
