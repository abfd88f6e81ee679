import Multiformats

/// A holder, which is a disk or the data directory of a peer, and its failure domains.
package struct Site: Hashable, Sendable {
    package let peer: PeerID
    /// The daemon that serves the holder.
    package let owner: PeerID
    /// Peers without a zone share one.
    package let zone: String?
    /// A peer without a host is a host of its own.
    package let host: String?

    package init(peer: PeerID, zone: String?, host: String?, owner: PeerID? = nil) {
        self.peer = peer
        self.owner = owner ?? peer
        self.zone = zone
        self.host = host
    }

    package var machine: Machine { Machine(peer: owner, host: host) }

    /// Whether allocations include this holder. They name daemons, of which some may since have
    /// been merged into others as disks. An empty list includes every holder.
    package func isAllowed(by allocations: [PeerID]) -> Bool {
        allocations.isEmpty || allocations.contains { $0 == owner || $0 == peer }
    }
}

/// The number of other files of a shard that share a host, a zone and a daemon with one file.
///
/// It compares hosts first, and decides between placements that survive the same failures. The least
/// crowded placement survives the most hosts, but not always the most zones.
package struct Crowding: Comparable, Sendable {
    var onHost = 0
    var inZone = 0
    var onPeer = 0

    package init() {}

    package init(at site: Site, among others: some Sequence<Site>) {
        for other in others where other.peer != site.peer {
            let sharesPeer = other.owner == site.owner
            if sharesPeer { onPeer += 1 }
            if sharesPeer || site.host != nil && other.host == site.host { onHost += 1 }
            if other.zone == site.zone { inZone += 1 }
        }
    }

    /// The sum over all files of a shard.
    init(of sites: [Site]) {
        for site in sites { add(Crowding(at: site, among: sites)) }
    }

    mutating func add(_ other: Crowding, times: Int = 1) {
        onHost += times * other.onHost
        inZone += times * other.inZone
        onPeer += times * other.onPeer
    }

    package static func < (left: Crowding, right: Crowding) -> Bool {
        (left.onHost, left.inZone, left.onPeer) < (right.onHost, right.inZone, right.onPeer)
    }
}
