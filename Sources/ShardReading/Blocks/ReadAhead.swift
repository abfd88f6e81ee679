import Hashing
import Synchronization

/// The batches that a `BlockStream` has started and not yet reached, and its share of the budget.
///
/// When the client stalls, the stream stops counting as a download. If another reader is then
/// refused memory, the batches are evicted, and the stream fetches them again when it resumes.
final class ReadAhead: Sendable {
    struct Batch: Sendable {
        /// As they were planned.
        let blocks: [PlannedBlock]
        let task: Task<[PlannedBlock], any Error>
        let ticket: HashTicket?
        let memory: ReadBudget.Reservation
    }

    private struct State {
        var batches: [Batch] = []
        var evicted: [PlannedBlock] = []
        var share: ReadBudget.Share?
        /// The budget's count when the stream turned to its client; `nil` while it waits for data.
        var refusalCount: Int?
        var hasAdvanced = false
        var watchdog: Task<Void, any Error>?
    }

    private let budget: ReadBudget
    /// A lock, because the stream is suspended in a write when its batches are evicted.
    private let state = Mutex(State())

    init(budget: ReadBudget) { self.budget = budget }

    deinit {
        state.withLock { state in
            state.watchdog?.cancel()
            for batch in state.batches { batch.task.cancel() }
        }
    }

    var hasShare: Bool { state.withLock { $0.share != nil } }
    var count: Int { state.withLock { $0.batches.count } }
    var nextTicket: HashTicket? { state.withLock { $0.batches.first?.ticket } }
    var byteCount: Int { state.withLock { $0.batches.reduce(0) { $0 + $1.memory.byteCount } } }

    /// Makes the stream count as a download until it stalls or ends.
    func claimShare() {
        state.withLock { $0.share = $0.share ?? budget.addDownload() }
    }

    func append(_ batch: Batch) { state.withLock { $0.batches.append(batch) } }

    func popFirst() -> Batch? {
        state.withLock { $0.batches.isEmpty ? nil : $0.batches.removeFirst() }
    }

    /// Prevents eviction until `beginSending`.
    ///
    /// - Returns: The blocks of the batches that were evicted, in order.
    func endSending() -> [PlannedBlock] {
        state.withLock { state in
            state.refusalCount = nil
            return exchange(&state.evicted, with: [])
        }
    }

    func beginSending() {
        state.withLock { state in
            state.refusalCount = budget.refusalCount
            state.hasAdvanced = true
            guard state.watchdog == nil, state.share != nil || !state.batches.isEmpty else {
                return
            }
            // Unstructured, because it outlives this call. `deinit` cancels it.
            state.watchdog = Task { [weak self] in
                repeat {
                    try await Task.sleep(for: HeldBatch.checkInterval)
                } while self?.checkForStall() == true
            }
        }
    }

    /// The stream is stalled if it has been sending the same batch since the previous call.
    ///
    /// - Returns: Whether it still has anything to release.
    func checkForStall() -> Bool {
        state.withLock { state in
            defer { state.hasAdvanced = false }
            guard let refusalCount = state.refusalCount, !state.hasAdvanced else { return true }
            state.share = nil
            if budget.refusalCount > refusalCount {
                for batch in exchange(&state.batches, with: []) {
                    batch.task.cancel()
                    state.evicted += batch.blocks
                }
            }
            if state.batches.isEmpty { state.watchdog = nil }
            return !state.batches.isEmpty
        }
    }
}
