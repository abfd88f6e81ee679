import NIOSSL
import PeerRuntime
import Testing

@testable import IngestServer

struct WriteAdmissionTests {
    private let start = ContinuousClock.now

    /// Times are in seconds. A client that has closed its side has no `received`.
    private func isLate(
        connected: Int = 0, received: Int?, returned: Int? = nil, stallEnd: Int? = nil,
        isForwarded: Bool = false
    ) -> Bool {
        func time(_ seconds: Int) -> ContinuousClock.Instant { start + .seconds(seconds) }
        return WriteAdmission.Evidence(
            connectedAt: time(connected), receivedAt: received.map(time), isForwarded: isForwarded,
            returnedAt: returned.map(time), stallEnd: stallEnd.map(time)
        ).lateness != nil
    }

    @Test func aClosedConnectionCountsOnlyAfterAnInterruptionOrFromAPeer() {
        #expect(!isLate(received: nil))
        #expect(!isLate(connected: 6, received: nil, returned: 5, stallEnd: 5))
        #expect(!isLate(received: 1, stallEnd: 5))
        #expect(isLate(received: nil, stallEnd: 5))
        #expect(isLate(received: nil, returned: 5))
        #expect(isLate(received: nil, isForwarded: true))
    }

    @Test func onlyABodyThatWasStillArrivingSurvivesAnOutage() {
        #expect(isLate(received: 4, returned: 5))
        #expect(!isLate(received: 6, returned: 5))
    }

    @Test func theMarkThatAProcessFindsAtItsStartIsNoOutage() {
        let presence = Presence()
        presence.noteStatus(isDown: true, at: start)
        presence.noteStatus(isDown: false, at: start)
        #expect(presence.returnedAt == nil)
        presence.noteStatus(isDown: true, at: start)
        #expect(presence.returnedAt == start)
    }

    @Test func aStallIsNoticedByTheFirstCallerAfterIt() {
        let watch = StallWatch(at: start)
        #expect(watch.lastStallEnd(at: start + .seconds(1)) == nil)
        #expect(watch.lastStallEnd(at: start + .seconds(5)) == start + .seconds(5))
        #expect(watch.lastStallEnd(at: start + .seconds(6)) == start + .seconds(5))
    }

    @Test func aClientThatBreaksItsTLSSessionIsNoInternalError() {
        #expect(Problem(NIOSSLError.uncleanShutdown).status.code == 400)
    }
}
