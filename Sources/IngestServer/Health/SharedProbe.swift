/// Shares one network probe among concurrent requests and briefly reuses its result.
actor SharedProbe<Value: Sendable> {
    private let isSuccess: @Sendable (Value) -> Bool
    private let load: @Sendable () async throws -> Value
    private var running: Task<Value, any Error>?
    private var cached: (value: Value, expiry: ContinuousClock.Instant)?

    /// - Parameter load: Must time out by itself; callers do not cancel it.
    init(
        isSuccess: @escaping @Sendable (Value) -> Bool,
        load: @escaping @Sendable () async throws -> Value
    ) {
        self.isSuccess = isSuccess
        self.load = load
    }

    /// - Parameter refresh: Ignore the cached result.
    func value(refresh: Bool) async throws -> Value {
        if !refresh, let cached, .now < cached.expiry { return cached.value }
        // Unstructured, so that one cancelled request does not fail the others that wait.
        let task = running ?? Task { try await self.run() }
        running = task
        return try await task.value
    }

    private func run() async throws -> Value {
        defer { running = nil }
        let start = ContinuousClock.now
        let value = try await load()
        // A refused connection is cheap to retry; a timeout must not delay every request.
        let lifetime: Duration = isSuccess(value) ? .seconds(1) : start.duration(to: .now) * 3
        cached = (value, ContinuousClock.now + lifetime)
        return value
    }
}
