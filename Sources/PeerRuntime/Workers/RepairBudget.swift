import AsyncSupport
import Synchronization

/// Limits the combined rate at which a peer's background jobs move data.
package final class RepairBudget: Sendable {
    /// `nil` if this peer moves no data in the background.
    package let bytesPerSecond: Int?
    /// Several workers spend concurrently.
    private let pacer = Mutex(BytePacer(start: .now))

    package init(bytesPerSecond: Int?) {
        precondition(bytesPerSecond ?? 1 >= 1, "a budget must be positive")
        self.bytesPerSecond = bytesPerSecond
    }

    /// Sleeps until `byteCount` more bytes fit the rate. Returns immediately without a rate, so
    /// that jobs which an operator starts still run.
    package func spend(_ byteCount: Int) async throws {
        guard let bytesPerSecond else { return }
        let interval = pacer.withLock {
            $0.reserve(byteCount, bytesPerSecond: Double(bytesPerSecond), now: .now)
        }
        try await Task.sleep(until: interval.upperBound, clock: .continuous)
    }
}
