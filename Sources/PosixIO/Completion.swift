import AsyncSupport

/// The result of work done by a worker thread, awaited by one task.
@usableFromInline
package typealias Completion<Value: Sendable> = OneShot<Value, any Error>

extension WorkerPool {
    /// Runs `body` on a worker.
    @inlinable package func start<Value: Sendable>(
        _ body: @escaping @Sendable () throws -> Value
    ) -> Completion<Value> {
        let completion = Completion<Value>()
        submit(
            // Only a cancelled `runUnlessCancelled` resolves a job before it starts.
            run: { if !completion.isDone { completion.resolve(Result { try body() }) } },
            abort: { completion.resolve(.failure($0)) })
        return completion
    }

    @usableFromInline func submit(
        run: @escaping @Sendable () -> Void, abort: @escaping @Sendable (any Error) -> Void
    ) {
        queue.submit(JobQueue.Job(run: run, abort: abort))
    }

    /// Runs blocking work on a worker and waits for it without blocking the calling task's thread.
    @inlinable package func run<Value: Sendable>(
        _ body: @escaping @Sendable () throws -> Value
    ) async throws -> Value {
        try await start(body).value()
    }

    /// Like `run`, but throws as soon as the task is cancelled. The job then continues or never
    /// starts, so it must own all memory that it uses and need no cleanup.
    @inlinable package func runUnlessCancelled<Value: Sendable>(
        _ body: @escaping @Sendable () throws -> Value
    ) async throws -> Value {
        try Task.checkCancellation()
        return try await start(body).value(ifCancelled: CancellationError())
    }
}
