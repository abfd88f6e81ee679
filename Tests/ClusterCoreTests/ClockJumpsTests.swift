import Pinset
import Testing

@testable import ClusterCore

struct ClockJumpsTests {
    private static let hour: Int64 = 3_600_000

    private var jumps = ClockJumps(at: LogTime(millisecondsSinceEpoch: 1000 * 3_600_000))

    /// - Parameter elapsed: `nil` for a restart.
    private mutating func read(hour: Int64, after elapsed: Int64?, hasUndoWindow: Bool = false) {
        jumps.observe(
            LogTime(millisecondsSinceEpoch: UInt64(hour * Self.hour)),
            after: elapsed.map { $0 * Self.hour }, at: .beforeFirst)
        jumps.endProbations { _ in hasUndoWindow }
    }

    /// The earliest and the latest possible hour.
    private var bounds: [Int64] {
        [jumps.estimate.earliest, jumps.estimate.latest].map {
            Int64($0.millisecondsSinceEpoch) / Self.hour
        }
    }

    @Test(arguments: [nil, 0] as [Int64?])
    mutating func aForwardJumpIsTrustedAfterADay(elapsed: Int64?) {
        read(hour: 2000, after: elapsed)
        #expect(bounds == [1000, 2000])
        #expect((jumps.recent == nil) == (elapsed == nil))
        read(hour: 2023, after: 23)
        #expect(bounds == [1023, 2023] && jumps.recent == nil)
        read(hour: 2024, after: 1)
        #expect(bounds == [2024, 2024])
    }

    @Test mutating func aLongUndoWindowExtendsTheProbation() {
        read(hour: 2000, after: nil)
        read(hour: 2100, after: 100, hasUndoWindow: true)
        #expect(bounds == [1100, 2100])
    }

    @Test mutating func correctingAFastClockLeavesNoDoubt() {
        read(hour: 2000, after: 0)
        read(hour: 1000, after: 0)
        #expect(bounds == [1000, 1000] && jumps.recent == nil)
    }

    @Test mutating func aStartWithASlowClockIsReportedAndTrustedAfterAnHour() {
        read(hour: 900, after: nil)
        #expect(bounds == [900, 1000] && jumps.recent?.size == -100 * Self.hour)
        read(hour: 901, after: 1)
        #expect(bounds == [901, 901] && jumps.recent == nil)
    }

    @Test mutating func correctingASlowClockDoesNotShortenItsDeadlines() {
        read(hour: 900, after: nil)
        read(hour: 1000, after: nil)
        #expect(bounds == [900, 1000] && jumps.recent == nil)
    }

    @Test mutating func regularDowntimeDoesNotAccumulate() {
        for day in 1...Int64(100) {
            read(hour: 1000 + 24 * day - 12, after: nil)
            read(hour: 1000 + 24 * day, after: 12)
        }
        #expect(jumps.lag == 12 * Self.hour)
    }
}
