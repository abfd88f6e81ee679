import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// Clusters whose servers have disks and zones.
extension DatasetCluster {
    /// - Parameter zones: One character for each server, starting with server "a".
    init(zones: String, disks: Int, version: Int = ClusterVersion.newest, capacity: Int = 1 << 24)
        throws
    {
        self.init(peers: "", version: 1)
        try run(.activateVersion(version, members: []))
        for zone in zones { try addServer(in: zone, disks: disks, capacity: capacity) }
    }

    mutating func addServer(in zone: Character, disks: Int, capacity: Int = 1 << 24) throws {
        let name = String(UnicodeScalar(UInt8(97 + state.members.count)))
        try run(.joinPeer(Names.join(name, zone: String(zone), capacity: 0)))
        try run(.disk(.configure(Names.peer(name), storesShards: false, failureDomain: .disk)))
        for number in 1...disks { try attach("\(name)\(number).", to: name, capacity: capacity) }
    }

    /// Gives each disk of a server this much free space.
    mutating func setFreeSpace(_ byteCount: Int, on server: String) throws {
        for disk in state.holders(of: Names.peer(server)) {
            try run(.setCapacity(disk.peer, byteCount: disk.usedByteCount + byteCount))
        }
    }

    /// Makes the copy of a move, but leaves its source.
    mutating func copy(_ move: CopyMove) throws {
        try repair(
            try #require(state.shard(move.shard)).description, .move, on: [move.to],
            cause: PlacementCause(.rebalance, from: move.from))
    }

    /// What a shard survives if its offline files return.
    func listedTolerance(_ shard: String) throws -> Tolerance {
        ListedFiles(of: try record(shard), in: state).tolerance(.intact)
    }
}
