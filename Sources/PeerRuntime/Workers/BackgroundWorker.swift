/// A long-running job that reports its backlog, progress and last error.
package protocol BackgroundWorker: Sendable {
    var monitor: WorkerMonitor { get }

    /// Works until the task is cancelled. Any other error stops the daemon, so a worker records
    /// recoverable failures in its monitor and retries.
    func run() async throws
}

/// Adapts a loop that has no type of its own.
package struct ClosureWorker: BackgroundWorker {
    package let monitor: WorkerMonitor
    private let body: @Sendable (WorkerMonitor) async throws -> Void

    package init(name: String, _ body: @escaping @Sendable (WorkerMonitor) async throws -> Void) {
        monitor = WorkerMonitor(name: name)
        self.body = body
    }

    package func run() async throws { try await body(monitor) }
}
