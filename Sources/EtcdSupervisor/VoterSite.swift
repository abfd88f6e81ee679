import Pinset

/// The failure domains of a peer, as voter selection and health see them.
package struct VoterSite: Equatable, Sendable {
    /// `peer.host`, or else the advertised host.
    package var host: String
    package var zone: String?
    /// Whether all peers of the host together count as one when the number of voters is chosen.
    package var countsOnce: Bool

    package init(host: String, zone: String? = nil, countsOnce: Bool = true) {
        self.host = host
        self.zone = zone
        self.countsOnce = countsOnce
    }

    package init(_ peer: PeerRecord) {
        let advertised = peer.addresses.first.flatMap { address in
            address.lastIndex(of: ":").map { String(address[..<$0]) }
        }
        self.init(
            host: peer.host ?? advertised ?? peer.peer.description,
            zone: peer.zone,
            countsOnce: peer.host != nil)
    }
}
