import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct DatasetIdentityTests {
    private var cluster = DatasetCluster(peers: "abc")

    @Test mutating func writesFollowTheirDatasetThroughASwapOfNames() throws {
        try cluster.addVersion("former")
        try cluster.addVersion("next", to: "next")
        var options = try cluster.options()
        options.request?.expectedVersion = 1
        let edit = try cluster.begin("edit", with: options)
        let write = try cluster.begin("write", with: cluster.options(draft: "draft"))
        let (former, next) = (try cluster.dataset, try cluster.named("next").id)
        try cluster.run(.catalog(.renameDataset(former, "previous")))
        try cluster.run(.catalog(.renameDataset(next, "dataset")))
        try cluster.finish(edit, as: "edit")
        try cluster.finishWrite(write)
        try cluster.check()
        #expect(cluster.state.version(.latest, of: former)?.reference == "previous@2")
        #expect(cluster.state.version(.latest, of: next)?.root == Names.cid("next"))
        #expect(cluster.state.allDrafts.map(\.id.dataset) == [former])
    }

    @Test(arguments: ["delete", "remove", "transfer"])
    mutating func aWriteFailsOnceItsDatasetIsGone(operation: String) throws {
        try cluster.addVersion("v1")
        let edit = try cluster.begin("edit", with: cluster.options())
        let write = try cluster.begin("write", with: cluster.options(draft: "draft"))
        let id = try cluster.dataset
        if operation == "transfer" {
            try cluster.run(.catalog(.transferDataset(id, owner: "bob")))
        } else {
            let end = operation == "remove" ? cluster.log.later : nil
            try cluster.run(.catalog(.removeDataset(id, until: end)))
        }
        let gone = Refusal.catalog(.datasetGone("dataset"))
        #expect(throws: gone) { try cluster.finish(edit, as: "edit") }
        #expect(throws: gone) { try cluster.finishWrite(write) }
        try cluster.addVersion("later")
    }

    @Test mutating func aDatasetThatOnlyADraftCreatedGoesWithIt() throws {
        try cluster.write("w", to: "draft")
        try cluster.run(.catalog(.discardDraft(cluster.draftID)))
        #expect(cluster.state.datasets(named: "dataset").isEmpty)
        try cluster.run(.catalog(.createDataset(name: "dataset", owner: "alice")))
        try cluster.write("w", to: "draft")
        try cluster.run(.catalog(.discardDraft(cluster.draftID)))
        try cluster.check()
        #expect(cluster.state.datasets(named: "dataset").count == 1)
    }

    @Test mutating func aRenameDoesNotReplaceABucketWithAnOpenMultipartUpload() throws {
        try cluster.run(.catalog(.createDataset(name: "dataset", owner: "alice")))
        try cluster.write("part", to: ".s3-upload")
        try cluster.addVersion("other", to: "other")
        #expect(throws: Refusal.catalog(.nameTaken("dataset"))) {
            try cluster.run(.catalog(.renameDataset(cluster.named("other").id, "dataset")))
        }
    }

    @Test mutating func anOwnersBucketsEvictNoDatasetOfAnotherOwner() throws {
        try cluster.addVersion("v1")
        try cluster.run(.unpin(Names.cid("v1")))
        for number in 0..<PinsetState.emptyDatasetLimit {
            cluster.log.run(.createDataset(name: "bucket\(number)", owner: "bob"))
        }
        #expect(throws: Refusal.catalog(.tooManyEmptyDatasets)) {
            try cluster.run(.catalog(.createDataset(name: "one-more", owner: "bob")))
        }
        try cluster.run(.catalog(.createDataset(name: "own", owner: "alice")))
        #expect(try cluster.named("dataset").lastNumber == 1)
    }

    @Test mutating func theMetadataOfAPolicyCountsAgainstTheQuota() throws {
        try cluster.run(.catalog(.createDataset(name: "dataset", owner: "alice")))
        var change = DatasetChange()
        change.pin.metadata = PinMetadata(["note": String(repeating: "x", count: 996)])
        let expected = Charge(overheadByteCount: 1000)
        let charges = try cluster.state.charges(
            ofChanging: cluster.named("dataset"), with: change.pin)
        #expect(charges == ["alice": expected])
        try cluster.run(.catalog(.changeDataset(cluster.dataset, change)))
        try cluster.check()
        #expect(cluster.state.charge(ofOwner: "alice") == expected)
        try cluster.run(.catalog(.removeDataset(cluster.dataset, until: nil)))
        #expect(cluster.state.charge(ofOwner: "alice") == Charge())
    }

    @Test mutating func anEditThatLostTwiceHasPriorityWhileItsPeerIsUp() throws {
        try cluster.addVersion("v1")
        var small = try cluster.options()
        small.request?.expectedVersion = 1
        small.request?.conflictCount = 0
        var long = small
        long.coordinator = Names.peer("b")
        long.request?.conflictCount = 2
        let first = try cluster.begin("small", with: small)
        _ = try cluster.begin("long", with: long)
        #expect(cluster.state.mustYield(small) && !cluster.state.mustYield(long))
        #expect(throws: Refusal.catalog(.editInProgress)) { try cluster.finish(first, as: "small") }
        try cluster.stop([long.coordinator])
        try cluster.finish(first, as: "small")
    }
}
