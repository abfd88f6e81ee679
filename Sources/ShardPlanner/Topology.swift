import Multiformats

/// What decides between two placements of a shard (RFC 0049).
package enum Ranking: Sendable {
    /// `Crowding` alone, before cluster version 9.
    case crowding
    /// The failures survived. Crowding breaks ties.
    case tolerance
}

/// The holders that may store shards in the long run, even if they are down or full now, and their
/// hosts and zones.
package struct Topology: Sendable {
    struct Host: Sendable {
        let machine: Machine
        let zone: Int
        var diskCount = 0
    }

    package let sites: [Site]
    package let failureDomain: FailureDomain
    private(set) var hosts: [Host] = []
    private(set) var hostNumbers: [Machine: Int] = [:]
    private(set) var zoneCount = 0
    /// False if the daemons of a host name different zones. Only its first zone then counts.
    private(set) var isNested = true

    /// - Parameter sites: In the same order on every peer.
    package init(_ sites: [Site] = [], in failureDomain: FailureDomain = .host) {
        self.sites = sites
        self.failureDomain = failureDomain
        var zoneNumbers: [String?: Int] = [:]
        for site in sites {
            let zone = zoneNumbers[site.zone] ?? zoneNumbers.count
            let host = hostNumbers[site.machine] ?? hosts.count
            zoneNumbers[site.zone] = zone
            if host == hosts.count {
                hostNumbers[site.machine] = host
                hosts.append(Host(machine: site.machine, zone: zone))
            }
            if hosts[host].zone == zone { hosts[host].diskCount += 1 } else { isNested = false }
        }
        zoneCount = zoneNumbers.count
    }

    package var hasZones: Bool { zoneCount > 1 }

    package func filter(_ isIncluded: (Site) -> Bool) -> Topology {
        let included = sites.filter(isIncluded)
        return included.count == sites.count ? self : Topology(included, in: failureDomain)
    }

    /// The holders that a demand allows.
    package func restricted(to demand: PlacementDemand) -> Topology {
        demand.allowed.isEmpty ? self : filter(demand.allows)
    }

    /// The ways to place a shard for a demand.
    ///
    /// - Parameter scheme: `nil` for the demand's replicas.
    package func placements(of scheme: ErasureScheme?, for demand: PlacementDemand)
        -> PlacementSearch
    {
        let fileCount = scheme?.fragmentCount ?? demand.target(among: sites)
        return PlacementSearch(scheme, fileCount: fileCount, on: restricted(to: demand))
    }
}
