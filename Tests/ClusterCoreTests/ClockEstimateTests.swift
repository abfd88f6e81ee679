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
}
