import ClusterCore
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

/// Opens the view of the state that a query selects.
struct StateViews: Sendable {
    let driver: any ReplicatedState
    let history: any StateHistory
    let monitor: HealthMonitor

    func open(_ query: ViewQuery? = nil, for call: APICall? = nil) async throws -> StateView {
        var view: StateView
        if let index = query?.at {
            let past = try await history.state(at: index)
            view = StateView(driver: driver, past: past, offline: past.downPeers)
        } else {
            view = StateView(driver: driver, past: nil, offline: try await monitor.offlinePeers())
        }
        (view.token, view.claim) = (call?.token, call?.claim)
        guard let names = query?.without, !names.isEmpty else { return view }
        for name in names { view.failed.formUnion(try await holders(named: name, in: view)) }
        return view
    }

    /// A past state also accepts the names of the present.
    private func holders(named text: String, in view: StateView) async throws -> Set<PeerID> {
        var found = try await view.read { $0.failureCandidates(named: text) }
        if found.isEmpty { found = try await driver.read { $0.failureCandidates(named: text) } }
        guard let holders = found.first else {
            throw Problem(
                .peerNotFound,
                "no server, host or disk has the name or ID '\(text.prefix(80))'; GET /peers and "
                    + "GET /disks list them")
        }
        guard found.count == 1 else {
            throw Problem(
                .conflict, "\(found.count) servers or disks are named '\(text)'; use an ID")
        }
        return holders
    }
}

/// The current or a past state, with the peers and disks that cannot be read in it.
struct StateView: Sendable {
    /// Roots that are described while the log waits.
    private static let itemsPerRead = 100

    let driver: any ReplicatedState
    let past: PinsetState?
    let offline: Set<PeerID>
    /// Peers and disks whose failure the request previews.
    var failed: Set<PeerID> = []
    /// Roots are described as this token sees them, or as this version if it is one of theirs.
    var token: TokenRecord?
    var claim: ClaimID?

    var unreadable: Set<PeerID> { offline.union(failed) }

    /// The current state can change between two reads.
    func read<Result: Sendable>(_ body: @Sendable (PinsetState) throws -> Result) async throws
        -> Result
    {
        try Task.checkCancellation()
        if let past { return try body(past) }
        return try await driver.read(.plain, body)
    }

    /// Describes items in short reads, and skips those for which `body` returns `nil`.
    func describe<Item: Sendable, Document: Sendable>(
        _ items: [Item], _ body: @Sendable (Item, PinsetState) -> Document?
    ) async throws -> [Document] {
        var documents: [Document] = []
        for start in stride(from: 0, to: items.count, by: Self.itemsPerRead) {
            let slice = items[start...].prefix(Self.itemsPerRead)
            documents += try await read { state in slice.compactMap { body($0, state) } }
        }
        return documents
    }

    /// Like `describe`, for documents that need the condition of roots. They share one assessor.
    func assess<Item: Sendable, Document: Sendable>(
        _ items: [Item], with assessor: SharedAssessor? = nil,
        _ body: @Sendable (Item, inout RootAssessor, PinsetState) -> Document?
    ) async throws -> [Document] {
        let shared = assessor ?? SharedAssessor(offline: unreadable)
        return try await describe(items) { item, state in shared.use { body(item, &$0, state) } }
    }

    func peerDocuments(_ liveness: LivenessMonitor) async throws -> [PeerDocument] {
        let signs = past == nil ? liveness.lifeSigns : [:]
        return try await read { state in
            state.members.map { PeerDocument($0, signs[$0.peer], members: [], in: state) }
        }
    }
}
