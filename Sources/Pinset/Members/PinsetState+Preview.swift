import Multiformats
import ShardPlanner

/// States that have only members and disks. They predict what follows from the holders, at a cost
/// that does not grow with the stored data, and must never be saved.
extension PinsetState {
    /// - Parameter rows: Those of the table `peer`.
    package init(previewing rows: [StateRow]) throws(WireError) {
        self.init()
        clusterVersion = ClusterVersion.newest
        for row in rows {
            let peer = try RowKey.decodePeer(row.key)
            holderTable.insert(try PeerRecord(peer, rowValue: try Wire.decode(row.value)))
        }
        updateSites()
    }

    /// Assumes that a daemon has attached these disks, and has removed the others at their paths.
    ///
    /// - Parameter member: Of a known member, only the capacity of the data directory counts.
    package mutating func assume(
        _ disks: [DiskJoin], of member: PeerJoin, declaring domain: FailureDomain?
    ) {
        if peers[member.peer] == nil { holderTable.insert(PeerRecord(member)) }
        holderTable.update(member.peer) {
            $0.failureDomain = domain
            $0.capacityByteCount = member.capacityByteCount
            $0.storesShards = $0.storesShards && member.capacityByteCount > 0
        }
        for join in disks {
            for other in holders(of: member.peer)
            where other.disk?.path == join.attachment.path && other.peer != join.disk {
                holderTable.remove(other.peer)
            }
            saveRecord(of: join)
        }
        refreshDisks(of: member.peer)
        updateSites()
    }
}
