import Testing

@testable import IngestServer

struct RequestRatesTests {
    @Test func requestsAboveTheRateWaitInTurnUpToALimit() throws {
        let (rates, start) = (RequestRates(rate: 2), ContinuousClock.now)
        func reserve(_ client: String, at seconds: Int) throws -> Duration {
            try rates.reserve(for: client, within: .seconds(1), at: start + .seconds(seconds))
        }
        let delays = try (0..<4).map { _ in try reserve("a", at: 0) }
        #expect(delays == [.zero, .zero, .milliseconds(500), .seconds(1)])
        #expect(throws: Problem.self) { try reserve("a", at: 0) }
        #expect(try reserve("b", at: 0) == .zero)
        // The rejected request has used no turn.
        #expect(try reserve("a", at: 1) == .milliseconds(500))
    }
}
