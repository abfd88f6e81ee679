import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// Version 3 clusters with hosts, zones and allocations. Peers are named by letters.
extension DatasetCluster {
    /// - Parameters:
    ///   - hosts: One character for each peer, starting with peer "a".
    ///   - zones: Likewise; empty for no zones.
    init(hosts: String, zones: String = "", version: Int = ClusterVersion.newest) throws {
        self.init(peers: "", version: 1)
        for (number, host) in hosts.enumerated() {
            let name = String(UnicodeScalar(UInt8(97 + number)))
            try label(name, host: host, zone: zones.dropFirst(number).first)
        }
        try run(.activateVersion(version, members: state.sortedPeers))
    }

    mutating func label(_ name: String, host: Character, zone: Character? = nil) throws {
        let join = Names.join(
            name, zone: zone.map(String.init), host: String(host), capacity: 1 << 40)
        try run(.joinPeer(join))
    }

    static func peers(_ names: String) -> [PeerID] { names.map { Names.peer(String($0)) } }

    /// The sorted names of the peers with a replica or fragment of a shard.
    func holderNames(_ shard: String) throws -> String {
        try holders(shard).compactMap { state.peer($0)?.name }.sorted().joined()
    }

    func health(_ root: String) -> Health? { state.health(ofRoot: Names.cid(root)) }

    func tolerance(_ root: String) throws -> FailureTolerance? {
        state.condition(of: try log.record(root), offline: []).toleratedFailures
    }

    /// Adds a root while only the peers in `available` are up.
    @discardableResult
    mutating func add(
        _ root: String, _ shards: [String], as redundancy: String, on available: String = "",
        allowed: String = "", base: UploadID? = nil, reusing reused: [String] = []
    ) throws -> UploadID {
        let others = state.sortedPeers.filter {
            !available.isEmpty && !Self.peers(available).contains($0)
        }
        try stop(others)
        let id = try open(Self.redundancy(redundancy), base: base, allowed: Self.peers(allowed))
        try fill(id, shards, reusing: reused)
        try start(others)
        try commit(id, as: root, live: base == nil ? nil : 100)
        return id
    }

    mutating func start(_ peers: [PeerID]) throws {
        for peer in peers { try run(.setPeerStatus(peer, .up)) }
    }
}
