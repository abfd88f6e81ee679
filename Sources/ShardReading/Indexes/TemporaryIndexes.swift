import AsyncSupport
import ShardPlanner

/// Shares derived indexes between reads, and frees their scratch files once they are unused.
actor TemporaryIndexes {
    private typealias Waiter = OneShot<DerivedIndex, any Error>

    private enum Slot {
        case building([Waiter])
        case ready(DerivedIndex, isUsed: Bool)
    }

    private static let idleLifetime = Duration.seconds(30)
    /// An index with gaps is derived again soon, since its missing shards may have returned.
    private static let incompleteLifetime = Duration.seconds(2)
    /// Each index keeps a file open.
    private static let slotLimit = 64

    private var slots: [UploadID: Slot] = [:]
    /// Admits four builders, each of which sorts in 8 MiB.
    private let memory = ReadBudget(limit: 32 << 20)
    private let derive: @Sendable (IndexDerivation) async throws -> DerivedIndex

    init(derive: @escaping @Sendable (IndexDerivation) async throws -> DerivedIndex) {
        self.derive = derive
    }

    func index(_ derivation: IndexDerivation) async throws -> DerivedIndex {
        let layout = derivation.layout
        let waiter = Waiter()
        switch slots[layout] {
        case .ready(let index, _)?:
            slots[layout] = .ready(index, isUsed: true)
            return index
        case .building(let waiters)?:
            slots[layout] = .building(waiters.filter { !$0.isDone } + [waiter])
        case nil:
            slots[layout] = .building([waiter])
            // Unstructured: a scan may outlast the request that started it, and serves its retry.
            Task { await maintain(derivation) }
        }
        return try await waiter.value(ifCancelled: CancellationError())
    }

    private func maintain(_ derivation: IndexDerivation) async {
        let layout = derivation.layout
        defer { slots[layout] = nil }
        let result = await build(derivation)
        if case .building(let waiters)? = slots[layout] {
            for waiter in waiters { waiter.resolve(result) }
        }
        guard case .success(let index) = result, slots.count <= Self.slotLimit else { return }
        while true {
            slots[layout] = .ready(index, isUsed: false)
            // Nothing cancels this task.
            try? await Task.sleep(
                for: index.gap == nil ? Self.idleLifetime : Self.incompleteLifetime)
            guard index.gap == nil, case .ready(_, true)? = slots[layout] else { return }
        }
    }

    private func build(_ derivation: IndexDerivation) async -> Result<DerivedIndex, any Error> {
        do {
            let reservation = try await memory.reserve(8 << 20)
            defer { withExtendedLifetime(reservation) {} }
            return .success(try await derive(derivation))
        } catch {
            return .failure(error)
        }
    }
}
