import Synchronization

/// Bounds how many requests a second each client may make, with a second's worth at once.
final class RequestRates: Sendable {
    private struct Account {
        var left: Double
        var time: ContinuousClock.Instant
    }

    /// Of more clients, those that have been still are forgotten.
    private static let clientLimit = 10_000

    private let rate: Double
    private let accounts = Mutex<[String: Account]>([:])

    /// - Parameter rate: Requests a second, at least 1.
    init(rate: Int) {
        precondition(rate >= 1, "without requests there is no service")
        self.rate = Double(rate)
    }

    /// - Throws: A `Problem` when a client has made too many.
    func take(from client: String, at now: ContinuousClock.Instant = .now) throws {
        let isAllowed = accounts.withLock { accounts in
            if accounts.count >= Self.clientLimit {
                accounts = accounts.filter { now - $0.value.time < .seconds(1) }
            }
            var account = accounts[client] ?? Account(left: rate, time: now)
            let elapsed = (now - account.time) / .seconds(1)
            account = Account(left: min(rate, account.left + elapsed * rate), time: now)
            let isAllowed = account.left >= 1
            if isAllowed { account.left -= 1 }
            accounts[client] = account
            return isAllowed
        }
        guard isAllowed else {
            throw Problem(
                .tooManyRequests,
                "rate limit of \(Int(rate)) requests per second exceeded; retry later",
                retryAfterSeconds: 1)
        }
    }
}
