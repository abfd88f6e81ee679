import AsyncSupport
import Testing

struct BackoffTests {
    private struct Failure: Error, Equatable {
        let attempt: Int
    }

    @Test(arguments: [(2, Result.success(3)), (1, .failure(Failure(attempt: 2)))])
    private func retriesWhileTheErrorIsTemporary(limit: Int, expected: Result<Int, Failure>) async {
        var count = 0
        do {
            let value = try await Backoff(first: .zero).retry { () throws(Failure) in
                count += 1
                guard count == 3 else { throw Failure(attempt: count) }
                return count
            } while: {
                $0.attempt <= limit
            }
            #expect(expected == .success(value))
        } catch {
            #expect(expected == .failure(error))
        }
    }

    @Test func pollingReturnsTheFirstValue() async throws {
        var results = [nil, nil, 3, 4]
        #expect(try await Backoff(first: .zero).poll { results.removeFirst() } == 3)
        #expect(results == [4])
    }

    @Test func pollingEndsWithTheFirstError() async {
        var count = 0
        await #expect(throws: Failure(attempt: 2)) {
            try await Backoff(first: .zero).wait {
                count += 1
                if count > 1 { throw Failure(attempt: count) }
                return false
            }
        }
    }

    @Test func pollingEndsWhenCancelled() async {
        let task = Task { try await Backoff(first: .seconds(3600)).wait { false } }
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
    }

    @Test func cancellationThrowsTheLastError() async {
        let task = Task {
            try await Backoff(first: .seconds(3600)).retry {
                throw Failure(attempt: 1)
            } while: { _ in
                true
            }
        }
        task.cancel()
        await #expect(throws: Failure(attempt: 1)) { try await task.value }
    }
}
