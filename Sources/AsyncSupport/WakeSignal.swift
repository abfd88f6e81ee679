import Synchronization

/// Lets one task sleep until there is work, instead of polling. Signals are not counted.
package final class WakeSignal: Sendable {
    private let next = Mutex(OneShot<Void, CancellationError>())

    package init() {}

    /// Ends the current wait, or the next one if no task is waiting.
    package func signal() { next.withLock { $0 }.resolve(.success(())) }

    /// Returns after a signal or the limit. The caller then checks its condition.
    package func wait(atMost limit: Duration) async throws {
        let current = next.withLock { $0 }
        defer { next.withLock { $0 = OneShot() } }
        _ = try await withTimeout(limit) {
            try await current.value(ifCancelled: CancellationError())
        }
    }
}
