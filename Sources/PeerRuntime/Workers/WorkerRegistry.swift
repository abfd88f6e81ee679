import Synchronization

/// Runs the background workers of a daemon and lists their status.
package final class WorkerRegistry: Sendable {
    /// Workers start at different stages of startup while requests read.
    private let monitors = Mutex<[String: WorkerMonitor]>([:])

    package init() {}

    /// Ordered by name.
    package var statuses: [WorkerStatus] {
        monitors.withLock { Array($0.values) }.map(\.status).sorted { $0.name < $1.name }
    }

    /// Registers and runs workers. The first one that throws cancels the others.
    package func run(_ workers: [any BackgroundWorker]) async throws {
        for monitor in workers.map({ $0.monitor }) {
            let name = monitor.status.name
            monitors.withLock { $0[name] = monitor }
        }
        try await withThrowingDiscardingTaskGroup { group in
            for worker in workers { group.addTask { try await worker.run() } }
        }
    }
}
