import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner

/// The status of pins on each peer, in ipfs-cluster's terms.
struct PinStatusRoutes: Sendable {
    let driver: any ReplicatedState
    let monitor: HealthMonitor
    let startRepair: @Sendable () -> Void

    var routes: [Route] {
        [
            Route(.get, "/pins", scopes: [.read], traits: .filtersByToken) { try await pins($0) },
            Route(.get, "/pins/{root}", scopes: [.read], traits: .filtersByToken) {
                try .json(await pinInfo($0.cid(), for: $0))
            },
            Route(.post, "/pins/recover", scopes: [.read], traits: .filtersByToken, label: "/pins")
            { call in
                // A read token may call this route, but must not cause work.
                if call.token?.scopes.isDisjoint(with: [.ingest, .admin]) != true { startRepair() }
                return try await pins(call)
            },
            Route(.post, "/pins/{root}/recover", scopes: [.ingest], traits: .filtersByToken) {
                call in
                let info = try await pinInfo(call.cid(), for: call)
                startRepair()
                return try .json(info.redacted(for: call.token))
            },
        ]
    }

    private func pins(_ call: APICall) async throws -> Response {
        let query = try call.query()
        var reader = ListQuery(types: [.meta], limit: ListQuery.pageLimit)
        try reader.read(query)
        reader.token = call.token
        if let cids = reader.cids {
            var infos: [GlobalPinInfo] = []
            for cid in cids { infos.append(try await pinInfo(cid, for: call, isWanted: false)) }
            return try .lines(infos)
        }
        let (types, errors) = (reader.types, Self.errorStates(in: query))
        if !errors.isEmpty { reader.types.insert(.meta) }
        let assessor = SharedAssessor(offline: try await monitor.offlinePeers())
        let listing = PinListing<GlobalPinInfo>(driver: driver, query: reader) { pin, state in
            let info = assessor.use { GlobalPinInfo(pin, in: state, with: &$0) }
            let hasError = info.peerMap.values.contains { errors.contains($0.status) }
            return types.contains(pin.type) || hasError ? info : nil
        }
        return try await listing.response(on: call.context)
    }

    /// The error states that `filter` selects; `error` stands for all of them.
    private static func errorStates(in query: [QueryItem]) -> [PinState] {
        let words = (query.last { $0.name == "filter" }?.value ?? "").split(separator: ",")
        return [PinState.clusterError, .pinError].filter { state in
            words.contains { $0 == "error" || $0 == state.rawValue }
        }
    }

    /// - Parameter isWanted: It is an error that there is no such pin.
    private func pinInfo(_ cid: CID, for call: APICall, isWanted: Bool = true) async throws
        -> GlobalPinInfo
    {
        let offline = try await monitor.offlinePeers()
        let (info, names) = try await driver.read { state in
            (
                state.pin(for: cid, as: call.claim, seenBy: call.token).map {
                    GlobalPinInfo($0, as: call.claim, in: state, offline: offline)
                },
                state.members.map { ($0.peer, $0.name) }
            )
        }
        if let info { return info }
        guard !isWanted else {
            throw Problem(.pinNotFound, "\(cid) is not pinned; `ingest-cli pin ls` lists the pins")
        }
        let states = names.map { name in
            (
                name.0.description,
                GlobalPinInfo.PeerState(peername: name.1, status: .unpinned, timestamp: .now)
            )
        }
        return GlobalPinInfo(
            cid: cid.description, name: "", allocations: [], origins: [], created: .zero,
            metadata: [:], peerMap: Dictionary(uniqueKeysWithValues: states))
    }
}
