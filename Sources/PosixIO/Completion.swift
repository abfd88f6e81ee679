import AsyncSupport

/// The result of work done by a worker thread, awaited by one task.
package typealias Completion<Value: Sendable> = OneShot<Value, any Error>

extension WorkerPool {
    /// Runs `body` on a worker.
    package func start<Value: Sendable>(
        _ body: @escaping @Sendable () throws -> Value
    ) -> Completion<Value> {
        let completion = Completion<Value>()
        submit { completion.resolve(Result { try body() }) }
        return completion
    }

    /// Runs blocking work on a worker and waits for it without blocking the calling task's thread.
    package func run<Value: Sendable>(
        _ body: @escaping @Sendable () throws -> Value
    ) async throws -> Value {
        try await start(body).value()
    }
}
