/// The redundancy of data for which no request or setting names one (RFC 0054).
package struct AutomaticChoice: Sendable {
    /// A disk or data directory that is not draining, whether or not it is up.
    package struct Holder: Sendable {
        package let site: Site
        package let capacityByteCount: Int

        package init(site: Site, capacityByteCount: Int) {
            self.site = site
            self.capacityByteCount = capacityByteCount
        }
    }

    /// What becomes of an automatic redundancy that was chosen for other holders.
    package enum Verdict: Equatable, Sendable {
        /// It survives a disk and a server wherever the choice does.
        case sufficient
        /// The choice is to replace it.
        case outgrown
        /// Only the choice survives a server, but it survives fewer disks or zones.
        case incomparable
    }

    /// The last one that suits the holders is chosen.
    private static let candidates: [Redundancy] = [
        .automatic(.replicas(2)),
        .automatic(.erasure(ErasureScheme(valid: 2, 2))),
        .automatic(.erasure(ErasureScheme(valid: 4, 4))),
        .automatic(.erasure(ErasureScheme(valid: 4, 2))),
        .automatic(.erasure(ErasureScheme(valid: 8, 4))),
    ]
    /// A disk or server is small if the next larger one has more than this many times its capacity.
    private static let capacityRatio: Int128 = 4

    package let redundancy: Redundancy
    /// The holders that the choice relies on, which are all but the small ones.
    package let counted: Topology
    private let holders: [Holder]

    /// - Parameter holders: In the same order on every peer.
    package init(among holders: [Holder], in failureDomain: FailureDomain) {
        self.holders = holders
        counted = Topology(Self.withoutSmall(holders).map(\.site), in: failureDomain)
        redundancy = Self.choose(on: counted)
    }

    /// The small holders, if counting them would let data survive a disk or a server.
    package var ignored: [Site] {
        guard counted.sites.count < holders.count else { return [] }
        let all = Topology(holders.map(\.site), in: counted.failureDomain)
        let possible = all.tolerance(of: Self.choose(on: all))
        guard tolerance.lacksProtection(of: possible) else { return [] }
        return all.sites.filter { !counted.sites.contains($0) }
    }

    /// What a shard with the chosen redundancy survives on the counted holders.
    package var tolerance: Tolerance { counted.tolerance(of: redundancy) }

    package func verdict(on current: Redundancy) -> Verdict {
        guard counted.tolerance(of: current).lacksProtection(of: tolerance) else {
            return .sufficient
        }
        let spread = Spread(sites: counted.sites, failureDomain: counted.failureDomain)
        return spread.isAtLeastAsStrong(redundancy, as: current) ? .outgrown : .incomparable
    }

    private static func choose(on topology: Topology) -> Redundancy {
        guard topology.sites.count > 1 else { return .unprotected }
        let remaining = topology.withoutLargestServer
        let suitable = candidates.last { candidate in
            topology.domainCount(for: candidate) >= candidate.targetFileCount
                && remaining.domainCount(for: candidate) >= candidate.requiredDomainCount
                && (topology.hosts.count == 1 || topology.tolerance(of: candidate).hosts > 0)
        }
        return suitable ?? candidates[0]
    }

    /// Compares the disks of each server, and then the servers.
    private static func withoutSmall(_ holders: [Holder]) -> [Holder] {
        let servers = Dictionary(grouping: holders, by: \.site.machine).mapValues { disks in
            let capacities = disks.map { Int128($0.capacityByteCount) }
            let threshold = smallestCounted(among: capacities)
            let capacity = capacities.filter { $0 >= threshold }.reduce(0, +)
            return (diskThreshold: threshold, capacity: capacity)
        }
        let serverThreshold = smallestCounted(among: servers.values.map(\.capacity))
        return holders.filter { holder in
            guard let server = servers[holder.site.machine] else { return false }
            return server.capacity >= serverThreshold
                && Int128(holder.capacityByteCount) >= server.diskThreshold
        }
    }

    /// Everything below the first large gap is small, unless it has half of the total capacity.
    private static func smallestCounted(among capacities: [Int128]) -> Int128 {
        let descending = capacities.sorted(by: >)
        let total = descending.reduce(0, +)
        var larger: Int128 = 0
        for (capacity, next) in zip(descending, descending.dropFirst()) {
            larger += capacity
            if next * capacityRatio < capacity, larger > total - larger { return capacity }
        }
        return 0
    }
}

extension Topology {
    /// What the best placement survives, with as many of its files as the holders can take.
    fileprivate func tolerance(of redundancy: Redundancy) -> Tolerance {
        PlacementSearch(redundancy.scheme, fileCount: redundancy.targetFileCount, on: self).best
    }

    fileprivate func domainCount(for redundancy: Redundancy) -> Int {
        redundancy.scheme != nil && failureDomain == .host ? hosts.count : sites.count
    }

    /// Without the server that has the most disks, or without one disk of the only server.
    fileprivate var withoutLargestServer: Topology {
        guard hosts.count > 1, let largest = hosts.max(by: { $0.diskCount < $1.diskCount }) else {
            return Topology(Array(sites.dropFirst()), in: failureDomain)
        }
        return filter { $0.machine != largest.machine }
    }
}

extension Tolerance {
    /// Whether it survives no disk, or no server, where the other does.
    fileprivate func lacksProtection(of other: Tolerance) -> Bool {
        disks <= 0 && other.disks > 0 || hosts <= 0 && other.hosts > 0
    }
}
