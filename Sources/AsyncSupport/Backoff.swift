/// Exponential delays between attempts.
package struct Backoff: Sendable {
    private let first: Duration
    private let limit: Duration
    private var delay: Duration

    package init(first: Duration = .milliseconds(20), limit: Duration = .seconds(1)) {
        self.first = first
        self.limit = limit
        delay = first
    }

    package mutating func reset() { delay = first }

    package mutating func next() -> Duration {
        defer { delay = min(delay * 2, limit) }
        return delay
    }

    /// The next delay with 20 % jitter, so that clients that failed together do not retry together.
    package mutating func next(using random: inout some RandomNumberGenerator) -> Duration {
        next() * Double.random(in: 0.8...1.2, using: &random)
    }

    /// Sleeps for the next delay.
    ///
    /// - Returns: `false` if the task was cancelled.
    package mutating func wait() async -> Bool {
        (try? await Task.sleep(for: next())) != nil
    }

    /// Runs `body` until it succeeds, waiting after each error that `isTemporary` accepts.
    ///
    /// - Throws: The last error, also if the task was cancelled during a wait.
    package func retry<Value, Failure>(
        _ body: () async throws(Failure) -> Value, while isTemporary: (Failure) -> Bool
    ) async throws(Failure) -> Value {
        var backoff = self
        while true {
            do throws(Failure) {
                return try await body()
            } catch {
                guard isTemporary(error), await backoff.wait() else { throw error }
            }
        }
    }

    /// Runs `body` until it returns a value, waiting after each `nil`.
    ///
    /// - Throws: The first error of `body`, or `CancellationError` during a wait.
    package func poll<Value>(
        isolation: isolated (any Actor)? = #isolation, _ body: () async throws -> Value?
    ) async throws -> Value {
        var backoff = self
        while true {
            if let value = try await body() { return value }
            try await Task.sleep(for: backoff.next())
        }
    }

    /// Like `poll`, for a condition.
    package func wait(until condition: () async throws -> Bool) async throws {
        try await poll { try await condition() ? () : nil }
    }
}
