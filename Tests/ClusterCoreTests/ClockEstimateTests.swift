import Pinset
import Testing

@testable import ClusterCore

struct ClockEstimateTests {
    private func day(_ number: UInt64) -> LogTime {
        LogTime(millisecondsSinceEpoch: number * 86_400_000)
    }

    private func days(_ first: UInt64, _ last: UInt64) -> ClockEstimate {
        ClockEstimate(earliest: day(first), latest: day(last))
    }

    private func majority(_ clocks: [UInt64], of count: Int) -> ClockEstimate? {
        ClockEstimate.majority(of: clocks.map { days($0, $0) }, peerCount: count)
    }

    @Test func oneWrongClockDecidesNothing() {
        #expect(majority([10, 15, 10], of: 3) == days(10, 10))
        #expect(majority([10, 5, 10], of: 3) == days(10, 10))
        #expect(majority([15, 10], of: 2) == days(10, 15))
        #expect(majority([15], of: 3) == nil)
    }

    @Test(arguments: [5, 15] as [UInt64])
    func aJumpIsTrustedOnlyAfterItsProbation(target: UInt64) {
        var filter = ClockJumpFilter()
        let start = ContinuousClock.now
        _ = filter.estimate(wall: day(10), at: start)
        let during = filter.estimate(wall: day(target), at: start)
        let after = filter.estimate(wall: day(target), at: start + ClockJumpFilter.probation)
        #expect(during == days(min(10, target), max(10, target)))
        #expect(after == days(target, target))
    }
}
