import Testing

@testable import Pinset

struct DatasetConditionTests {
    private var cluster = DatasetCluster(peers: "abc", version: 10)

    @Test(arguments: [false, true])
    mutating func aRemovalSparesAVersionThatArrivesBeforeIt(namesNewest: Bool) throws {
        try cluster.addVersion("v1")
        let id = try cluster.dataset
        func removal(after number: Int) -> Command {
            let condition = DatasetCondition(
                id, newestVersion: namesNewest ? number : nil,
                lastNumber: namesNewest ? nil : number)
            return .catalog(.requiring(condition, .removeDataset(id, until: nil)))
        }
        let late = removal(after: 1)
        #expect(try Command(decoding: late.encoded) == late && late.requiredVersion == 10)
        try cluster.addVersion("v2")
        let conflict = CatalogRefusal.versionConflict(dataset: "dataset", expected: 1, newest: 2)
        #expect(throws: Refusal.catalog(conflict)) { try cluster.run(late) }
        #expect(cluster.state.versions(of: id).count == 2)
        try cluster.run(removal(after: 2))
        try cluster.check()
        #expect(cluster.state.dataset(id) == nil)
    }

    @Test mutating func theCommitOfATemporaryDraftTakesAllItsWrites() throws {
        try cluster.add("v1", ["s"])
        var options = try cluster.options(draft: "draft")
        options.request?.isTemporary = true
        try cluster.finishWrite(cluster.begin("first", with: options))
        let id = try cluster.openCommit(on: "v1")
        try cluster.write("racing")
        try cluster.fill(id, ["nodes"])
        #expect(throws: Refusal.catalog(.draftChanged)) { try cluster.commitStack(id, as: "v2") }
    }

    @Test mutating func aWriteDoesNotReportTheIdentityOfALaterDraft() throws {
        try cluster.addVersion("v1")
        let id = try cluster.begin("first", with: cluster.options(draft: "draft"))
        try cluster.finishWrite(id)
        try cluster.write("second")
        let identity = try #require(cluster.state.draft(cluster.draftID)).identity
        #expect(cluster.state.draftIdentity(writtenBy: id) == identity)
        try cluster.run(.catalog(.discardDraft(cluster.draftID)))
        try cluster.write("successor")
        #expect(cluster.state.draftIdentity(writtenBy: id) == nil)
    }
}
