import PosixIO

/// The share of a budget that the blocks of one part take, for as long as any of them is retained.
final class PartMemory: Sendable {
    private let byteCount: Int
    private let budget: Quota

    /// Fails if the budget has less.
    init?(byteCount: Int, of budget: Quota) {
        guard budget.acquire(byteCount) else { return nil }
        self.byteCount = byteCount
        self.budget = budget
    }

    deinit { budget.release(byteCount) }
}
