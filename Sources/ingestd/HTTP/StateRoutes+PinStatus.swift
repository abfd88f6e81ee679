import ClusterCore
import Hummingbird
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

extension StateRoutes {
    func pins(_ query: [QueryItem]) async throws -> Response {
        var reader = ListQuery(types: [.meta], limit: Self.pageLimit)
        try reader.read(query)
        let selection = reader
        if let cids = selection.cids {
            var infos: [GlobalPinInfo] = []
            for cid in cids { infos.append(try await pinInfo(cid, isWanted: false)) }
            return try .lines(infos)
        }
        let (page, names) = try await peer.driver.read { state in
            (
                state.pins(of: selection.types, after: selection.after, limit: selection.limit),
                state.members.map { ($0.peer, $0.name) }
            )
        }
        var response = try Response.lines(page.pins.map { Self.info($0, names) })
        response.headers[.nextPage] = page.next?.description
        return response
    }

    /// - Parameter isWanted: It is an error that there is no such pin.
    func pinInfo(_ cid: CID, isWanted: Bool = true) async throws -> GlobalPinInfo {
        let (pin, names) = try await peer.driver.read { state in
            (state.pins(for: cid).first, state.members.map { ($0.peer, $0.name) })
        }
        if let pin { return Self.info(pin, names) }
        guard !isWanted else {
            throw Problem(.pinNotFound, "\(cid) is not pinned; GET /pins lists what is")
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

    private static func info(_ pin: PinRecord, _ names: [(PeerID, String)]) -> GlobalPinInfo {
        let time = WallTime(milliseconds: pin.timestamp.millisecondsSinceEpoch)
        var map: [String: GlobalPinInfo.PeerState] = [:]
        for (peer, name) in names {
            let status: PinState =
                switch pin.type {
                case .meta: .sharded
                case .shard: pin.allocations.contains(peer) ? .pinned : .remote
                case .pin, .clusterDAG: .pinned
                }
            map[peer.description] = .init(peername: name, status: status, timestamp: time)
        }
        return GlobalPinInfo(
            cid: pin.cid.description, name: pin.name,
            allocations: pin.allocations.map(\.description), origins: pin.origins, created: time,
            metadata: pin.metadata.dictionary, peerMap: map)
    }
}
