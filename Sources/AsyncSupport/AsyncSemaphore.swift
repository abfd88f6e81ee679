import Synchronization

/// Shares a number of units, such as bytes of memory, among tasks.
///
/// Each owner is limited to its `Share`, and its tasks are served in the order of their requests.
package final class AsyncSemaphore: Sendable {
    package struct TimedOut: Error {}

    private struct Waiter {
        let count: Int
        let grant = OneShot<Void, CancellationError>()
    }

    private struct State {
        var freeCount: Int
        var heldCounts: [String?: Int] = [:]
        var queues: [String?: [Waiter]] = [:]

        /// Serves the owner that holds least, among those whose next request is allowed.
        mutating func grantNext() -> Waiter? {
            let allowed = queues.filter { allows($0.value[0].count, for: $0.key) }.keys
            guard let owner = allowed.min(by: { held(by: $0) < held(by: $1) }) else { return nil }
            let waiter = dequeue(at: 0, of: owner)
            add(waiter.count, to: owner)
            return waiter
        }

        /// A cancelled waiter may or may not have received its units.
        mutating func remove(_ waiter: Waiter, of owner: String?) {
            if let index = queues[owner]?.firstIndex(where: { $0.grant === waiter.grant }) {
                _ = dequeue(at: index, of: owner)
            } else {
                add(-waiter.count, to: owner)
            }
        }

        private func held(by owner: String?) -> Int { heldCounts[owner] ?? 0 }

        private func allows(_ count: Int, for owner: String?) -> Bool {
            guard owner != nil else { return count <= freeCount }
            return Share.allowsAnother(count, heldCount: held(by: owner), freeCount: freeCount)
        }

        private mutating func dequeue(at index: Int, of owner: String?) -> Waiter {
            defer { if queues[owner]?.isEmpty == true { queues[owner] = nil } }
            return queues[owner, default: []].remove(at: index)
        }

        private mutating func add(_ count: Int, to owner: String?) {
            let sum = held(by: owner) + count
            heldCounts[owner] = sum == 0 ? nil : sum
            freeCount -= count
        }
    }

    private let limit: Int
    /// A mutex keeps the release synchronous, for `defer`.
    private let state: Mutex<State>

    package init(limit: Int) {
        self.limit = limit
        state = Mutex(State(freeCount: limit))
    }

    package var hasWaiters: Bool { state.withLock { !$0.queues.isEmpty } }

    /// Holds units while `body` runs. A request above the limit takes all of them.
    ///
    /// - Parameter owner: `nil` may take all units.
    /// - Throws: `TimedOut` if the units do not become available within `timeout`.
    package func withUnits<Value>(
        _ count: Int, for owner: String? = nil, timeout: Duration? = nil,
        _ body: () async throws -> Value
    ) async throws -> Value {
        guard count > 0 else { return try await body() }
        let waiter = Waiter(count: min(count, limit))
        update { $0.queues[owner, default: []].append(waiter) }
        defer { update { $0.remove(waiter, of: owner) } }
        let wait: @Sendable () async throws -> Void = {
            try await waiter.grant.value(ifCancelled: CancellationError())
        }
        if let timeout, !waiter.grant.isDone {
            guard try await withTimeout(timeout, wait) != nil else { throw TimedOut() }
        } else {
            try await wait()
        }
        return try await body()
    }

    private func update(_ change: (inout State) -> Void) {
        let granted = state.withLock { state -> [Waiter] in
            change(&state)
            var granted: [Waiter] = []
            while let next = state.grantNext() { granted.append(next) }
            return granted
        }
        for waiter in granted { waiter.grant.resolve(.success(())) }
    }
}
