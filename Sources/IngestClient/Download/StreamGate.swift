import AsyncSupport
import Synchronization

/// Admits the units of a download in order, to as many streams as `StreamDemand` allows.
final class StreamGate: Sendable {
    private struct Waiter {
        let shareCount: Int
        let grant = OneShot<Void, CancellationError>()
    }

    private struct State {
        var demand: StreamDemand
        var arrivedByteCount = 0
        var heldShareCount = 0
        var waiting: [Waiter] = []

        mutating func grantNext() -> Waiter? {
            guard let next = waiting.first,
                heldShareCount + next.shareCount <= demand.streamCount * StreamGate.sharesPerStream
            else { return nil }
            heldShareCount += next.shareCount
            return waiting.removeFirst()
        }

        /// A cancelled waiter may or may not have received its shares.
        mutating func remove(_ waiter: Waiter) {
            if let index = waiting.firstIndex(where: { $0.grant === waiter.grant }) {
                waiting.remove(at: index)
            } else {
                heldShareCount -= waiter.shareCount
            }
        }
    }

    /// So many small units count as one stream.
    static let sharesPerStream = 4
    /// A sample of an upload spans 64 MiB of each stream, because whole units are acknowledged. A
    /// download sees every block arrive, so 1 MiB suffices. The demand compares only ratios of rates.
    private static let byteWeight = 64

    /// A lock, because shares are returned in `defer`.
    private let state: Mutex<State>
    private let onGrowth: @Sendable (Int) -> Void

    /// - Parameters:
    ///   - counts: The first number of streams, and the most.
    ///   - onGrowth: Receives each new number of streams.
    init(counts: ClosedRange<Int>, onGrowth: @escaping @Sendable (Int) -> Void = { _ in }) {
        let demand = StreamDemand(limit: counts.upperBound, addressCount: counts.lowerBound)
        state = Mutex(State(demand: demand))
        self.onGrowth = onGrowth
    }

    var streamCount: Int { state.withLock(\.demand.streamCount) }

    var waitingCount: Int { state.withLock(\.waiting.count) }

    /// Holds a stream, or one share of it for a small unit, while `body` runs.
    func withStream<Value>(isSmall: Bool, _ body: () async throws -> Value) async throws -> Value {
        let waiter = Waiter(shareCount: isSmall ? 1 : Self.sharesPerStream)
        update { $0.waiting.append(waiter) }
        defer { update { $0.remove(waiter) } }
        try await waiter.grant.value(ifCancelled: CancellationError())
        return try await body()
    }

    /// The rate counts only while a unit waits for a stream.
    func noteArrival(byteCount: Int, at now: ContinuousClock.Instant = .now) {
        var grownCount: Int?
        update { state in
            state.arrivedByteCount += byteCount
            guard !state.waiting.isEmpty else { return }
            let before = state.demand.streamCount
            state.demand.noteAcknowledgement(
                totalByteCount: state.arrivedByteCount * Self.byteWeight, at: now)
            if state.demand.streamCount > before { grownCount = state.demand.streamCount }
        }
        if let grownCount { onGrowth(grownCount) }
    }

    private func update(_ change: (inout State) -> Void) {
        let granted = state.withLock { state -> [Waiter] in
            change(&state)
            var granted: [Waiter] = []
            while let next = state.grantNext() { granted.append(next) }
            return granted
        }
        for waiter in granted { waiter.grant.resolve(.success(())) }
    }
}
