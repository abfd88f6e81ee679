import Testing

@testable import Pinset

/// With a period of 100 seconds, and a check every 15 seconds.
struct AutomaticCommitTests {
    private var cluster = DatasetCluster(peers: "abc", version: 10)

    private mutating func objects(age: UInt64, idle: UInt64, isOn: Bool = true) throws -> Draft {
        if cluster.writes.isEmpty { try cluster.write("first") }
        var change = DatasetChange()
        change.autoCommitDelay = isOn ? 100_000 : 0
        try cluster.run(.catalog(.changeDataset(cluster.dataset, change)))
        var draft = try #require(cluster.state.draft(cluster.draftID))
        draft.id = DraftID(dataset: draft.id.dataset, name: DraftID.objects)
        draft.createdAt = Self.time(secondsAgo: age)
        draft.updatedAt = Self.time(secondsAgo: idle)
        return draft
    }

    private static func time(secondsAgo: UInt64) -> LogTime {
        LogTime(millisecondsSinceEpoch: (1_000_000 - secondsAgo) * 1000)
    }

    private func isDue(_ draft: Draft) -> Bool {
        cluster.state.isAutomaticCommitDue(
            for: draft, at: Self.time(secondsAgo: 0), interval: .seconds(15))
    }

    private func isScheduled(_ draft: Draft) -> Bool {
        cluster.state.isCommitScheduled(
            for: draft, at: Self.time(secondsAgo: 0), interval: .seconds(15))
    }

    @Test(arguments: [(99, 99, false), (100, 100, true), (484, 1, false), (485, 1, true)])
    mutating func aCommitIsDueAfterAPauseOrInTimeForTheSixthPeriod(
        age: Int, idle: Int, expected: Bool
    ) throws {
        let draft = try objects(age: UInt64(age), idle: UInt64(idle))
        #expect(isDue(draft) == expected)
    }

    @Test(arguments: [(130, 130, true), (131, 131, false), (630, 1, true), (631, 1, false)])
    mutating func aCommitIsOverdueTwoIntervalsLater(age: Int, idle: Int, expected: Bool) throws {
        let draft = try objects(age: UInt64(age), idle: UInt64(idle))
        #expect(isScheduled(draft) == expected)
    }

    @Test mutating func nothingIsScheduledWithoutThePolicy() throws {
        let fresh = try objects(age: 0, idle: 0, isOn: false)
        let old = try objects(age: 1000, idle: 1000, isOn: false)
        #expect(!isScheduled(fresh) && !isDue(old))
    }

    @Test mutating func theWritesThatACommitLeavesStartAnew() throws {
        var draft = try objects(age: 1000, idle: 1)
        draft.lastCommit = .init(root: Names.cid("root"), time: Self.time(secondsAgo: 15))
        #expect(!isDue(draft) && isScheduled(draft))
    }

    @Test(arguments: [9, 10]) mutating func aDraftRemembersACommitThatLeavesWrites(version: Int)
        throws
    {
        cluster = DatasetCluster(peers: "abc", version: version)
        try cluster.add("v1", ["s"])
        try cluster.write("committed")
        let id = try cluster.openCommit(on: "v1")
        try cluster.write("racing")
        try cluster.fill(id, ["nodes"])
        try cluster.commitStack(id, as: "v2")
        let draft = try #require(cluster.state.draft(cluster.draftID))
        let root = cluster.state.version(.latest, of: draft.id.dataset)?.root
        #expect(draft.lastCommit?.root == (version >= 10 ? root : nil))
        #expect(try Draft(wire: draft.wire) == draft)
    }
}
