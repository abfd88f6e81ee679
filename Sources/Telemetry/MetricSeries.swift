import CoreMetrics
import Synchronization

/// The value of a counter or gauge for one set of labels.
final class ScalarSeries: CounterHandler, FloatingPointCounterHandler, RecorderHandler {
    /// Locked because any thread may record.
    private let storage = Mutex(0.0)

    var value: Double { storage.withLock { $0 } }

    func increment(by amount: Int64) { increment(by: Double(amount)) }
    func increment(by amount: Double) { storage.withLock { $0 += amount } }
    func reset() { storage.withLock { $0 = 0 } }
    func record(_ value: Int64) { record(Double(value)) }
    func record(_ value: Double) { storage.withLock { $0 = value } }
}

/// The distribution of durations, in seconds, for one set of labels.
final class HistogramSeries: TimerHandler, RecorderHandler {
    struct Samples {
        /// Not cumulative.
        var counts = [Int](repeating: 0, count: HistogramSeries.bounds.count)
        var sum = 0.0
    }

    /// Inclusive upper bounds, from an fsync on NVMe to the transfer of a large shard.
    static let bounds: [Double] = [
        0.00025, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 120,
        600, .infinity,
    ]

    /// Locked so that a scrape sees counts and sum of the same samples.
    private let storage = Mutex(Samples())

    var samples: Samples { storage.withLock { $0 } }

    func recordNanoseconds(_ duration: Int64) { record(Double(duration) / 1e9) }
    func record(_ value: Int64) { record(Double(value)) }

    func record(_ value: Double) {
        // Only NaN has no bucket.
        guard let bucket = Self.bounds.firstIndex(where: { value <= $0 }) else { return }
        storage.withLock {
            $0.counts[bucket] += 1
            $0.sum += value
        }
    }
}
