/// The space for one shard's file, and how much of it a shard should take (RFC 0047).
///
/// A shard that takes all of it fills some disks and strands the space of the others, and leaves
/// nothing for concurrent uploads. Coordinators apply this, and no replicated rule uses it.
package struct ShardRoom: Equatable, Sendable {
    /// Holds one block of the usual size.
    package static let smallestByteCount = (1 << 20) + 65_536
    /// A shard takes this fraction of the space, unless that is scarce.
    package static let divisor = 8
    /// The default of 16 concurrent uploads then leaves at most 5 % of the space reserved and unused.
    package static let pipeDivisor = 16 * 20
    /// The file of a shard with the lowest `cluster.shard-size`.
    private static let smallShardByteCount = 5 << 20

    /// The length of the largest shard file.
    package let byteCount: Int

    package init(byteCount: Int) { self.byteCount = byteCount }

    /// Finds the largest shard that gets the same protection as the smallest one.
    ///
    /// - Parameter limit: Larger shards are of no interest.
    package init(
        for policy: AllocationPolicy, among disks: [PeerCapacity], in failureDomain: FailureDomain,
        by ranking: Ranking, upTo limit: Int
    ) {
        let usable = disks.filter {
            $0.state == .up && $0.site.isAllowed(by: policy.userAllocations)
        }
        let wanted = policy.reservedByteCount(forShard: min(limit, 1 << 50))
        guard usable.contains(where: { $0.freeByteCount < wanted }) else {
            self.init(byteCount: limit)
            return
        }
        let demand = UsableCapacity.Demand(
            policy, shardByteCount: 1, in: failureDomain, by: ranking)
        func tolerance(withFiles byteCount: Int) -> Tolerance? {
            demand.bestTolerance(on: usable.filter { $0.freeByteCount >= byteCount })
        }
        let smallest = policy.reservedByteCount(forShard: Self.smallestByteCount)
        guard let best = tolerance(withFiles: smallest) else {
            self.init(byteCount: 0)
            return
        }
        let sizes = Set(usable.map { min($0.freeByteCount, wanted) }).sorted()
        var low = 0
        var high = sizes.count - 1
        while low < high {
            let middle = (low + high + 1) / 2
            if sizes[middle] <= smallest
                || tolerance(withFiles: sizes[middle])?.covers(best) == true
            {
                low = middle
            } else {
                high = middle - 1
            }
        }
        self.init(byteCount: min(limit, policy.shardByteCount(forReservation: sizes[low])))
    }

    /// The length that a shard may reach.
    package var shareByteCount: Int {
        max(min(byteCount, Self.smallShardByteCount), byteCount / Self.divisor)
    }

    /// The most that a shard of unknown length reserves at first, unless its first block is larger.
    package var pipeByteCount: Int { byteCount / Self.pipeDivisor }

    /// The most that a shard reserves before its first block.
    ///
    /// - Parameter isGuess: The shard may stay much smaller.
    package func firstByteCount(isGuess: Bool) -> Int {
        max(Self.smallestByteCount, isGuess ? byteCount / Self.divisor : shareByteCount)
    }
}

extension AllocationPolicy {
    /// The inverse of `reservedByteCount(forShard:)`.
    package func shardByteCount(forReservation byteCount: Int) -> Int {
        let reserved = min(byteCount, 1 << 50)
        var low = reserved
        var high = reserved * (erasure?.dataCount ?? 1)
        while low < high {
            let middle = (low + high + 1) / 2
            if reservedByteCount(forShard: middle) <= reserved {
                low = middle
            } else {
                high = middle - 1
            }
        }
        return low
    }
}
