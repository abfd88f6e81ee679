import Logging
import Pinset
import Synchronization

/// Collects the status of one background worker.
package final class WorkerMonitor: Sendable {
    /// The worker writes while requests read.
    private let current: Mutex<WorkerStatus>

    package init(name: String) {
        current = Mutex(WorkerStatus(name: name))
    }

    package var status: WorkerStatus { current.withLock { $0 } }

    package func setBacklog(_ count: Int) { current.withLock { $0.backlog = count } }

    /// - Parameter text: The current activity, or `nil` when the worker becomes idle.
    package func setProgress(_ text: String?) { current.withLock { $0.progress = text } }

    /// Marks a worker that the configuration has turned off.
    package func disable() { current.withLock { $0.isDisabled = true } }

    /// - Parameter count: Completed items; 0 only clears the failing state.
    package func recordSuccess(count: Int = 1) {
        current.withLock { status in
            status.completedCount += count
            status.isFailing = false
        }
    }

    package func recordFailure(_ error: any Error) {
        let failure = WorkerStatus.Failure(message: "\(error)", time: .wallClock())
        current.withLock { status in
            status.errorCount += 1
            status.lastError = failure
            status.isFailing = true
        }
    }

    /// Runs one pass, and records and logs its error.
    ///
    /// - Returns: Whether the pass succeeded.
    /// - Throws: Only `CancellationError`.
    @discardableResult
    package func attempt(
        _ failure: Logger.Message, log: Logger, _ pass: () async throws -> Void
    ) async throws -> Bool {
        defer { setProgress(nil) }
        do {
            try await pass()
            recordSuccess(count: 0)
            return true
        } catch {
            try Task.checkCancellation()
            recordFailure(error)
            // The cluster log reports why it closed. At a stop, that can precede the cancellation.
            if case LogError.closed = error { return false }
            log.warning(failure, metadata: ["error": "\(error)"])
            return false
        }
    }
}
