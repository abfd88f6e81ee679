import AsyncSupport
import Testing

struct BytePacerTests {
    private let start = ContinuousClock.now

    @Test func concurrentTransfersShareTheRate() {
        var pacer = BytePacer(start: start)
        let first = pacer.reserve(100, bytesPerSecond: 50, now: start)
        let second = pacer.reserve(50, bytesPerSecond: 50, now: start)
        #expect(first == start...start + .seconds(2))
        #expect(second == start + .seconds(2)...start + .seconds(3))
    }

    @Test(arguments: [Duration.zero, .seconds(1)])
    func idleTimeCountsOnlyUpToTheAllowance(allowance: Duration) {
        var pacer = BytePacer(start: start, allowance: allowance)
        let now = start + .seconds(60)
        let interval = pacer.reserve(100, bytesPerSecond: 50, now: now)
        #expect(interval.lowerBound == now - allowance)
        #expect(interval.upperBound == now - allowance + .seconds(2))
    }
}
