import Multiformats
import ShardPlanner

/// Relates members, which are daemons, to holders, which store shard files (RFC 0030).
///
/// Both have a `PeerRecord`. A member is also a holder if its data directory stores shards.
extension PinsetState {
    /// Members and disks, by ID.
    var allRecords: [PeerRecord] { sortedPeers.compactMap { peers[$0] } }

    /// All daemons, by peer ID.
    package var members: [PeerRecord] { allRecords.filter(\.isMember) }

    /// All disks, and the data directories that store shards, by ID.
    package var holders: [PeerRecord] { allRecords.filter(\.storesShards) }

    package var hasDisks: Bool { peers.values.contains { !$0.isMember } }

    package var failureDomain: FailureDomain { placements.failureDomain }

    /// `nil` for a disk and for a stranger.
    package func member(_ id: PeerID) -> PeerRecord? {
        peers[id].flatMap { $0.isMember ? $0 : nil }
    }

    package func holders(of member: PeerID) -> [PeerRecord] {
        holders.filter { $0.owner == member }
    }

    /// The daemon that serves a holder. An unknown ID stands for itself.
    package func owner(of holder: PeerID) -> PeerID { peers[holder]?.owner ?? holder }

    /// The distinct owners, in the order of their first holders.
    package func owners(of holders: some Sequence<PeerID>) -> [PeerID] {
        var seen: Set<PeerID> = []
        return holders.map(owner).filter { seen.insert($0).inserted }
    }

    /// The same IDs, and the disks of the members among them.
    package func withDisks(_ ids: Set<PeerID>) -> Set<PeerID> {
        ids.isEmpty ? ids : ids.union(peers.values.filter { ids.contains($0.owner) }.map(\.peer))
    }

    /// The holders that allocations include; all of them for an empty list.
    package func holders(allowedBy allocations: [PeerID]) -> [PeerRecord] {
        holders.filter { $0.site.isAllowed(by: allocations) }
    }

    /// The number of daemons that have one of these holders.
    package func peerCount(of holders: [PeerRecord]) -> Int { Set(holders.map(\.owner)).count }

    /// A member's record with the capacity and usage of all its holders. It is draining if they
    /// all are.
    package func summary(of member: PeerRecord) -> PeerRecord {
        var summary = member
        for disk in peers.values where disk.disk?.owner == member.peer {
            summary.capacityByteCount.addClamping(disk.capacityByteCount)
            summary.copiesByteCount.addClamping(disk.copiesByteCount)
            summary.droppingByteCount.addClamping(disk.droppingByteCount)
            summary.reservedByteCount.addClamping(disk.reservedByteCount)
            summary.copyCount += disk.copyCount
            summary.isDraining = summary.isDraining && disk.isDraining
        }
        return summary
    }

    /// Must follow every change to the records or their labels.
    mutating func updateSites() {
        placedShards.setSites(holders.map(\.site), in: declaredFailureDomain, rankedBy: ranking)
        updateSpread()
    }

    /// One member cannot weaken the rule that another one asks for explicitly.
    var declaredFailureDomain: FailureDomain {
        Set(peers.values.compactMap(\.failureDomain)) == [.disk] ? .disk : .host
    }
}
