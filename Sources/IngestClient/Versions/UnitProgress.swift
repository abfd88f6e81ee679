import FileImport
import Synchronization

/// Counts the leaves of one unit on a meter, once, however often they are sent.
final class UnitProgress: Sendable {
    private let limit: Int
    private let meter: ProgressMeter?
    private let taken = Atomic(0)
    private let counted = Atomic(0)

    init(limit: Int, meter: ProgressMeter?) {
        self.limit = limit
        self.meter = meter
    }

    /// What the HTTP client has taken. On a slow link, most of that has not left yet.
    var takenByteCount: Int { taken.load(ordering: .relaxed) }
    var uncountedByteCount: Int { max(0, takenByteCount - counted.load(ordering: .relaxed)) }

    func noteTaken(upTo position: Int) { taken.max(min(position, limit), ordering: .relaxed) }

    func noteAcknowledged() { count(upTo: limit) }

    fileprivate func count(further byteCount: Int) {
        count(upTo: min(counted.load(ordering: .relaxed) + byteCount, takenByteCount))
    }

    private func count(upTo position: Int) {
        let (old, new) = counted.max(position, ordering: .relaxed)
        meter?.add(new - old)
    }
}

/// Advances the meter of the units in flight by what has reached the sockets.
final class UnitsInFlight: Sendable {
    private static let interval = Duration.milliseconds(100)

    /// The tasks of the streams add and remove them.
    private let units = Mutex<[UnitProgress]>([])

    func add(_ unit: UnitProgress) { units.withLock { $0.append(unit) } }

    func remove(_ unit: UnitProgress) { units.withLock { $0.removeAll { $0 === unit } } }

    /// Samples until the caller cancels the task, which is unstructured because units come and go.
    func startSampling(_ client: ServiceClient) -> Task<Void, any Error> {
        Task {
            while true {
                try await Task.sleep(for: Self.interval)
                await sample { await client.backlogByteCount }
            }
        }
    }

    /// Samples one unit while `send` runs.
    static func sampling<Value>(
        _ unit: StreamUnit, _ client: ServiceClient, _ send: (UnitProgress) async throws -> Value
    ) async rethrows -> Value {
        let inFlight = UnitsInFlight()
        let progress = unit.makeProgress()
        inFlight.add(progress)
        let sampler = inFlight.startSampling(client)
        defer { sampler.cancel() }
        return try await send(progress)
    }

    /// The backlog is that of all connections, so each unit gets a proportional share of the progress.
    func sample(backlogByteCount: () async -> Int) async {
        // Bytes that are taken after this can only make the estimate lower.
        let pending = units.withLock { $0.map { (unit: $0, byteCount: $0.uncountedByteCount) } }
        let total = pending.reduce(0) { $0 + $1.byteCount }
        guard total > 0 else { return }
        let sent = max(0, total - (await backlogByteCount()))
        for (unit, byteCount) in pending { unit.count(further: sent * byteCount / total) }
    }
}
