import Multiformats
import ShardPlanner

/// One shard that stands for `count` shards with the same placement.
struct ShardSample {
    let shard: ShardRecord
    let count: Int
    let payloadByteCount: Int

    init(_ shard: ShardRecord, for tally: PlacementGroup.Tally? = nil) {
        self.shard = shard
        count = tally?.count ?? 1
        payloadByteCount = tally?.payloadByteCount ?? shard.description.payloadByteCount
    }
}

/// Maintains and searches the placement index.
extension PinsetState {
    package func kind(ofShard cid: CID) -> ShardKind? { shards[cid].map { placement(of: $0).kind } }

    // MARK: - Maintenance

    mutating func updateShard(_ cid: CID, _ change: (inout ShardRecord) -> Void) {
        noteChange(of: cid)
        guard var shard = shards[cid] else { return }
        change(&shard)
        shards[cid] = shard
    }

    /// Marks a shard's row as changed.
    mutating func noteChange(of cid: CID) {
        ungroup(cid)
        if dirty.shards.last != cid { dirty.shards.append(cid) }
    }

    /// Takes a shard out of the index until `regroup`. Must precede its deletion and any change to
    /// its uses.
    mutating func ungroup(_ cid: CID) {
        guard ungrouped.insert(cid).inserted, let shard = shards[cid] else { return }
        placements.remove(shard)
        shards[cid]?.group = nil
        if let position = shard.fragmentOf { ungroup(position.shard) }
        for coding in shard.codings { effects.changes.shards.formUnion(coding.fragments) }
    }

    mutating func regroup() {
        for cid in ungrouped { assignGroup(to: cid) }
        if effects.changes.shards.isEmpty {
            effects.changes.shards = ungrouped
        } else {
            effects.changes.shards.formUnion(ungrouped)
        }
        ungrouped = []
    }

    mutating func assignGroup(to cid: CID) {
        guard let shard = shards[cid] else { return }
        let id = placements.insert(shard, at: placement(of: shard))
        shards[cid]?.group = id
    }

    func placement(of shard: ShardRecord) -> Placement {
        var result = Placement(
            kind: shard.fragmentOf == nil ? .index : .fragment, redundancy: shard.redundancy,
            replicas: Placement.File.all(of: shard))
        guard shard.fragmentOf == nil else { return result }
        result.demands = collectDemands(of: shard.uses)
        result.codings = shard.codings.map { coding in
            let files = fragments(of: coding).map(Placement.File.all)
            let stored = files.filter { !$0.isEmpty }.sorted { $0[0].peer < $1[0].peer }
            return Placement.Coding(scheme: coding.scheme, fragments: stored)
        }
        var previousRoot: CID?
        for use in shard.uses {
            guard let manifest = manifests[use.upload] else { continue }
            if !manifest.isIndex { result.kind = .data }
            if manifest.owner.wantsRepair { result.wantsRepair = true }
            if manifest.owner.isCommitted { result.isCommitted = true }
            if case .upload = manifest.owner { result.isInOpenUpload = true }
            if manifest.isPinned {
                result.isPinned = true
                result.chargedTokens.formUnion(manifest.chargedOwners)
            }
            for root in roots(ofLayer: use.upload, limit: 2) {
                if let previousRoot, previousRoot != root { result.isShared = true }
                previousRoot = root
            }
        }
        return result
    }

    // MARK: - Samples

    func sample(of group: PlacementGroup) -> ShardRecord {
        guard let cid = group.members.first, let shard = shards[cid] else {
            preconditionFailure("a placement group has at least one shard")
        }
        return shard
    }

    /// The shards of a manifest, one by one or by group, whichever is shorter.
    func samples(ofUpload id: UploadID) -> [ShardSample] {
        if let stack = stacks[id] {
            return stack.layers.flatMap { layer -> [ShardSample] in
                guard stack.repeated[layer] != nil else { return samples(ofUpload: layer) }
                return shardCIDs(in: [layer], skipping: stack.repeated, from: 0, limit: .max)
                    .compactMap { shards[$0] }.map { ShardSample($0) }
            }
        }
        guard ungrouped.isEmpty, manifests[id]?.entries.count ?? 0 > placements.groupCount else {
            return shards(ofUpload: id).map { ShardSample($0) }
        }
        return placements.groups { $0.kind != .fragment }.compactMap { group in
            group.uses[id].map { ShardSample(sample(of: group), for: $0) }
        }
    }

    /// The distinct shards of a root's permanent layouts.
    func samples(of root: RootRecord) -> [ShardSample] {
        let layouts = root.permanentLayouts
        if layouts.count == 1 { return samples(ofUpload: root.upload) }
        let cids = Set(layouts.flatMap { shardCIDs(ofUpload: $0.upload) })
        return cids.compactMap { shards[$0] }.map { ShardSample($0) }
    }

    /// The files of a group's sample, resized to the group's smallest and to its largest shard.
    func extremes(of group: PlacementGroup) -> [[ShardRecord]] {
        let originals = files(of: sample(of: group))
        return [group.sizes.lowerBound, group.sizes.upperBound].map { size in
            originals.map { original in
                var file = original
                let layout = file.fragmentOf?.scheme.layout(shardByteCount: size)
                file.description.fileByteCount = layout?.fileByteCount ?? size
                return file
            }
        }
    }

    // MARK: - Searches

    func members(of groups: [PlacementGroup], after: CID?, limit: Int) -> [ShardRecord] {
        PlacementIndex.merge(groups, after: after, limit: limit).compactMap { shards[$0] }
    }

    /// The pinned and restorable roots with a shard in one of the groups.
    func roots(in groups: [PlacementGroup]) -> Set<CID> {
        Set(Set(groups.flatMap(\.uses.keys)).flatMap { roots(ofLayer: $0) })
    }

    func groupsNeedingAttention(lost: Set<PeerID>) -> [PlacementGroup] {
        let unreliable = peers.values.filter { !$0.isReliable }.map(\.peer)
        return placements.irregularGroups(orOn: lost.union(unreliable))
    }
}
