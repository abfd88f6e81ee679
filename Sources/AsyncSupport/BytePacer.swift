/// Schedules transfers one after another, so that together they keep to a rate.
///
/// It only computes times. The caller reads the clock, holds the lock and sleeps.
package struct BytePacer: Sendable {
    private let allowance: Duration
    /// When all bytes reserved so far fit the rate.
    private var settledAt: ContinuousClock.Instant

    /// - Parameter allowance: How much idle time later transfers may use, which makes up for sleeps
    ///   that end late.
    package init(start: ContinuousClock.Instant, allowance: Duration = .zero) {
        self.allowance = allowance
        settledAt = start
    }

    /// Reserves the next interval in which `byteCount` bytes fit a positive rate.
    package mutating func reserve(
        _ byteCount: Int, bytesPerSecond: Double, now: ContinuousClock.Instant
    ) -> ClosedRange<ContinuousClock.Instant> {
        let start = max(settledAt, now - allowance)
        settledAt = start + .seconds(Double(byteCount) / bytesPerSecond)
        return start...settledAt
    }
}
