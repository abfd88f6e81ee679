import AsyncSupport
import Testing

@Suite(.timeLimit(.minutes(10))) struct WakeSignalTests {
    @Test func signalBeforeTheWaitIsNotLost() async throws {
        let signal = WakeSignal()
        signal.signal()
        let returned = try await withTimeout(.seconds(600)) {
            try await signal.wait(atMost: .seconds(3600))
            return true
        }
        #expect(returned == true)
    }

    @Test func signalEndsOnlyOneWait() async throws {
        let signal = WakeSignal()
        signal.signal()
        try await signal.wait(atMost: .seconds(3600))
        let limit = Duration.milliseconds(20)
        let elapsed = try await ContinuousClock().measure { try await signal.wait(atMost: limit) }
        #expect(elapsed >= limit)
    }

    @Test func cancellationEndsTheWait() async {
        let waiter = Task { try await WakeSignal().wait(atMost: .seconds(3600)) }
        waiter.cancel()
        await #expect(throws: CancellationError.self) { try await waiter.value }
    }
}
