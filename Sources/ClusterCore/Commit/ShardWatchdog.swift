import AsyncSupport

/// Lets a timer end the open shard of a `ShardedWriter`, whose owner may be waiting for input.
///
/// Only the owner's task calls it. The owner and the timer take turns through a lock, which also
/// guards `isWatching` and `failure`.
final class ShardWatchdog: @unchecked Sendable {
    private let interval: Duration
    private let lock = AsyncLock()
    /// Unstructured, because it spans the owner's calls. It ends by itself, or `cancel` awaits it.
    private var timer: Task<Void, Never>?
    private var isWatching = false
    private var failure: (any Error)?

    init(interval: Duration) { self.interval = interval }

    /// Runs `body` while the timer does not.
    ///
    /// - Throws: Also the error of an earlier check, after which the writer is of no more use.
    func exclusively<Value>(_ body: () async throws -> Value) async throws -> Value {
        try await lock.lock()
        defer { lock.unlock() }
        if let failure { throw failure }
        return try await body()
    }

    /// Calls `check` periodically until it returns `false`, unless an earlier one is still called.
    /// Call it within `exclusively`.
    func watch(_ check: @escaping () async throws -> Bool) {
        guard !isWatching else { return }
        isWatching = true
        // The lock keeps it apart from the owner's task.
        nonisolated(unsafe) let check = check
        timer = Task {
            while (try? await Task.sleep(for: interval)) != nil, await runOnce(check) {}
        }
    }

    /// Returns once no check runs. It interrupts one that waits for a delivery.
    func cancel() async {
        timer?.cancel()
        await timer.take()?.value
    }

    private func runOnce(_ check: () async throws -> Bool) async -> Bool {
        await lock.lockIgnoringCancellation()
        defer { lock.unlock() }
        do {
            isWatching = Task.isCancelled ? false : try await check()
        } catch {
            failure = error
            isWatching = false
        }
        return isWatching
    }
}
