import AsyncSupport
import CoreMetrics
import Synchronization

/// Counts what one task receives, limits its rate, and tells whether it mostly waits.
final class TransferMeter: Sendable {
    private struct State {
        var bytesPerSecond: Double?
        var pacer = BytePacer(start: .now, allowance: .milliseconds(50))
        var objectCount = 0
        var byteCount = 0
        var waitCount = 0
        var throttle: (reason: String, until: ContinuousClock.Instant)?
        var sample = (at: ContinuousClock.now, byteCount: 0, isSlow: false)
    }

    private static let slowBytesPerSecond = 1 << 20

    /// A lock, because a task has concurrent requests.
    private let state = Mutex(State())
    private let objects = CoreMetrics.Counter(label: "ingestd_import_objects_total")
    private let bytes = CoreMetrics.Counter(label: "ingestd_import_bytes_total")

    var objectCount: Int { state.withLock { $0.objectCount } }
    var byteCount: Int { state.withLock { $0.byteCount } }

    func limit(bytesPerSecond: Double?) { state.withLock { $0.bytesPerSecond = bytesPerSecond } }

    /// Whether it waits for its source or its rate, and has received little since an earlier call.
    var isWaiting: Bool {
        state.withLock { state in
            let seconds = state.sample.at.duration(to: .now) / .seconds(1)
            if seconds >= 1 {
                let rate = Double(state.byteCount - state.sample.byteCount) / seconds
                state.sample = (.now, state.byteCount, rate < Double(Self.slowBytesPerSecond))
            }
            return state.sample.isSlow && state.waitCount > 0
        }
    }

    /// Why the source makes the task wait, if it does.
    var throttle: String? {
        state.withLock { $0.throttle.flatMap { $0.until > .now ? $0.reason : nil } }
    }

    func noteThrottle(_ reason: String, for delay: Duration) {
        // The margin bridges the request between two pauses.
        let until = ContinuousClock.now + delay + .seconds(2)
        state.withLock { $0.throttle = (reason, max(until, $0.throttle?.until ?? until)) }
    }

    func waiting<Value>(_ body: () async throws -> Value) async rethrows -> Value {
        state.withLock { $0.waitCount += 1 }
        defer { state.withLock { $0.waitCount -= 1 } }
        return try await body()
    }

    func sleep(for delay: Duration) async throws {
        try await waiting { try await Task.sleep(for: delay) }
    }

    func countObject() {
        state.withLock { $0.objectCount += 1 }
        objects.increment()
    }

    func spend(_ byteCount: Int) async throws {
        bytes.increment(by: byteCount)
        let deadline = state.withLock { state in
            state.byteCount += byteCount
            return state.bytesPerSecond.map {
                state.pacer.reserve(byteCount, bytesPerSecond: $0, now: .now).upperBound
            }
        }
        if let deadline { try await sleep(for: ContinuousClock.now.duration(to: deadline)) }
    }
}
