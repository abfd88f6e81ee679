import Multiformats

/// The hosts and zones over which placement spreads the files of a shard when every holder is
/// available. It decides whether one redundancy is at least as strong as another (RFC 0030).
package struct Spread: Sendable {
    /// More than any code has fragments.
    private static let fileLimit = 64

    package let topology: Topology
    package let countsPeers: Bool
    package let ranking: Ranking
    /// The host and the zone of each file, numbered from 0, in the order of placement.
    private var places: [(host: Int, zone: Int)] = []

    /// - Parameters:
    ///   - sites: In the same order on every peer.
    ///   - countsPeers: False for the rule before cluster version 5, by which a replica on every peer
    ///     is stronger than anything else.
    package init(
        sites: [Site] = [], failureDomain: FailureDomain = .host, countsPeers: Bool = true,
        ranking: Ranking = .tolerance
    ) {
        topology = Topology(sites, in: failureDomain)
        self.countsPeers = countsPeers
        self.ranking = ranking
        var hosts = Self.hosts(of: sites, in: failureDomain)
        var filesInZone = [Int](repeating: 0, count: hosts.count)
        // The order is that of `Crowding`. Files beyond the last holder assume similar new ones.
        func rank(_ index: Int) -> (Int, Int, Int) {
            let host = hosts[index]
            return (host.fileCount < host.fileLimit ? 0 : 1, host.fileCount, filesInZone[host.zone])
        }
        while places.count < Self.fileLimit,
            let next = hosts.indices.min(by: { rank($0) < rank($1) })
        {
            let zone = hosts[next].zone
            places.append((failureDomain == .disk ? next : places.count, zone))
            hosts[next].fileCount += 1
            filesInZone[zone] += 1
        }
    }

    package var sites: [Site] { topology.sites }
    package var failureDomain: FailureDomain { topology.failureDomain }

    /// The spread over the holders that allocations include.
    package func restricted(to allocations: [PeerID]) -> Spread {
        guard !allocations.isEmpty else { return self }
        return with(sites.filter { $0.isAllowed(by: allocations) })
    }

    /// The same rules for other holders.
    package func with(_ others: [Site]) -> Spread {
        Spread(
            sites: others, failureDomain: failureDomain, countsPeers: countsPeers, ranking: ranking)
    }

    /// Whether a redundancy survives as many disk, host and zone failures as another one, both on a
    /// commit and after repair.
    package func isAtLeastAsStrong(_ redundancy: Redundancy, as other: Redundancy) -> Bool {
        redundancy.requiredStrength >= other.requiredStrength
            && reaches(counted(other), with: counted(redundancy))
    }

    /// The redundancy that satisfies both. See `Redundancy.stricter`.
    package func stricter(_ redundancy: Redundancy, than other: Redundancy) -> Redundancy {
        let (one, two) = (counted(redundancy), counted(other))
        let nominal = redundancy.stricter(than: other)
        return counted(nominal).targetStrength < max(one.targetStrength, two.targetStrength)
            ? one.stricter(than: two) : nominal
    }

    /// One of the two if it is at least as strong as the other, and else a form that reaches both.
    package func stronger(_ redundancy: Redundancy, _ other: Redundancy) -> Redundancy {
        if isAtLeastAsStrong(redundancy, as: other) { return redundancy }
        if isAtLeastAsStrong(other, as: redundancy) { return other }
        return [redundancy, other].reduce(stricter(redundancy, than: other)) {
            narrowing($0, toReach: $1)
        }
    }

    /// The code with the same parity and the most data fragments, up to those of `redundancy`, that
    /// survives as many failures as `other`. It is replicas if no code does.
    ///
    /// - Parameter redundancy: Must survive as many disk failures as `other`.
    package func narrowing(_ redundancy: Redundancy, toReach other: Redundancy) -> Redundancy {
        var result = redundancy
        while let scheme = result.scheme, !reaches(counted(other), with: result) {
            result = result.stored(as: scheme.narrower)
        }
        return result
    }

    package func strength(of redundancy: Redundancy) -> PlacementRule.Strength {
        let even = evenStrength(of: redundancy)
        guard ranking == .tolerance, let scheme = redundancy.scheme, topology.hasZones else {
            return even
        }
        let best = PlacementSearch(scheme, fileCount: scheme.fragmentCount, on: topology).best
        // With too few holders, only the even spread assumes further ones.
        guard best.disks == scheme.parityCount else { return even }
        return .init(hosts: even.hosts, zones: max(even.zones, best.zones + 1))
    }

    /// That of the least crowded placement.
    private func evenStrength(of redundancy: Redundancy) -> PlacementRule.Strength {
        let files = places.prefix(counted(redundancy).targetFileCount)
        func count(_ domains: [Int]) -> Int {
            var fileCounts = [Int](repeating: 0, count: (domains.max() ?? 0) + 1)
            for domain in domains { fileCounts[domain] += 1 }
            return max(1, Tolerance.fatalLossCount(among: fileCounts, of: redundancy.scheme))
        }
        return .init(hosts: count(files.map(\.host)), zones: count(files.map(\.zone)))
    }

    /// A replica on every peer is one for each server, however many disks that has.
    private func counted(_ redundancy: Redundancy) -> Redundancy {
        guard countsPeers, redundancy.isEverywhere else { return redundancy }
        return .replicas(min: 1, max: max(1, Set(sites.map(\.owner)).count))
    }

    /// It also compares the even spreads, so that cluster version 9 makes no stored code wider.
    private func reaches(_ other: Redundancy, with redundancy: Redundancy) -> Bool {
        redundancy.targetStrength >= other.targetStrength
            && strength(of: redundancy).covers(strength(of: other))
            && evenStrength(of: redundancy).covers(evenStrength(of: other))
    }

    private struct Host {
        let zone: Int
        var fileLimit = 1
        var fileCount = 0
    }

    private static func hosts(of sites: [Site], in failureDomain: FailureDomain) -> [Host] {
        var hosts: [Host] = []
        var hostNumbers: [Machine: Int] = [:]
        var zoneNumbers: [String?: Int] = [:]
        for site in sites {
            if let known = hostNumbers[site.machine] {
                if failureDomain == .disk { hosts[known].fileLimit += 1 }
                continue
            }
            let zone = zoneNumbers[site.zone] ?? zoneNumbers.count
            (zoneNumbers[site.zone], hostNumbers[site.machine]) = (zone, hosts.count)
            hosts.append(Host(zone: zone))
        }
        return hosts
    }
}
