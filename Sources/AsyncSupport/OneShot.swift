import Synchronization

/// A result that arrives once and is awaited by one task at a time. The first resolution wins.
///
/// It uses a lock because cancellation handlers and worker threads resolve it synchronously.
/// It is inlinable because unspecialized calls spend most of their time looking up metadata.
@usableFromInline
package final class OneShot<Value: Sendable, Failure: Error>: Sendable {
    @usableFromInline typealias Waiter = CheckedContinuation<Result<Value, Failure>, Never>

    @usableFromInline let state = Mutex<(result: Result<Value, Failure>?, waiter: Waiter?)>(
        (nil, nil))

    @inlinable package init() {}

    @inlinable package var isDone: Bool { state.withLock { $0.result != nil } }

    @inlinable package func resolve(_ result: Result<Value, Failure>) {
        let waiter = state.withLock { state -> Waiter? in
            guard state.result == nil else { return nil }
            defer { state = (result, nil) }
            return state.waiter
        }
        waiter?.resume(returning: result)
    }

    /// Waits for the result even if the task is cancelled, e.g. while a worker uses its buffers.
    @inlinable package func value() async throws(Failure) -> Value {
        try await result().get()
    }

    /// Waits for the result. Cancelling the task resolves it with `failure`.
    @inlinable package func value(ifCancelled failure: Failure) async throws(Failure) -> Value {
        let result = await withTaskCancellationHandler {
            await self.result()
        } onCancel: {
            resolve(.failure(failure))
        }
        return try result.get()
    }

    @inlinable func result() async -> Result<Value, Failure> {
        await withCheckedContinuation { waiter in
            let result = state.withLock { state in
                precondition(state.waiter == nil, "two tasks await the same result")
                if state.result == nil { state.waiter = waiter }
                return state.result
            }
            if let result { waiter.resume(returning: result) }
        }
    }
}
