import AsyncSupport
import PeerRuntime
import Synchronization

/// Lets concurrent callers share one query. A caller only receives the result of a query that
/// started after it arrived, which keeps reads linearizable.
final class SharedQuery<Value: Sendable>: Sendable {
    private struct State {
        var waiting: [OneShot<Value, LogError>] = []
        var isDispatching = false
    }

    private let query: @Sendable () async -> Result<Value, LogError>
    private let maximumDelay: Duration
    /// A lock, so that a caller enqueues itself without suspending.
    private let state = Mutex(State())

    /// - Parameters:
    ///   - maximumDelay: How long a stalled query may delay the next one.
    ///   - query: Must time out by itself.
    init(maximumDelay: Duration, query: @escaping @Sendable () async -> Result<Value, LogError>) {
        self.maximumDelay = maximumDelay
        self.query = query
    }

    /// Registers for the result of the next query.
    func enqueue() -> OneShot<Value, LogError> {
        let result = OneShot<Value, LogError>()
        let wasDispatching = state.withLock { state -> Bool in
            state.waiting.append(result)
            defer { state.isDispatching = true }
            return state.isDispatching
        }
        // Unstructured: cancelling one caller must not fail the others.
        if !wasDispatching { Task { await self.dispatch() } }
        return result
    }

    private func dispatch() async {
        while let batch = takeBatch() {
            // Unstructured: a stalled query continues beside the next one.
            let delay = Task { try await Task.sleep(for: self.maximumDelay) }
            Task {
                let result = await self.query()
                for caller in batch { caller.resolve(result) }
                delay.cancel()
            }
            _ = await delay.result
        }
    }

    private func takeBatch() -> [OneShot<Value, LogError>]? {
        state.withLock { state -> [OneShot<Value, LogError>]? in
            let batch = state.waiting
            state.waiting = []
            state.isDispatching = !batch.isEmpty
            return batch.isEmpty ? nil : batch
        }
    }
}
