import NIOCore
import Synchronization

/// The fetched blocks that a `BlockStream` is delivering, with their share of the read budget.
///
/// A batch in revocable memory is evicted when its client stalls while other readers wait. The
/// stream reads the blocks again when the client resumes.
final class HeldBatch {
    private struct State {
        /// In reverse order.
        var remaining: [PlannedBlock]
        var current: ByteBuffer?
        /// `nil` after the eviction.
        var memory: ReadBudget.Reservation?
        var wasUsed = false

        mutating func evict() {
            for index in remaining.indices { remaining[index].bytes = nil }
            current = nil
            memory = nil
        }
    }

    private final class Shared: Sendable {
        /// A lock, because the stream is suspended in a write when its batch is evicted.
        let state: Mutex<State>

        init(_ state: State) { self.state = Mutex(state) }

        /// - Returns: Whether the batch was evicted, because it was unused since the last call.
        func evictIfIdle(isNeeded: Bool) -> Bool {
            state.withLock { state in
                defer { state.wasUsed = false }
                guard isNeeded, !state.wasUsed else { return false }
                state.evict()
                return true
            }
        }
    }

    /// A client that takes nothing for a whole interval is stalled.
    static let checkInterval = Duration.milliseconds(500)

    private let shared: Shared
    private let eviction: Task<Void, any Error>?

    /// The first block becomes the current one.
    init(_ blocks: [PlannedBlock], memory: ReadBudget.Reservation) {
        let rest = Array(blocks.dropFirst().reversed())
        let shared = Shared(State(remaining: rest, current: blocks.first?.bytes, memory: memory))
        self.shared = shared
        guard memory.isRevocable else {
            eviction = nil
            return
        }
        // Unstructured, because it outlives this call. `deinit` cancels it.
        eviction = Task { [budget = memory.budget] in
            repeat {
                try await Task.sleep(for: HeldBatch.checkInterval)
            } while !shared.evictIfIdle(isNeeded: budget.hasWaiters)
        }
    }

    deinit {
        eviction?.cancel()
        shared.state.withLock { $0.evict() }
    }

    var isRevocable: Bool { eviction != nil }

    /// `nil` after the eviction.
    var memory: ReadBudget.Reservation? { shared.state.withLock { $0.memory } }

    /// The bytes of the block that is being sent; `nil` after the eviction.
    var current: ByteBuffer? {
        shared.state.withLock { state in
            state.wasUsed = true
            return state.current
        }
    }

    var isAtLastBlock: Bool { shared.state.withLock { $0.remaining.isEmpty } }

    /// The blocks after the current one.
    var remaining: [PlannedBlock] { shared.state.withLock { $0.remaining.reversed() } }

    /// - Returns: `nil` at the end, and after the eviction.
    func next() -> PlannedBlock? {
        shared.state.withLock { state in
            guard state.memory != nil, let block = state.remaining.popLast() else { return nil }
            state.current = block.bytes
            state.wasUsed = true
            return block
        }
    }
}
