import Multiformats

/// Computes which tolerances the placements of one form can reach, without listing them (RFC 0049).
package struct PlacementSearch: Sendable {
    /// A sufficient condition for surviving some failures at one level, such as that of hosts.
    ///
    /// A shard with `m` spare files survives `f` failures if its `f` fullest domains hold at most
    /// `m` files. That is so exactly if there is a threshold `t` for which the files beyond `t` in
    /// each domain add up to at most `m - f * t`.
    struct Limit: Sendable {
        let threshold: Int
        let allowedExcess: Int

        /// The files beyond the allowed excess; negative if more are allowed.
        func overrun(of counts: some Sequence<Int>) -> Int {
            counts.reduce(-allowedExcess) { $0 + max(0, $1 - threshold) }
        }
    }

    typealias Limits = (host: Limit, zone: Limit)

    /// Lower than requested if the holders are too few.
    let fileCount: Int
    let dataCount: Int
    private let topology: Topology
    /// By host, the most files that it can hold.
    private var capacities: [Int]
    private var filesOnHost: [Int]
    private var filesInZone: [Int]

    /// - Parameters:
    ///   - scheme: `nil` for replicas.
    ///   - kept: The files that have a place already, which is among the holders of `topology`.
    init(_ scheme: ErasureScheme?, fileCount: Int, on topology: Topology, keeping kept: [Site] = [])
    {
        let isOnePerHost = scheme != nil && topology.failureDomain == .host
        self.topology = topology
        dataCount = scheme?.dataCount ?? 1
        capacities = topology.hosts.map { isOnePerHost ? 1 : $0.diskCount }
        filesOnHost = Array(repeating: 0, count: topology.hosts.count)
        filesInZone = Array(repeating: 0, count: topology.zoneCount)
        for host in kept.compactMap({ topology.hostNumbers[$0.machine] }) {
            filesOnHost[host] += 1
            filesInZone[topology.hosts[host].zone] += 1
            capacities[host] = max(capacities[host], filesOnHost[host])
        }
        self.fileCount = min(fileCount, capacities.reduce(0, +))
    }

    /// As many hosts as possible, and then as many zones.
    package var best: Tolerance { best(upTo: .unlimited) }

    /// The most of `limit` that a placement can keep, with hosts first.
    package func best(upTo limit: Tolerance) -> Tolerance {
        let disks = min(limit.disks, spareCount)
        guard disks >= 0 else { return .unreadable }
        let hosts = most(upTo: min(limit.hosts, hostLimit)) { isReachable(hosts: $0, zones: 0) }
        let zones = most(upTo: min(limit.zones, zoneLimit)) { isReachable(hosts: hosts, zones: $0) }
        return Tolerance(zones: zones, hosts: hosts, peers: hosts, disks: disks)
    }

    /// The best tolerance that gives up nothing of `best(upTo: current)`.
    package func best(keeping current: Tolerance) -> Tolerance {
        let zones = max(0, best(upTo: current).zones)
        var limit = Tolerance.unlimited
        limit.hosts = most(upTo: hostLimit) { isReachable(hosts: $0, zones: zones) }
        return best(upTo: limit)
    }

    /// The best tolerance that includes a zone; `nil` if no placement survives one.
    package var bestSurvivingZone: Tolerance? {
        guard zoneLimit > 0, isReachable(hosts: 0, zones: 1) else { return nil }
        return best(keeping: Tolerance(zones: 1, hosts: 0, peers: 0, disks: 0))
    }

    /// The limits within which a placement with this tolerance exists.
    func limits(of goal: Tolerance) -> [Limits] {
        candidateLimits(hosts: goal.hosts, zones: goal.zones).filter(fits)
    }

    /// The hosts that can take the next file without putting the best tolerance out of reach.
    var nextHosts: Set<Machine> {
        let limits = limits(of: best)
        let able = capacities.indices.filter { host in
            var next = self
            next.filesOnHost[host] += 1
            next.filesInZone[topology.hosts[host].zone] += 1
            return filesOnHost[host] < capacities[host] && limits.contains(where: next.fits)
        }
        return Set(able.map { topology.hosts[$0].machine })
    }

    private var spareCount: Int { fileCount - dataCount }
    private var hostLimit: Int { min(spareCount, topology.hosts.count - 1) }
    private var zoneLimit: Int { min(spareCount, topology.zoneCount - 1) }

    private func most(upTo limit: Int, where isReachable: (Int) -> Bool) -> Int {
        stride(from: limit, to: 0, by: -1).first(where: isReachable) ?? 0
    }

    private func isReachable(hosts: Int, zones: Int) -> Bool {
        candidateLimits(hosts: hosts, zones: zones).contains(where: fits)
    }

    private func candidateLimits(hosts: Int, zones: Int) -> [Limits] {
        func limits(surviving count: Int) -> [Limit] {
            guard count > 1 else {
                return [Limit(threshold: count == 1 ? spareCount : fileCount, allowedExcess: 0)]
            }
            return stride(from: spareCount / count, to: 0, by: -1).map {
                Limit(threshold: $0, allowedExcess: spareCount - count * $0)
            }
        }
        let zoneLimits = limits(surviving: zones)
        return limits(surviving: hosts).flatMap { host in zoneLimits.map { (host, $0) } }
    }

    /// Whether the remaining files have places within the limits.
    ///
    /// A place exceeds no threshold, that of its host, that of its zone, or both. It is always best to
    /// take the places in this order.
    private func fits(_ limits: Limits) -> Bool {
        var hostBudget = -limits.host.overrun(of: filesOnHost)
        var zoneBudget = -limits.zone.overrun(of: filesInZone)
        guard hostBudget >= 0, zoneBudget >= 0 else { return false }
        var zones = [(total: Int, belowThreshold: Int)](repeating: (0, 0), count: filesInZone.count)
        for (host, capacity) in capacities.enumerated() {
            let zone = topology.hosts[host].zone
            let usable = min(capacity, limits.host.threshold)
            zones[zone].total += max(0, capacity - filesOnHost[host])
            zones[zone].belowThreshold += max(0, usable - filesOnHost[host])
        }
        var places = (free: 0, overHost: 0, overZone: 0, overBoth: 0)
        for (zone, count) in zip(zones, filesInZone) {
            let inZone = min(zone.total, max(0, limits.zone.threshold - count))
            places.free += min(inZone, zone.belowThreshold)
            places.overHost += max(0, inZone - zone.belowThreshold)
            places.overZone += max(0, zone.belowThreshold - inZone)
            places.overBoth += zone.total - max(inZone, zone.belowThreshold)
        }
        let overOne = min(hostBudget, places.overHost) + min(zoneBudget, places.overZone)
        hostBudget = max(0, hostBudget - places.overHost)
        zoneBudget = max(0, zoneBudget - places.overZone)
        let usable = places.free + overOne + min(places.overBoth, hostBudget, zoneBudget)
        return filesOnHost.reduce(usable, +) >= fileCount
    }
}
