import Foundation
import Testing

@testable import Pinset

struct RetentionTests {
    private var cluster = TestCluster(version: ClusterVersion.newest)

    init() { cluster.clockLead = 4_000_000_000_000 }

    private mutating func add(on days: [String]) throws {
        for day in days {
            let time = try Date("\(day):00:00Z", strategy: .iso8601).timeIntervalSince1970
            let createdAt = LogTime(millisecondsSinceEpoch: UInt64(time * 1000))
            cluster.add(day, as: "set") { $0.request = ClaimRequest { $0.createdAt = createdAt } }
        }
    }

    /// By ascending version number.
    private func reasons(_ retention: Retention) throws -> [[RetentionReason]] {
        cluster.state.retentionVerdicts(for: try cluster.dataset("set").id, retention)
            .reversed().map(\.reasons)
    }

    @Test mutating func eachPeriodKeepsItsNewestVersion() throws {
        // 2024-03-03 was a Sunday.
        try add(on: [
            "2024-01-31T23", "2024-02-01T00", "2024-02-29T23", "2024-03-01T00", "2024-03-03T23",
            "2024-03-04T00", "2024-03-04T12",
        ])
        #expect(
            try reasons(Retention(last: 1, daily: 3, weekly: 2, monthly: 3)) == [
                [.monthly], [], [.monthly], [.daily], [.daily, .weekly], [],
                [.last, .daily, .weekly, .monthly],
            ])
    }

    @Test mutating func recentVersionsAreCountedFromTheNewestOne() throws {
        try add(on: ["2024-03-04T08", "2024-03-04T09", "2024-03-04T10", "2024-03-04T11"])
        #expect(
            try reasons(Retention(hourly: 3, within: 3_600_000)) == [
                [], [.hourly], [.hourly, .within], [.hourly, .within],
            ])
    }

    @Test(arguments: [Retention(last: 2), Retention(hourly: 24, monthly: 1, within: 5000)])
    func rulesSurviveTheirEncoding(_ retention: Retention) throws {
        #expect(try Retention(wire: retention.wire) == retention)
    }

    @Test mutating func taggedPermanentAndNonEmptyVersionsSurviveAnyRule() throws {
        for root in ["tagged", "old", "permanent"] { cluster.add(root, as: "set") }
        cluster.run(.addTag(try cluster.claim("set@1").id, "paper"))
        cluster.add("expiring", as: "set") { $0.lifetime = 1_000_000 }
        var empty = cluster.prepare(TestAdd(root: "empty", name: "set", lifetime: 1_000_000))
        empty.commit.fileCount = 0
        cluster.run(.commitUpload(empty.id, empty.commit))
        #expect(
            try reasons(Retention(last: 1)) == [
                [.tagged], [], [.newestPermanent], [.newestWithFiles], [.last],
            ])
    }

    @Test mutating func anEmptyFileDoesNotDisplaceTheLastDump() throws {
        cluster.add("dump", as: "set")
        var empty = cluster.prepare(TestAdd(root: "empty", name: "set"))
        (empty.commit.fileCount, empty.commit.contentByteCount) = (1, 0)
        cluster.run(.commitUpload(empty.id, empty.commit))
        #expect(try reasons(Retention(last: 1)) == [[.newestWithFiles], [.last]])
    }

    @Test mutating func backdatedVersionsDoNotDisplaceAHistory() throws {
        try add(on: ["2024-01-15T00", "2024-02-15T00", "2024-03-15T00"])
        let (id, rules) = (try cluster.dataset("set").id, Retention(monthly: 4))
        for day in ["1990-01-15T00", "1990-02-15T00", "1990-03-15T00"] {
            try add(on: [day])
            let removed = cluster.state.retentionVerdicts(for: id, rules).filter { !$0.isKept }
            cluster.run(.removeClaims(removed.map(\.claim.id), until: nil, keeping: []))
        }
        #expect(cluster.state.versions(of: id).map(\.version?.number) == [6, 3, 2, 1])
    }

    @Test mutating func ifAllVersionsExpireTheLongestLivedIsKept() throws {
        cluster.add("long", as: "set") { $0.lifetime = 9_000_000 }
        cluster.add("short", as: "set") { $0.lifetime = 100_000 }
        #expect(try reasons(Retention(last: 1)) == [[.lastToExpire], [.last]])
    }

    @Test(arguments: [false, true])
    mutating func anotherOwnersFileCountDoesNotAffectRetention(isLater: Bool) throws {
        if isLater { cluster.add("data", as: "set") }
        for (root, caller) in [("data", PinCaller.bob), ("empty", .alice)] {
            if !isLater, caller == .alice { cluster.add("data", as: "set") }
            var upload = cluster.prepare(
                TestAdd(root: root, caller: caller, name: "set", shards: ["shard of \(root)"]))
            upload.commit.fileCount = 0
            cluster.run(.commitUpload(upload.id, upload.commit))
        }
        #expect(try reasons(Retention(last: 1)) == [[.newestWithFiles], [.last]])
    }

    @Test mutating func theNewestReadableVersionIsKept() throws {
        cluster.add("readable", as: "set") { $0.allowed = ["a"] }
        cluster.add("offline", as: "set") { $0.allowed = ["b"] }
        cluster.run(.setPeerStatus(Names.peer("b"), .down(since: .zero)))
        #expect(try reasons(Retention(last: 1)) == [[.newestAvailable], [.last]])
    }

    @Test mutating func theRootsOfOneAddCountAsOneVersion() throws {
        for (root, batch) in [("a", "first"), ("b", "first"), ("b", "second"), ("c", "second")] {
            cluster.add(root, as: "set") { $0.request = ClaimRequest { $0.batch = batch } }
        }
        #expect(try reasons(Retention(last: 1)) == [[], [], [.last], [.last]])
    }
}
