import Testing

@testable import PeerRuntime
@testable import ReplicatedLog

@Suite(.timeLimit(.minutes(10))) struct SharedQueryTests {
    private static let cancelled = LogError.closed(cause: "cancelled")
    /// Yields each query as it starts, for the test to complete.
    private let started = AsyncStream.makeStream(of: CheckedContinuation<Int, Never>.self)

    private func makeQuery(maximumDelay: Duration) -> SharedQuery<Int> {
        let queries = started.continuation
        return SharedQuery<Int>(maximumDelay: maximumDelay) {
            let value: Int = await withCheckedContinuation { _ = queries.yield($0) }
            return .success(value)
        }
    }

    @Test func callersThatArriveDuringAQueryShareTheNextOne() async throws {
        let query = makeQuery(maximumDelay: .seconds(60))
        var queries = started.stream.makeAsyncIterator()
        let early = query.enqueue()
        let first = await queries.next()
        let late = (0..<64).map { _ in query.enqueue() }
        first?.resume(returning: 1)
        await queries.next()?.resume(returning: 2)
        #expect(try await early.value(ifCancelled: Self.cancelled) == 1)
        for caller in late { #expect(try await caller.value(ifCancelled: Self.cancelled) == 2) }
    }

    @Test func aStalledQueryDoesNotBlockTheNextOne() async throws {
        let query = makeQuery(maximumDelay: .milliseconds(1))
        var queries = started.stream.makeAsyncIterator()
        _ = query.enqueue()
        let stalled = await queries.next()
        let late = query.enqueue()
        await queries.next()?.resume(returning: 2)
        #expect(try await late.value(ifCancelled: Self.cancelled) == 2)
        stalled?.resume(returning: 1)
    }
}
