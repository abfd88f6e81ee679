import CSHA256
import Multiformats
import PosixIO

/// Computes SHA-256 for all transfers of the process, so that their blocks share the SIMD lanes.
/// Callers use it through a `HashTicket`.
package final class HashService: Sendable {
    private struct State {
        var queue = HashQueue(features: BatchSHA256.defaultFeatures)
        var hasThreads = false
    }

    /// Hashing this much costs less than the hand-off to another thread and back.
    package static let inlineByteCount = 64 << 10

    static let shared = HashService()

    private let state = Monitor(State())

    /// The bytes hashed so far, and what the same steps would have hashed with full lanes. Both
    /// include direct calls of `BatchSHA256`.
    package static var totals: (hashedByteCount: Int, laneByteCount: Int) {
        let totals = ingestd_sha256_load_totals()
        return (totals.hashed_byte_count, totals.lane_byte_count)
    }

    /// Changes the queue, and wakes a thread if that brings the next pass forward.
    @discardableResult
    func update<Value>(_ change: (inout HashQueue, _ now: HashQueue.Instant) -> Value) -> Value {
        let (value, isEarlier) = state.withLock { state -> (Value, Bool) in
            let now = ContinuousClock.now
            let before = state.queue.nextPassTime(at: now)
            let value = change(&state.queue, now)
            guard let after = state.queue.nextPassTime(at: now) else { return (value, false) }
            if !exchange(&state.hasThreads, with: true) { startThreads() }
            return (value, after <= now || before.map { after < $0 } ?? true)
        }
        if isEarlier { state.wakeOne() }
        return value
    }

    private func startThreads() {
        for number in 0..<MemoryBudget.current.processorCount {
            do {
                _ = try PosixThread(name: "sha-\(number)") { while true { self.runPass() } }
            } catch {
                // Fewer threads are only slower.
                guard number == 0 else { return }
                fatalError("cannot start a thread for hashing: \(error)")
            }
        }
    }

    private func runPass() {
        let (pass, hasMoreWork) = state.wait { state -> (HashPass, Bool)? in
            let now = ContinuousClock.now
            guard let pass = state.queue.takePass(at: now) else { return nil }
            return (pass, state.queue.nextPassTime(at: now).map { $0 <= now } ?? false)
        } timeout: { state in
            state.queue.nextPassTime(at: .now).map { $0 - .now }
        }
        if hasMoreWork { state.wakeOne() }
        pass.run(features: BatchSHA256.defaultFeatures)
        for request in state.withLock({ $0.queue.finish(pass) }) { request.deliver() }
    }
}
