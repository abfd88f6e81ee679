import Multiformats

/// A peer and its failure domains.
package struct Site: Hashable, Sendable {
    package let peer: PeerID
    /// Peers without a zone share one.
    package let zone: String?
    /// A peer without a host is a host of its own.
    package let host: String?

    package init(peer: PeerID, zone: String?, host: String?) {
        self.peer = peer
        self.zone = zone
        self.host = host
    }

    package var machine: Machine { Machine(peer: peer, host: host) }
}

/// The number of other files of a shard that share a host and a zone with one file.
///
/// Every placement decision minimizes it, and compares hosts first. A host lies within one zone, so
/// this order also reaches as many zones as possible.
package struct Crowding: Comparable, Sendable {
    var onHost = 0
    var inZone = 0

    package init() {}

    package init(at site: Site, among others: some Sequence<Site>) {
        for other in others where other.peer != site.peer {
            if site.host != nil, other.host == site.host { onHost += 1 }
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
    }

    package static func < (left: Crowding, right: Crowding) -> Bool {
        (left.onHost, left.inZone) < (right.onHost, right.inZone)
    }
}
