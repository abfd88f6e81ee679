import Synchronization

/// Bounds how many requests a second each client may make, with a second's worth at once.
package final class RequestRates: Sendable {
    private struct Account {
        var left: Double
        var time: ContinuousClock.Instant
    }

    /// Of more clients, those that have been still are forgotten.
    private static let clientLimit = 10_000

    private let rate: Double
    private let accounts = Mutex<[String: Account]>([:])

    /// - Parameter rate: Requests a second, at least 1.
    package init(rate: Int) {
        precondition(rate >= 1, "without requests there is no service")
        self.rate = Double(rate)
    }

    /// - Throws: A `Problem` when a client has made too many.
    func take(from client: String, at now: ContinuousClock.Instant = .now) throws {
        _ = try reserve(for: client, within: .zero, at: now)
    }

    /// Reserves the client's next turn.
    ///
    /// - Returns: How long the request must wait for it.
    /// - Throws: A `Problem` if that would exceed `limit`.
    package func reserve(
        for client: String, within limit: Duration, at now: ContinuousClock.Instant = .now
    ) throws -> Duration {
        let delay = accounts.withLock { accounts in
            if accounts.count >= Self.clientLimit {
                accounts = accounts.filter { balance(of: $0.value, at: now) < rate }
            }
            // A negative balance counts the requests that are waiting.
            let left = accounts[client].map { balance(of: $0, at: now) } ?? rate
            let delay = Duration.seconds(max(0, 1 - left) / rate)
            if delay <= limit { accounts[client] = Account(left: left - 1, time: now) }
            return delay
        }
        guard delay <= limit else {
            throw Problem(
                .tooManyRequests,
                "rate limit of \(Int(rate)) requests per second exceeded; retry later",
                retryAfterSeconds: 1)
        }
        return delay
    }

    private func balance(of account: Account, at now: ContinuousClock.Instant) -> Double {
        min(rate, account.left + (now - account.time) / .seconds(1) * rate)
    }
}
