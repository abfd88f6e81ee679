import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// Version 4 clusters of servers with disks. The disks of server "a" are "a1", "a2" and so on.
extension DatasetCluster {
    /// - Parameter capacity: Takes a disk's number.
    init(
        servers: String, disks: Int, domain: FailureDomain? = .disk,
        version: Int = ClusterVersion.newest,
        capacity: (Int) -> Int = { _ in 1 << 40 }
    ) throws {
        self.init(peers: "", version: 1)
        let names = servers.map(String.init)
        for name in names { try run(.joinPeer(Names.join(name, capacity: 0))) }
        try run(.activateVersion(version, members: state.sortedPeers))
        for name in names {
            try run(.disk(.configure(Names.peer(name), storesShards: false, failureDomain: domain)))
            for number in 1...disks {
                try attach("\(name)\(number).", to: name, capacity: capacity(number))
            }
        }
    }

    /// The period keeps "a1" and "a11" apart in `Names.peer`.
    static func disk(_ name: String) -> PeerID { Names.peer(name + ".") }

    mutating func attach(_ name: String, to owner: String, epoch: Int = 1, capacity: Int = 1 << 40)
        throws
    {
        let id = Names.peer(name)
        let join = DiskJoin(
            disk: id, owner: Names.peer(owner), storageID: Names.storage(of: id),
            path: "/mnt/\(name)", epoch: epoch, capacityByteCount: capacity)
        try run(.disk(.attach(join)))
    }

    mutating func setFault(_ kind: DiskFailure.Kind?, of disk: PeerID) throws {
        try run(.disk(.setFault(disk, by: state.owner(of: disk), kind.map { DiskFailure($0) })))
    }

    /// The number of a shard's online files on each server, in the order of their names.
    func spread(_ shard: String) throws -> [Int] {
        let owners = try holders(shard).filter { state.peer($0)?.isUp == true }.map(state.owner)
        return state.members.map { member in owners.count { $0 == member.peer } }
    }
}
