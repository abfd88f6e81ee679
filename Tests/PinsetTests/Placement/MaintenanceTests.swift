import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct MaintenanceTests {
    private let a = Names.peer("a")
    private let b = Names.peer("b")
    private let end = LogTime(millisecondsSinceEpoch: 1_800_000_000_000)
    private var cluster: DatasetCluster

    init() throws {
        cluster = try DatasetCluster(servers: "ab", disks: 2)
    }

    @Test mutating func maintenanceSuspendsTheGracePeriodExceptForAFailedDisk() throws {
        let failed = DatasetCluster.disk("a1")
        try cluster.setFault(.missing, of: failed)
        try cluster.run(.setMaintenance([a], until: end))
        try cluster.stop([a])
        try cluster.check()
        var tracker = AbsenceTracker(gracePeriod: .seconds(10))
        for (seconds, expected) in [(0, []), (9, []), (10, [failed])] {
            tracker.observe(cluster.state.allRecords, at: .seconds(seconds))
            #expect(tracker.expired == Set(expected))
        }
        try cluster.run(.setMaintenance([a], until: nil))
        tracker.observe(cluster.state.allRecords, at: .seconds(11))
        #expect(tracker.expired == cluster.state.withDisks([a]))
    }

    @Test(arguments: [(-49, true), (-24, false), (-1, false), (0, true), (1, true)])
    mutating func maintenanceExpiresAtItsEndOrIfThatIsImplausible(hours: Int, expires: Bool) throws
    {
        try cluster.run(.setMaintenance([a], until: end))
        let now = UInt64(Int(end.millisecondsSinceEpoch) + hours * 3_600_000)
        for command in cluster.state.maintenanceExpiries(at: LogTime(millisecondsSinceEpoch: now)) {
            try cluster.run(command)
        }
        #expect(cluster.state.allRecords.count(where: \.isInMaintenance) == (expires ? 0 : 3))
    }

    @Test mutating func anExpiryDoesNotEndAnExtendedMaintenance() throws {
        try cluster.run(.setMaintenance([a], until: end))
        let expiry = try #require(cluster.state.maintenanceExpiries(at: end).first)
        let later = LogTime(millisecondsSinceEpoch: end.millisecondsSinceEpoch + 1)
        try cluster.run(.setMaintenance([a], until: later))
        try cluster.run(expiry)
        #expect(cluster.state.member(a)?.maintenanceEnd == later)
    }

    @Test mutating func aRequestWithANonMemberChangesNothing() throws {
        let disk = DatasetCluster.disk("b1")
        let outcome = cluster.log.run(.setMaintenance([a, disk], until: end))
        #expect(outcome.refusal == .unknownPeer(disk))
        #expect(cluster.state.member(a)?.maintenanceEnd == nil)
    }

    @Test mutating func theLastPeerThatMayVoteCannotBeDemoted() throws {
        try cluster.run(.setDemoted(a, true))
        try cluster.check()
        let outcome = cluster.log.run(.setDemoted(b, true))
        #expect(outcome.refusal != nil)
        try cluster.run(.setDemoted(a, false))
        try cluster.run(.setDemoted(b, true))
        #expect(cluster.state.members.filter(\.isDemoted).map(\.peer) == [b])
    }

    @Test func bothRequireClusterVersion4() throws {
        var older = try DatasetCluster(hosts: "xy", version: 3)
        for command in [Command.setMaintenance([a], until: end), .setDemoted(a, true)] {
            let outcome = older.log.run(command)
            #expect(outcome.refusal == .badArgument("the command requires cluster version 4"))
        }
    }
}
