import Testing

@testable import EtcdSupervisor

struct PollingPaceTests {
    @Test func checksAreRareUntilSomethingChanges() {
        let start = ContinuousClock.now
        let pace = PollingPace(interval: .seconds(2), now: start)
        #expect(pace.isDue(after: start, at: start + .seconds(2)))

        let previous = start + .seconds(60)
        #expect(!pace.isDue(after: previous, at: previous + .seconds(18)))
        #expect(pace.isDue(after: previous, at: previous + .seconds(20)))

        pace.noteChange(at: previous + .seconds(3))
        #expect(pace.isDue(after: previous, at: previous + .seconds(4)))
    }
}
