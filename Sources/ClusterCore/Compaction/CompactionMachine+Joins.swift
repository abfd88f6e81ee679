import Multiformats
import Pinset
import ShardPlanner

/// Selects the small shards that a round joins (RFC 0025).
///
/// They all have the same users. Joining them therefore replaces only these few layers, raises no
/// owner's charge, and makes no version depend on the blocks of another.
extension CompactionMachine {
    /// The switch names every joined shard, and must fit a log entry.
    static let roundShardLimit = 8192
    /// With fewer shards, their records take too little memory to be worth rewriting larger ones.
    static let crowdedShardCount = 250_000
    /// The usual size of an S3 part, which should not be written twice.
    private static let uncrowdedJoinByteCount = 8 << 20

    /// The small shards that a round joins besides rewriting the sparse ones.
    func smallShards(of round: Round, in state: PinsetState) -> Set<CID> {
        if round.isJoin { return round.small }
        var limits: [UploadID: Int] = [:]
        for layer in round.layouts where !layer.stacks.isEmpty {
            limits[layer.upload] = min(
                smallByteCount(in: layer), ShardPacker.defaultLimitByteCount / joinCount)
        }
        let groups = Dictionary(grouping: round.shards) { state.users(of: [$0]) }.map {
            users, shards in
            shards.filter { shard in
                users.allSatisfy { shard.description.payloadByteCount < limits[$0] ?? 0 }
            }
        }
        let joined = groups.filter { $0.count >= (request.purgesAll ? 2 : joinCount) }.joined()
        return Set(joined.map(\.description.cid))
    }

    /// The next round that joins shards of a layer, or of a flat layout that borrows shards.
    mutating func join(of layer: UploadID, in state: PinsetState) -> Round? {
        guard let own = Layout(layer, isJoin: true, in: state),
            !own.stacks.isEmpty || state.savedLayout(layer)?.liveByteCount != nil
        else { return nil }
        let isDraft = own.stacks.contains { state.holder($0)?.draft != nil }
        let shards = state.shards(ofUpload: layer).filter {
            !examined.contains($0.description.cid)
                && (isDraft || $0.description.payloadByteCount < smallByteCount(in: own))
        }
        let groups = Dictionary(grouping: shards) { state.users(of: [$0]) }
        for (users, group) in groups.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            // Each user gets a new index, which takes a shard too.
            guard users.count <= min(group.count, Self.roundLayerLimit) else { continue }
            let layouts = users.compactMap { Layout($0, isJoin: true, in: state) }
            guard layouts.count == users.count,
                layouts.reduce(0, { $0 + $1.stacks.count }) <= Self.roundStackLimit
            else { continue }
            let due = dueShards(among: group, of: layouts, in: state)
            let isSparse = isDraft && users == [layer] && isSparse(group, of: own, in: state)
            guard isSparse || !due.isEmpty else { continue }
            let small = Set(fitting(due, of: layouts, in: state).map(\.description.cid))
            let taken = isSparse ? group : group.filter { small.contains($0.description.cid) }
            guard !taken.isEmpty, isHealthy(taken, in: state), !users.contains(where: state.isBusy)
            else {
                postpone([], of: .small(layer))
                continue
            }
            examined.formUnion(taken.map(\.description.cid))
            return Round(seed: .small(layer), shards: taken, layouts: layouts, small: small)
        }
        return nil
    }

    private func smallByteCount(in layout: Layout) -> Int {
        (layout.shardLimitByteCount ?? ShardPacker.defaultLimitByteCount) / joinCount
    }

    /// Shards below this size are joined, if the cluster has that many.
    func joinedByteCount(ofSmall byteCount: Int, shardCount: Int) -> Int {
        shardCount < Self.crowdedShardCount
            ? min(byteCount, Self.uncrowdedJoinByteCount) : byteCount
    }

    /// The highest size tier that has enough small shards, and all tiers below it, in their order.
    /// Every copy of a block thus moves it to a shard of a higher tier.
    private func dueShards(among group: [ShardRecord], of layouts: [Layout], in state: PinsetState)
        -> [ShardRecord]
    {
        let limit = joinedByteCount(
            ofSmall: layouts.map(smallByteCount).min() ?? 0, shardCount: state.shardCount)
        let sizes = group.map(\.description.payloadByteCount).filter { $0 < limit }.sorted(by: >)
        let tiers = SizeTiers(fanIn: joinCount, itemLimit: sizes.count)
        guard let first = tiers.groups(ofSizes: sizes).first else { return [] }
        return group.filter { $0.description.payloadByteCount <= sizes[first.lowerBound] }
    }

    /// The first shards that one round can join. Unlike compaction, a join frees nothing, so it
    /// leaves the reserve alone, and half of the free space to clients.
    private func fitting(_ shards: [ShardRecord], of layouts: [Layout], in state: PinsetState)
        -> ArraySlice<ShardRecord>
    {
        let limit = min(roundByteLimit, state.rewriteByteLimit)
        var taken = shards.prefix(Self.roundShardLimit)
        while taken.count >= joinCount {
            let byteCount = taken.reduce(0) { $0 + $1.description.fileByteCount }
            let replicaCount = taken.map(\.copies.count).max() ?? 0
            if byteCount <= limit,
                layouts.allSatisfy({ state.hasSpace(for: 2 * byteCount, $0.policy, replicaCount) })
            {
                return taken
            }
            taken = taken.dropLast((taken.count + 3) / 4)
        }
        return []
    }

    /// Whether a draft's layer may have shards that are mostly overwritten or removed files. A
    /// merge stops listing those, but frees only the shards that have no other file.
    private func isSparse(_ shards: [ShardRecord], of layer: Layout, in state: PinsetState) -> Bool
    {
        let writes = layer.stacks.map { id in
            state.holder(id)?.draft.flatMap(state.draft)?.writes.first { $0.id == id }
        }
        guard writes.count == 1, let write = writes[0] else { return false }
        let byteCount = shards.reduce(0) { $0 + $1.description.payloadByteCount }
        return byteCount - write.byteCount > max(byteCount / joinCount, smallByteCount(in: layer))
    }

    /// While a holder is down, the new shards might tolerate fewer failures than the old ones.
    func isHealthy(_ shards: [ShardRecord], in state: PinsetState) -> Bool {
        let offline = state.downPeers
        return shards.allSatisfy {
            state.strength(of: $0, offline: offline) >= max(1, state.strength(of: $0))
        }
    }
}

extension PinsetState {
    /// - Parameter replicaCount: Replicas that are needed although the policy accepts fewer.
    func hasSpace(for byteCount: Int, _ policy: AllocationPolicy, _ replicaCount: Int)
        -> Bool
    {
        var required = policy
        do {
            if policy.erasure == nil, !policy.isEverywhere {
                let count = max(policy.replicationMin, min(replicaCount, policy.replicationMax))
                required = try AllocationPolicy(
                    replicationMin: count, replicationMax: count,
                    userAllocations: policy.userAllocations)
            }
            // A shard has no payload if its only block is an empty file, but still needs holders.
            try checkRoom(
                for: max(1, byteCount), policy: required, among: capacities,
                rulesVersion: rulesVersion)
            return true
        } catch {
            return false
        }
    }
}
