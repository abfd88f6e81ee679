import Testing

@testable import Pinset

/// Seven daily versions, after which the clock goes back to the second day.
struct DateCorrectionTests {
    private static let day: UInt64 = 86_400_000

    private var cluster = TestCluster(version: ClusterVersion.newest)
    private let slowTime = LogTime(millisecondsSinceEpoch: day * 3 / 2)

    private mutating func add(on days: some Sequence<UInt64>, named prefix: String = "day") {
        for day in days {
            cluster.clockLead = day * Self.day
            cluster.add("\(prefix) \(day)", as: "set")
        }
    }

    private mutating func resetTime() {
        cluster.clockLead = slowTime.millisecondsSinceEpoch
        cluster.run(.resetTime(to: slowTime))
    }

    /// By ascending version number.
    private func versions() throws -> [Claim] {
        cluster.state.versions(of: try cluster.dataset("set").id).reversed()
    }

    private func removed(by retention: Retention) throws -> [Int] {
        cluster.state.retentionVerdicts(for: try cluster.dataset("set").id, retention)
            .filter { !$0.isKept }.compactMap(\.claim.version?.number).sorted()
    }

    @Test mutating func aResetKeepsTheOriginalDatesAndRetentionSkipsThem() throws {
        add(on: 0..<7)
        let dates = try versions().map(\.createdAt)
        resetTime()
        #expect(try versions().map(\.createdAt) == dates.map { min($0, slowTime) })
        #expect(try versions().map(\.recordedAt) == dates)
        #expect(try versions().map { try Claim(wire: $0.wire) } == versions())
        #expect(try removed(by: Retention(daily: 7)) == [])
        #expect(try removed(by: Retention(last: 5)) == [1, 2])
        #expect(cluster.state.countOfVersions(originallyAfter: slowTime) == 5)
    }

    @Test mutating func aCorrectedClockRestoresTheDates() throws {
        add(on: 0..<7)
        let (dates, roots) = (try versions().map(\.createdAt), cluster.state.allRoots)
        resetTime()
        add(on: [1], named: "slow")
        #expect(try removed(by: Retention(daily: 7)) == [])
        cluster.clockLead = 7 * Self.day
        let command = Command.restoreDates(after: slowTime)
        #expect(try Command(decoding: command.encoded) == command)
        cluster.run(command)
        #expect(try versions().prefix(7).map(\.createdAt) == dates)
        #expect(roots.allSatisfy { cluster.state.root($0.root)?.pinnedAt == $0.pinnedAt })
        #expect(try versions().filter { $0.originalDate != nil }.map(\.reference) == ["set@8"])
        #expect(try removed(by: Retention(daily: 7)) == [])
        #expect(cluster.state.checkInvariants() == [])
    }

    @Test mutating func aResetRestartsALockWithItsLongestDuration() throws {
        add(on: [7300])
        let (id, day) = (try #require(try versions().first).id, Int(Self.day))
        for days in [30, 1] {
            let end = cluster.state.logTime.millisecondsSinceEpoch + UInt64(days * day)
            let command = Command.catalog(
                .lockClaims([id], until: LogTime(millisecondsSinceEpoch: end), duration: days * day)
            )
            #expect(try Command(decoding: command.encoded) == command)
            cluster.run(command)
        }
        resetTime()
        #expect(
            try versions().map(\.lockedUntil?.millisecondsSinceEpoch)
                == [slowTime.millisecondsSinceEpoch + 30 * Self.day])
        #expect(try versions().map { try Claim(wire: $0.wire) } == versions())
        #expect(cluster.state.checkInvariants() == [])
    }

    @Test mutating func doubtEndsOnceNewerVersionsFillTheRule() throws {
        add(on: 0..<7)
        resetTime()
        add(on: 2..<4, named: "later")
        #expect(try removed(by: Retention(daily: 2)) == Array(1...7))
    }

    @Test mutating func version3EntriesReplayWithoutAnOriginalDate() throws {
        cluster = TestCluster(version: 3)
        add(on: [2])
        resetTime()
        #expect(try versions().map(\.recordedAt) == [slowTime])
    }
}
