/// How many failures of each kind a shard survives in the worst case.
package struct Tolerance: Hashable, Sendable {
    package var zones: Int
    package var hosts: Int
    /// Daemons, of which a host can have several.
    package var peers: Int
    package var disks: Int

    /// Whether no number is lower.
    package func covers(_ other: Tolerance) -> Bool {
        zones >= other.zones && hosts >= other.hosts && peers >= other.peers && disks >= other.disks
    }

    /// Whether the shard would be lost with one host or zone, although it need not be.
    package func losesDomain(of best: Tolerance) -> Bool {
        hosts == 0 && best.hosts > 0 || zones == 0 && best.zones > 0
    }

    /// What both survive.
    package func limited(to other: Tolerance) -> Tolerance {
        Tolerance(
            zones: min(zones, other.zones), hosts: min(hosts, other.hosts),
            peers: min(peers, other.peers), disks: min(disks, other.disks))
    }
}

extension Tolerance {
    /// - Parameter sites: One for each replica or fragment.
    package init(of sites: [Site], scheme: ErasureScheme?) {
        func count<Domain: Hashable>(_ domain: (Site) -> Domain) -> Int {
            let fileCounts = Dictionary(grouping: sites, by: domain).values.map(\.count)
            return PlacementRule.fatalLossCount(among: fileCounts, of: scheme) - 1
        }
        self.init(
            zones: count { $0.zone }, hosts: count { $0.machine }, peers: count { $0.owner },
            disks: sites.count - (scheme?.dataCount ?? 1))
    }
}
