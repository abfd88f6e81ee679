import Synchronization

/// Limits the combined rate at which a peer's background jobs move data.
package final class RepairBudget: Sendable {
    /// `nil` if this peer moves no data in the background.
    package let bytesPerSecond: Int?
    /// When all bytes spent so far fit the rate. Several workers spend concurrently.
    private let settledAt = Mutex(ContinuousClock.now)

    package init(bytesPerSecond: Int?) {
        precondition(bytesPerSecond ?? 1 >= 1, "a budget must be positive")
        self.bytesPerSecond = bytesPerSecond
    }

    /// Sleeps until `byteCount` more bytes fit the rate. Returns immediately without a rate, so
    /// that jobs which an operator starts still run.
    package func spend(_ byteCount: Int) async throws {
        guard let bytesPerSecond else { return }
        let cost = Duration.seconds(Double(byteCount) / Double(bytesPerSecond))
        let deadline = settledAt.withLock { instant in
            instant = max(instant, ContinuousClock.now) + cost
            return instant
        }
        try await Task.sleep(until: deadline, clock: .continuous)
    }
}
