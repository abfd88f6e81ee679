import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

extension CapacityDocument {
    package init(
        _ given: CapacityOutlook, for policy: AllocationPolicy, shardByteCount: Int,
        refusesWeaker: Bool
    ) {
        var outlook = given
        outlook.settle()
        let estimate = Estimate(outlook, policy: policy, shardByteCount: shardByteCount)
        let usable = estimate.usable(on: outlook.disks)
        let expected = refusesWeaker ? estimate.demand.expectedTolerance(on: outlook.disks) : nil
        let accepted = usable.tiers.prefix { expected.map($0.tolerance.losesDomain) != true }
        var tiers = Self.tiers(of: accepted, hasDisks: outlook.hasDisks)
        if let ceiling = estimate.ceiling(on: outlook.disks) {
            tiers = Self.tiers(tiers, limitedTo: ceiling, hasDisks: outlook.hasDisks)
        }
        if outlook.peerWithoutSpool != nil {
            tiers = tiers.prefix(1).map { Tier(bytes: 0, toleratedFailures: $0.toleratedFailures) }
        }
        self.init(redundancy: RedundancyDocument(policy.redundancy), tiers: tiers)
        if accepted.count < usable.tiers.count {
            refusedBytes = usable.tiers.dropFirst(accepted.count).reduce(0) { $0 + $1.byteCount }
        }
        zoneAlternative = estimate.demand.zoneAlternative(on: outlook.disks).map {
            ToleratedFailures($0, hasDisks: outlook.hasDisks)
        }
        nameLimit(of: usable, estimate)
        if outlook.disks.contains(where: { $0.state != .up && $0.state != .draining }) {
            omitsOfflineSpace = true
        }
        var empty = outlook.disks
        for index in empty.indices {
            (empty[index].usedByteCount, empty[index].reservedByteCount) = (0, 0)
        }
        let byteCountIfEmpty = min(
            UsableCapacity(for: estimate.demand, on: empty).protectedByteCount,
            estimate.ceiling(on: empty)?.byteCount ?? .max)
        bytesIfEmpty = max(protectedBytes, byteCountIfEmpty)
        if outlook.hasData { addMoves(estimate) }
    }

    private static func tiers(of accepted: some Sequence<UsableCapacity.Tier>, hasDisks: Bool)
        -> [Tier]
    {
        var tiers: [Tier] = []
        for tier in accepted {
            // Tiers that differ only in the daemons that they survive read alike.
            let tolerated = ToleratedFailures(tier.tolerance, hasDisks: hasDisks)
            let earlier = tiers.last?.toleratedFailures == tolerated ? tiers.removeLast().bytes : 0
            tiers.append(Tier(bytes: earlier + tier.byteCount, toleratedFailures: tolerated))
        }
        return tiers
    }

    /// Moves what fits only because of a failure into a tier of its own.
    private static func tiers(
        _ tiers: [Tier], limitedTo ceiling: UsableCapacity.Tier, hasDisks: Bool
    ) -> [Tier] {
        guard let first = tiers.first, first.bytes > ceiling.byteCount else { return tiers }
        let tolerated =
            ceiling.byteCount > 0
            ? first.toleratedFailures : ToleratedFailures(ceiling.tolerance, hasDisks: hasDisks)
        let excess = first.bytes - ceiling.byteCount
        return [
            Tier(bytes: ceiling.byteCount, toleratedFailures: tolerated),
            Tier(bytes: excess, toleratedFailures: first.toleratedFailures),
        ] + tiers.dropFirst()
    }

    private mutating func nameLimit(of usable: UsableCapacity, _ estimate: Estimate) {
        let outlook = estimate.outlook
        if let peer = outlook.peerWithoutSpool {
            limit = Limit.dataDirectory.rawValue
            limitedBy = outlook.names[peer].map { [$0] } ?? []
            return
        }
        let lacking = Set(outlook.disks.filter(estimate.lacksInodes).map(\.peer))
        if !lacking.isEmpty { limit = Limit.inodes.rawValue }
        limitedBy = Self.names(
            of: lacking.isEmpty ? Set(usable.limitingDisks) : lacking, in: outlook)
    }

