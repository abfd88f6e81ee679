/// Runs tasks in submission order on the thread that calls `drain`.
///
/// `@unchecked Sendable`: simulated tasks suspend only in `TaskScope`, so that thread does everything.
final class ManualExecutor: TaskExecutor, @unchecked Sendable {
    private struct Operation: @unchecked Sendable {
        let body: () async -> Void

        func run() async { await body() }
    }

    private var jobs: [UnownedJob] = []

    func enqueue(_ job: consuming ExecutorJob) { jobs.append(UnownedJob(job)) }

    func spawn(_ body: @escaping () async -> Void) {
        let operation = Operation(body: body)
        // Unstructured, because `TaskScope.kill` takes the place of cancellation.
        Task.detached(executorPreference: self) { await operation.run() }
    }

    /// Returns when every task is suspended or complete.
    func drain() {
        while !jobs.isEmpty { jobs.removeFirst().runSynchronously(on: asUnownedTaskExecutor()) }
    }
}
