/// Runs `body` and cancels it after `limit`. Returns only when `body` has exited.
///
/// - Returns: `nil` after a timeout.
package func withTimeout<Value: Sendable>(
    _ limit: Duration, _ body: @escaping @Sendable () async throws -> Value
) async throws -> Value? {
    try await withThrowingTaskGroup(of: Value?.self) { group in
        group.addTask { .some(try await body()) }
        group.addTask {
            try await Task.sleep(for: limit)
            return .none
        }
        defer { group.cancelAll() }
        return try await group.next().flatMap(\.self)
    }
}
