/// Runs `body` and cancels it after `limit`. Returns only when `body` has exited.
///
/// - Returns: `nil` after a timeout.
package func withTimeout<Value: Sendable>(
    _ limit: Duration, sleep: @escaping Sleep = systemSleep,
    _ body: @escaping @Sendable () async throws -> Value
) async throws -> Value? {
    try await withThrowingTaskGroup(of: Value?.self) { group in
        group.addTask { .some(try await body()) }
        group.addTask {
            try await sleep(limit)
            return .none
        }
        defer { group.cancelAll() }
        return try await group.next().flatMap(\.self)
    }
}

/// Waits for a duration. A test passes its own to decide when a timeout elapses.
package typealias Sleep = @Sendable (Duration) async throws -> Void

@Sendable package func systemSleep(_ duration: Duration) async throws {
    try await Task.sleep(for: duration)
}
