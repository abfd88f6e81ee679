import Synchronization

/// Gives the addresses of a service their turns, and skips those that are not ready.
final class AddressRotation: Sendable {
    /// How long the result of a probe or a failure counts.
    private static let lifetime = Duration.seconds(30)

    private struct Readiness {
        /// Unstructured, because concurrent requests share it.
        let probe: Task<Bool, Never>
        let since = ContinuousClock.now
    }

    private let endpoints: [ServiceEndpoint]
    private let turn = Atomic(0)
    private let readiness = Mutex<[String: Readiness]>([:])

    init(_ endpoints: [ServiceEndpoint]) { self.endpoints = endpoints }

    deinit { readiness.withLock { for one in $0.values { one.probe.cancel() } } }

    /// `nil` if there is no choice, or if no address is ready.
    func next() async -> ServiceEndpoint? {
        guard endpoints.count > 1 else { return nil }
        for _ in endpoints.indices {
            let endpoint = endpoints[turn.add(1, ordering: .relaxed).oldValue % endpoints.count]
            if await probe(of: endpoint).value { return endpoint }
        }
        return nil
    }

    func noteFailure(of endpoint: ServiceEndpoint) {
        readiness.withLock { $0[endpoint.address] = Readiness(probe: Task { false }) }
    }

    private func probe(of endpoint: ServiceEndpoint) -> Task<Bool, Never> {
        readiness.withLock { all in
            if let known = all[endpoint.address], known.since.duration(to: .now) < Self.lifetime {
                return known.probe
            }
            let probe = Task { await endpoint.probe() == .ready }
            all[endpoint.address] = Readiness(probe: probe)
            return probe
        }
    }
}
