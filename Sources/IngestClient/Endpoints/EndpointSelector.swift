import FileImport
import PosixIO
import Synchronization

/// Chooses among the addresses of one cluster.
///
/// Before the first request and after any failure, it takes the first address that is ready, beginning
/// with the current one. A single address is never probed.
final class EndpointSelector: Sendable {
    private struct State {
        var current: Int
        var needsProbe = true
        var isFixed = false
        /// Whether any address responded to the latest probe.
        var isReachable = true
        /// Unstructured, because concurrent requests share it.
        var probe: Task<Void, Never>?
    }

    let endpoints: [ServiceEndpoint]
    /// The file that tells the next process where to begin.
    private let memoryPath: String?
    private let state: Mutex<State>

    init(_ endpoints: [ServiceEndpoint]) {
        precondition(!endpoints.isEmpty, "a client needs an address")
        self.endpoints = endpoints
        let addresses = endpoints.map(\.address)
        // The memory only saves a probe, so a client works without it.
        memoryPath = addresses.count > 1 ? try? StateFile.path("addresses", for: addresses) : nil
        let saved = memoryPath.flatMap { try? FileSystem.loadFile($0, byteLimit: 1 << 16) }
        let remembered = addresses.firstIndex { Array($0.utf8) == saved }
        state = Mutex(State(current: remembered ?? 0, isFixed: addresses.count == 1))
    }

    /// Shares the connections of another selector, and begins at the given address.
    init(sharing other: EndpointSelector, startingAt number: Int) {
        endpoints = other.endpoints
        memoryPath = nil
        state = Mutex(State(current: number % endpoints.count, isFixed: endpoints.count == 1))
    }

    var current: ServiceEndpoint { endpoints[state.withLock(\.current)] }

    var isAnyReachable: Bool { state.withLock(\.isReachable) }

    /// The endpoint for the next request.
    func select() async -> ServiceEndpoint {
        let probe = state.withLock { state -> Task<Void, Never>? in
            if state.needsProbe, !state.isFixed, state.probe == nil {
                state.needsProbe = false
                state.probe = Task { [start = state.current] in await self.probe(from: start) }
            }
            return state.probe
        }
        await probe?.value
        return current
    }

    func noteFailure() { state.withLock { $0.needsProbe = true } }

    /// Sends all further requests to the same peer.
    func fix() async {
        _ = await select()
        state.withLock { $0.isFixed = true }
    }

    private func probe(from start: Int) async {
        var (ready, responding) = (Int?.none, Int?.none)
        for number in endpoints.indices.map({ ($0 + start) % endpoints.count }) where ready == nil {
            switch await endpoints[number].probe() {
            case .ready: ready = number
            case .notReady: responding = responding ?? number
            case .unreachable: break
            }
        }
        if let ready, ready != start { remember(endpoints[ready].address) }
        state.withLock {
            ($0.current, $0.probe) = (ready ?? responding ?? start, nil)
            $0.isReachable = (ready ?? responding) != nil
        }
    }

    private func remember(_ address: String) {
        guard let memoryPath, let home = ClientDirectory.state else { return }
        // Without the file, the next process probes the first address again.
        try? FileSystem.makeDirectory(home + "/addresses", permissions: 0o700)
        try? FileSystem.saveFile(memoryPath, Array(address.utf8), permissions: 0o600)
    }
}
