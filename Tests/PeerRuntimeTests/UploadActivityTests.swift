import PeerRuntime
import Pinset
import ShardPlanner
import Testing

struct UploadActivityTests {
    private let activity = UploadActivity()
    private let id = UploadID.random()
    private let start = ContinuousClock.now

    private func note(_ event: UploadActivity.Event, after seconds: Int) {
        activity.note(event, of: id, at: start + .seconds(seconds))
    }

    private func seen(after seconds: Int) throws -> TransferActivity {
        try #require(activity.snapshot(at: start + .seconds(seconds))[id.description])
    }

    @Test func aClientThatStopsSendingLosesItsRateAndBecomesIdle() throws {
        note(.began(offset: 500), after: 0)
        note(.received(byteCount: 4000), after: 4)
        let active = try seen(after: 5)
        #expect(active.byteCount == 4500 && active.bytesPerSecond == 1000 && !active.isIdle)
        #expect(try seen(after: 30).bytesPerSecond == 0 && !seen(after: 30).isIdle)
        #expect(try seen(after: 64).isIdle)
    }

    @Test func aLongCommitIsNotIdleButACutRequestSoonIs() throws {
        note(.began(offset: 0), after: 0)
        note(.bodyEnded, after: 1)
        #expect(try !seen(after: 3600).isIdle)
        note(.ended(isCut: true), after: 3600)
        #expect(try !seen(after: 3601).isIdle && seen(after: 3606).isIdle)
    }
}
