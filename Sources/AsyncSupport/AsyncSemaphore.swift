import Synchronization

/// Shares a number of units, such as bytes of memory, among tasks in the order of their requests.
package final class AsyncSemaphore: Sendable {
    private struct Waiter {
        let count: Int
        let grant = OneShot<Void, CancellationError>()
    }

    private let limit: Int
    /// A mutex keeps `release` synchronous, for `defer`.
    private let state = Mutex<(usedCount: Int, waiters: [Waiter])>((0, []))

    package init(limit: Int) { self.limit = limit }

    /// Holds units while `body` runs. A request above the limit takes all of them.
    package func withUnits<Value>(_ count: Int, _ body: () async throws -> Value) async throws
        -> Value
    {
        let waiter = Waiter(count: min(count, limit))
        update { $0.waiters.append(waiter) }
        defer {
            update { state in
                // A cancelled waiter may or may not have received its units.
                if let index = state.waiters.firstIndex(where: { $0.grant === waiter.grant }) {
                    state.waiters.remove(at: index)
                } else {
                    state.usedCount -= waiter.count
                }
            }
        }
        try await waiter.grant.value(ifCancelled: CancellationError())
        return try await body()
    }

    private func update(_ change: (inout (usedCount: Int, waiters: [Waiter])) -> Void) {
        let granted = state.withLock { state -> [Waiter] in
            change(&state)
            var granted: [Waiter] = []
            while let next = state.waiters.first, state.usedCount + next.count <= limit {
                state.usedCount += next.count
                granted.append(state.waiters.removeFirst())
            }
            return granted
        }
        for waiter in granted { waiter.grant.resolve(.success(())) }
    }
}
