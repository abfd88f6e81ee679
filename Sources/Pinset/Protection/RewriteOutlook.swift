import Multiformats
import ShardPlanner

/// Predicts whether blocks would lose protection if they were copied to a new shard now (RFC 0049).
struct RewriteOutlook {
    private let policy: AllocationPolicy
    private let members: Topology
    /// The members that a new shard would be placed on.
    private let usable: Topology
    /// The usable members, and those that only an outage keeps from taking a file.
    private let notFull: Topology

    init(for policy: AllocationPolicy, shardByteCount: Int, in state: PinsetState) {
        self.policy = policy
        members = state.spread.topology
        let byteCount = policy.reservedByteCount(forShard: shardByteCount)
        func hasSpace(_ site: Site) -> Bool {
            state.peers[site.peer]?.freeByteCount ?? 0 >= byteCount
        }
        func isUp(_ site: Site) -> Bool { state.peers[site.peer]?.isUp == true }
        let online = members.filter(isUp)
        let withSpace = online.filter(hasSpace)
        // A rewrite uses the reserve of full holders if it cannot do without them.
        let needsReserve =
            withSpace.sites.count < min(policy.redundancy.targetFileCount, online.sites.count)
        usable = needsReserve ? online : withSpace
        notFull = members.filter { hasSpace($0) || needsReserve && isUp($0) }
    }

    /// Whether any copy could be weaker. With zones, a stored shard may survive one at the expense of
    /// a server, which no new shard does.
    var mayWeaken: Bool { usable.sites.count < members.sites.count || members.hasZones }

    /// - Parameters:
    ///   - isSmall: The new shard is too small for an erasure code.
    ///   - excusingFull: Protection that only a full holder could give may be lost.
    func weakens(_ tolerance: Tolerance, isSmall: Bool, excusingFull: Bool = false) -> Bool {
        func releaseGuard(on topology: Topology) -> ReleaseGuard {
            ReleaseGuard(fileByteCount: isSmall ? 0 : .max, policies: [policy], on: topology)
        }
        let after = releaseGuard(on: usable).attainable(from: .unlimited)
        return !releaseGuard(on: excusingFull ? notFull : members)
            .allows([tolerance], toBecome: [after])
    }
}

/// How the write of a draft can be merged without weakening it, in ascending order of restriction.
package enum MergeRestriction: Comparable, Sendable {
    case unrestricted
    /// Replicas would keep its protection, but fragments would not.
    case smallShards
    case postponed
}

extension PinsetState {
    /// What a rewrite is assumed to write at least.
    private static let rewrittenByteCount = 2 * ErasureScheme.smallestShardByteCount

    /// Whether a block would lose protection if an upload stored it again instead of listing its
    /// shard. The size of the new shard, and therefore its form, is not known yet.
    package func weakensCopy(from cid: CID, writtenWith options: UploadOptions) -> Bool {
        let expected = min(options.expectedByteCount ?? 0, options.shardLimitByteCount ?? .max)
        let outlook = RewriteOutlook(
            for: options.policy, shardByteCount: max(expected, Self.rewrittenByteCount), in: self)
        guard outlook.mayWeaken, let shard = shards[cid], isReusable(shard, offline: downPeers)
        else { return false }
        let tolerance = ListedFiles(of: shard, in: self).tolerance(.listed)
        return [true, false].contains { outlook.weakens(tolerance, isSmall: $0) }
    }

    /// Predicts `keepsProtection(merging:into:)`.
    package func mergeRestriction(of write: DraftWrite) -> MergeRestriction {
        let outlook = RewriteOutlook(
            for: write.policy, shardByteCount: Self.rewrittenByteCount, in: self)
        guard guardsFiles, outlook.mayWeaken,
            let tolerance = strongestTolerances(of: shardsAtStake(inMergeOf: write)).first
        else { return .unrestricted }
        if outlook.weakens(tolerance, isSmall: true, excusingFull: true) { return .postponed }
        let needsReplicas =
            write.policy.erasure != nil && outlook.weakens(tolerance, isSmall: false)
        return needsReplicas ? .smallShards : .unrestricted
    }
}
