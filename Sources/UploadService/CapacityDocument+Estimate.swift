import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

extension CapacityDocument {
    /// Smaller shards are never advised.
    private static let smallestShardByteCount = 4 << 20

    package init(
        _ outlook: CapacityOutlook, for policy: AllocationPolicy, shardByteCount: Int,
        refusesWeaker: Bool
    ) {
        let demand = UsableCapacity.Demand(
            policy, shardByteCount: shardByteCount, in: outlook.failureDomain, by: outlook.ranking)
        let usable = UsableCapacity(for: demand, on: outlook.disks)
        let accepted = usable.tiers.prefix {
            !refusesWeaker || !$0.tolerance.losesDomain(of: usable.tiers[0].tolerance)
        }
        var tiers: [Tier] = []
        for tier in accepted {
            // Tiers that differ only in the daemons that they survive read alike.
            let tolerated = ToleratedFailures(tier.tolerance, hasDisks: outlook.hasDisks)
            let earlier = tiers.last?.toleratedFailures == tolerated ? tiers.removeLast().bytes : 0
            tiers.append(Tier(bytes: earlier + tier.byteCount, toleratedFailures: tolerated))
        }
        self.init(redundancy: RedundancyDocument(policy.redundancy), tiers: tiers)
        if accepted.count < usable.tiers.count {
            refusedBytes = usable.tiers.dropFirst(accepted.count).reduce(0) { $0 + $1.byteCount }
        }
        zoneAlternative = demand.zoneAlternative(on: outlook.disks).map {
            ToleratedFailures($0, hasDisks: outlook.hasDisks)
        }
        limitedBy = Self.names(of: Set(usable.limitingDisks), in: outlook)
        let assumed = max(Self.smallestShardByteCount, (usable.shardByteCount >> 20) << 20)
        if totalBytes > assumed, shardByteCount / 2 > assumed { shardBytes = assumed }
        if outlook.disks.contains(where: { $0.state != .up && $0.state != .draining }) {
            omitsOfflineSpace = true
        }
        var empty = outlook.disks
        for index in empty.indices {
            (empty[index].usedByteCount, empty[index].reservedByteCount) = (0, 0)
        }
        bytesIfEmpty = max(
            protectedBytes, UsableCapacity(for: demand, on: empty).protectedByteCount)
        guard outlook.hasData, let rebalanced = outlook.rebalanced()
        else { return }
        let freed = UsableCapacity(for: demand, on: rebalanced).protectedByteCount
        if freed > protectedBytes + bytesIfEmpty / 50 { bytesAfterRebalance = freed }
    }

    /// A server stands for its disks if all that are up are among them.
    private static func names(of full: Set<PeerID>, in outlook: CapacityOutlook) -> [String] {
        var (servers, disks): ([String], [String]) = ([], [])
        for server in outlook.servers {
            let available = server.disks.map { outlook.disks[$0] }.filter { $0.state == .up }.map(
                \.peer)
            let own = available.filter(full.contains)
            if !own.isEmpty, own.count == available.count { servers.append(server.name) }
            disks += own.compactMap { outlook.names[$0] }
        }
        return servers.isEmpty ? disks.sorted() : servers
    }
}

extension ToleratedFailures {
    package init(_ tolerance: Tolerance, hasDisks: Bool) {
        self.init(
            hosts: tolerance.hosts, zones: tolerance.zones, disks: hasDisks ? tolerance.disks : nil)
    }
}

extension RedundancyDocument {
    package init(_ redundancy: Redundancy) {
        switch redundancy {
        case .replicas(let low, let high): self.init(replicasMin: low, replicasMax: high)
        case .erasure(let scheme, _): self.init(erasure: scheme.description)
        }
    }
}
