import PosixIO
import Synchronization

/// The threads and the descriptors that all walks of this process use to work ahead.
enum FileCalls {
    /// The calls of one kind that a walk overlaps.
    static let width = min(32, descriptorLimit)
    /// The entries ahead of a walk that it looks up, in all directories together.
    static let lookupWindow = 4 * width
    /// Most descriptors stay free for connections and scratch files.
    static let descriptorLimit = max(0, min(256, (OpenFileLimit.current - 32) / 4))
    /// Whether files must be closed before they are hashed. Otherwise the hashing threads read them.
    static let areDescriptorsScarce = descriptorLimit < 32
    /// Without threads, every call is made when its result is needed.
    static let pool = try? WorkerPool(name: "files", threadCount: 64)
}

/// The right to keep one descriptor open before it is needed.
final class DescriptorPermit: Sendable {
    private static let takenCount = Atomic(0)

    /// - Parameter limit: Fails if the process holds this many permits already.
    static func take(below limit: Int) -> DescriptorPermit? {
        guard takenCount.add(1, ordering: .relaxed).newValue > limit else {
            return DescriptorPermit()
        }
        takenCount.subtract(1, ordering: .relaxed)
        return nil
    }

    private init() {}

    deinit { Self.takenCount.subtract(1, ordering: .relaxed) }
}

/// A blocking call that runs on another thread until its result is needed.
final class PendingCall<Value: Sendable>: Sendable {
    private let result = Monitor<Result<Value, any Error>?>(nil)

    init(on pool: WorkerPool, _ body: @escaping @Sendable () throws -> Value) {
        pool.submit { [result] in
            let outcome = Result(catching: body)
            result.withLock { $0 = outcome }
            result.wakeAll()
        }
    }

    /// `nil` until the call has returned.
    var currentResult: Result<Value, any Error>? { result.withLock { $0 } }

    func wait() throws -> Value { try result.wait { $0 }.get() }
}

/// Decides whether one kind of file call is slow enough to be overlapped.
///
/// A call that the kernel serves from its cache takes less time than its handover to a thread.
final class CallLatency: Sendable {
    /// Tests choose `always` or `never`, so that the order of the calls does not depend on the clock.
    enum Overlap { case whenSlow, always, never }

    private static let slowNanoseconds = 150_000
    /// One preemption must not make a local file system look slow for long.
    private static let longestSampleNanoseconds = 1_000_000

    private let overlap: Overlap
    /// Negative before the first call.
    private let averageNanoseconds = Atomic(-1)

    init(_ overlap: Overlap) { self.overlap = overlap }

    /// The threads for further calls, unless the caller should make them itself.
    var pool: WorkerPool? {
        switch overlap {
        case .always: return FileCalls.pool
        case .never: return nil
        case .whenSlow:
            let isSlow = averageNanoseconds.load(ordering: .relaxed) > Self.slowNanoseconds
            return isSlow ? FileCalls.pool : nil
        }
    }

    func measure<Value>(_ call: () throws -> Value) rethrows -> Value {
        let start = ContinuousClock.now
        defer { record(start.duration(to: .now)) }
        return try call()
    }

    /// Concurrent samples may overwrite each other, which an estimate tolerates.
    private func record(_ duration: Duration) {
        let (seconds, attoseconds) = duration.components
        let limit = Self.longestSampleNanoseconds
        let sample = seconds > 0 ? limit : min(limit, Int(attoseconds / 1_000_000_000))
        let average = averageNanoseconds.load(ordering: .relaxed)
        averageNanoseconds.store(
            average < 0 ? sample : (7 * average + sample) / 8, ordering: .relaxed)
    }
}
