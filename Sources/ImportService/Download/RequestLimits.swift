import Synchronization

/// Limits the concurrent requests of each owner to each server. A refusal halves the limit, and
/// successes raise it slowly.
final class RequestLimits: Sendable {
    struct Key: Hashable {
        let owner: String?
        let origin: String
    }

    /// The right to one request, until it is released or dropped.
    final class Slot: Sendable {
        private let limits: RequestLimits
        private let key: Key
        private let generation: Int
        private let isHeld = Atomic(true)

        fileprivate init(_ limits: RequestLimits, _ key: Key, generation: Int) {
            (self.limits, self.key, self.generation) = (limits, key, generation)
        }

        deinit { release() }

        func release() {
            guard isHeld.exchange(false, ordering: .relaxed) else { return }
            limits.update(key) { $0.activeCount -= 1 }
        }

        func noteSuccess() {
            limits.update(key) { server in
                server.successCount += 1
                guard server.successCount >= 2 * server.limit else { return }
                (server.limit, server.successCount) = (min(server.limit + 1, Server.highest), 0)
            }
        }

        /// - Returns: Whether other requests may have caused it.
        func noteRefusal() -> Bool {
            limits.update(key) { server in
                // The requests of one burst count once.
                guard server.generation == generation else { return true }
                let limit = (min(server.limit, server.activeCount) + 1) / 2
                if limit < server.limit { server.generation += 1 }
                (server.limit, server.successCount) = (limit, 0)
                return server.activeCount > 1
            }
        }
    }

    private struct Server {
        static let highest = 256

        var limit = highest
        var (activeCount, successCount, generation) = (0, 0, 0)
        var waiting: [(id: Int, continuation: CheckedContinuation<Int, any Error>)] = []
        var usedAt = ContinuousClock.now
    }

    /// An idle server is forgotten after this time.
    private static let memory = Duration.seconds(60)

    private let servers = Mutex<[Key: Server]>([:])
    private let lastID = Atomic(0)

    func acquire(_ key: Key) async throws -> Slot {
        let id = lastID.add(1, ordering: .relaxed).newValue
        servers.withLock { all in
            let start = ContinuousClock.now - Self.memory
            let isUsed = { (server: Server) in server.activeCount > 0 || server.usedAt > start }
            if all[key].map(isUsed) == false { all[key] = nil }
            if id.isMultiple(of: 4096) { all = all.filter { isUsed($1) } }
        }
        let generation = try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                update(key) { $0.waiting.append((id, continuation)) }
                if Task.isCancelled { cancel(id, at: key) }
            }
        } onCancel: {
            cancel(id, at: key)
        }
        return Slot(self, key, generation: generation)
    }

    private func cancel(_ id: Int, at key: Key) {
        let waiter = update(key) { server in
            server.waiting.firstIndex { $0.id == id }.map { server.waiting.remove(at: $0) }
        }
        waiter?.continuation.resume(throwing: CancellationError())
    }

    /// Changes a server, and admits the requests that then fit.
    @discardableResult
    private func update<Value: Sendable>(_ key: Key, _ change: (inout Server) -> Value) -> Value {
        let (value, admitted, generation) = servers.withLock { all in
            var server = all.removeValue(forKey: key) ?? Server()
            let value = change(&server)
            let admitted = Array(server.waiting.prefix(max(0, server.limit - server.activeCount)))
            server.waiting.removeFirst(admitted.count)
            (server.activeCount, server.usedAt) = (server.activeCount + admitted.count, .now)
            all[key] = server
            return (value, admitted, server.generation)
        }
        for waiter in admitted { waiter.continuation.resume(returning: generation) }
        return value
    }
}