    private mutating func addMoves(_ estimate: Estimate) {
        let outlook = estimate.outlook
        var found = Moves()
        found.drainBytes = outlook.moves.drainByteCount
        found.repairBytes = outlook.moves.repairByteCount
        switch outlook.moves.obstacle {
        case .space, .margin: found.drainStalls = true
        case .protection: found.drainWeakens = true
        case nil: break
        }
        if let rebalanced = outlook.rebalanced() {
            for (disk, after) in zip(outlook.disks, rebalanced) where disk.state == .up {
                found.rebalanceBytes += max(0, disk.usedByteCount - after.usedByteCount)
            }
            let freed = min(
                estimate.usable(on: rebalanced).protectedByteCount,
                estimate.ceiling(on: rebalanced)?.byteCount ?? .max)
            if freed > protectedBytes + bytesIfEmpty / 50, outlook.peerWithoutSpool == nil {
                bytesAfterRebalance = freed
            }
        }
        if found != Moves() { moves = found }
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

/// What fits with one policy on the disks of an outlook, in any state of use.
private struct Estimate {
    /// The lowest `cluster.shard-size`, to which shards shrink as the disks fill.
    private static let smallShardByteCount = 4 << 20

    let outlook: CapacityOutlook
    let demand: UsableCapacity.Demand
    /// What one shard of the full size puts on a disk.
    private let fileByteCount: Int
    private let dataCount: Int

    init(_ outlook: CapacityOutlook, policy: AllocationPolicy, shardByteCount: Int) {
        self.outlook = outlook
        dataCount = policy.erasure?.dataCount ?? 1
        fileByteCount = max(1, shardByteCount / dataCount)
        // Shards shrink, so even the smallest disk is left with little unused space.
        let smallest = outlook.disks.map(\.capacityByteCount).filter { $0 > 0 }.min() ?? 0
        let shrunk = max(Self.smallShardByteCount, min(smallest, 1 << 50) / 50 * dataCount)
        demand = UsableCapacity.Demand(
            policy, shardByteCount: min(shardByteCount, shrunk), in: outlook.failureDomain,
            by: outlook.ranking)
    }

    func usable(on disks: [PeerCapacity]) -> UsableCapacity {
        let limited = disks.map { disk in
            var limited = disk
            limited.capacityByteCount -= disk.freeByteCount - writableByteCount(on: disk)
            return limited
        }
        return UsableCapacity(for: demand, on: limited)
    }

    /// The least that would fit without some of the failures that have lowered the best protection.
    ///
    /// Weaker shards need less space, or avoid a small server. But they must regain their protection
    /// after the outage, so a failure must not raise the figure.
    func ceiling(on disks: [PeerCapacity]) -> UsableCapacity.Tier? {
        let earlier = outlook.undoingFailures(of: disks)
        guard !earlier.isEmpty, let present = demand.bestTolerance(on: disks) else { return nil }
        return earlier.compactMap { usable(on: $0).tiers.first }
            .filter { !present.covers($0.tolerance) }.min { $0.byteCount < $1.byteCount }
    }

    func lacksInodes(_ disk: PeerCapacity) -> Bool {
        disk.state == .up
            && (outlook.freeInodeCounts[disk.peer] == 0
                || writableByteCount(on: disk) < disk.freeByteCount)
    }

    /// The free bytes for which a disk has inodes. Each file takes one, and has the size of its shard.
    private func writableByteCount(on disk: PeerCapacity) -> Int {
        guard let count = outlook.freeInodeCounts[disk.peer] else { return disk.freeByteCount }
        let size = min(
            fileByteCount,
            max(Self.smallShardByteCount / dataCount, disk.freeByteCount / ShardRoom.divisor))
        return Int(min(Int128(disk.freeByteCount), Int128(max(0, count)) * Int128(size)))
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
        if let scheme = redundancy.scheme {
            self.init(erasure: scheme.description)
        } else {
            self.init(replicasMin: redundancy.minimumFactor, replicasMax: redundancy.maximumFactor)
        }
    }
}
