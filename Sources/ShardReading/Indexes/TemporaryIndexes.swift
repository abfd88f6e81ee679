import AsyncSupport
import Multiformats
import ShardPlanner

/// Shares derived indexes between reads, and frees their scratch files once they are unused.
actor TemporaryIndexes {
    private typealias Waiter = OneShot<DerivedIndex, any Error>

    typealias Derive = @Sendable () async throws -> DerivedIndex

    struct Key: Hashable {
        let root: CID
        let layers: [UploadID]
    }

    private enum Slot {
        case building([Waiter])
        case ready(DerivedIndex, isUsed: Bool)
    }

    private static let idleLifetime = Duration.seconds(30)
    /// An index with gaps is derived again soon, since its missing shards may have returned.
    private static let incompleteLifetime = Duration.seconds(2)
    /// Each index keeps a file open.
    private static let slotLimit = 64

    private var slots: [Key: Slot] = [:]
    /// Admits four builders, each of which sorts in 8 MiB.
    private let memory = ReadBudget(limit: 32 << 20)

    func index(of key: Key, derive: @escaping Derive) async throws -> DerivedIndex {
        let waiter = Waiter()
        switch slots[key] {
        case .ready(let index, _)?:
            slots[key] = .ready(index, isUsed: true)
            return index
        case .building(let waiters)?:
            slots[key] = .building(waiters.filter { !$0.isDone } + [waiter])
        case nil:
            slots[key] = .building([waiter])
            // Unstructured: a scan may outlast the request that started it, and serves its retry.
            Task { await maintain(key, derive) }
        }
        return try await waiter.value(ifCancelled: CancellationError())
    }

    private func maintain(_ key: Key, _ derive: Derive) async {
        defer { slots[key] = nil }
        let result = await build(derive)
        if case .building(let waiters)? = slots[key] {
            for waiter in waiters { waiter.resolve(result) }
        }
        guard case .success(let index) = result, slots.count <= Self.slotLimit else { return }
        while true {
            slots[key] = .ready(index, isUsed: false)
            // Nothing cancels this task.
            try? await Task.sleep(
                for: index.gap == nil ? Self.idleLifetime : Self.incompleteLifetime)
            guard index.gap == nil, case .ready(_, true)? = slots[key] else { return }
        }
    }

    private func build(_ derive: Derive) async -> Result<DerivedIndex, any Error> {
        do {
            let reservation = try await memory.reserve(8 << 20)
            defer { withExtendedLifetime(reservation) {} }
            return .success(try await derive())
        } catch {
            return .failure(error)
        }
    }
}
