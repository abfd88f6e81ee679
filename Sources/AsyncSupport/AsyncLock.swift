import Synchronization

/// A first-in, first-out lock that may be held across suspension points.
package final class AsyncLock: Sendable {
    private typealias Grant = OneShot<Void, CancellationError>

    /// The holder, followed by the waiters. A mutex keeps `unlock` synchronous, for `defer`.
    private let queue = Mutex<[Grant]>([])

    /// Stands for a holder that has not waited, so that an uncontended lock allocates nothing.
    private static let immediate = Grant()

    package init() {}

    package var isLocked: Bool { queue.withLock { !$0.isEmpty } }

    /// - Throws: If the task is cancelled while another task holds the lock.
    package func lock() async throws(CancellationError) {
        guard let grant = enqueue() else { return }
        do {
            try await grant.value(ifCancelled: CancellationError())
        } catch {
            // The lock may have been handed to this waiter after its cancellation.
            grantNext { $0.removeAll { $0 === grant } }
            throw error
        }
    }

    /// For clean-up that must also run in a cancelled task.
    package func lockIgnoringCancellation() async {
        // Only a cancellation handler fails a grant, and this wait installs none.
        try? await enqueue()?.value()
    }

    package func unlock() {
        grantNext { $0.removeFirst() }
    }

    package func withLock<Result>(
        _ body: () async throws -> Result
    ) async throws -> Result {
        try await lock()
        defer { unlock() }
        return try await body()
    }

    /// - Returns: `nil` if the caller has the lock already.
    private func enqueue() -> Grant? {
        queue.withLock { queue in
            let grant = queue.isEmpty ? nil : Grant()
            queue.append(grant ?? Self.immediate)
            return grant
        }
    }

    private func grantNext(after change: (inout [Grant]) -> Void) {
        let holder = queue.withLock { queue in
            change(&queue)
            return queue.first
        }
        holder?.resolve(.success(()))
    }
}
