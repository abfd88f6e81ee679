import Multiformats
import ShardPlanner

/// One shard that stands for `count` shards with the same placement.
struct ShardSample {
    let shard: ShardRecord
    let count: Int
    let payloadByteCount: Int
    let storedByteCount: Int
    let fileByteCount: Int
    let compressedCount: Int

    init(_ shard: ShardRecord, for tally: PlacementGroup.Tally? = nil) {
        self.shard = shard
        count = tally?.count ?? 1
        payloadByteCount = tally?.payloadByteCount ?? shard.description.payloadByteCount
        storedByteCount = tally?.storedByteCount ?? shard.description.storedByteCount
        fileByteCount = tally?.fileByteCount ?? shard.description.fileByteCount
        compressedCount = tally?.compressedCount ?? (shard.description.isCompressed ? 1 : 0)
    }
}

/// Maintains and searches the placement index.
extension PinsetState {
    package func kind(ofShard cid: CID) -> ShardKind? { shards[cid].map { placement(of: $0).kind } }

    // MARK: - Maintenance

    mutating func regroup() {
        let (numbers, files) = placedShards.takeUngrouped()
        assignGroups(to: numbers)
        if effects.changes.shards.isEmpty {
            effects.changes.shards = files
        } else {
            effects.changes.shards.formUnion(files)
        }
    }

    /// Adds shards of the packed table to the index.
    ///
    /// The placement of a coded shard is slow to derive, and follows from its signature and its use.
    /// It is therefore derived once for each distinct pair.
    mutating func assignGroups(to numbers: [ShardTable.Number]) {
        var usages: [UploadID: Int] = [:]
        var distinctUsages: [Placement: Int] = [:]
        var known: [[Int]: PlacementIndex.GroupID] = [:]
        for number in numbers {
            let (shard, uses) = (shards.description(of: number), shards.uses(of: number))
            var key = uses.count == 1 ? shards.packedShard(number).signature : nil
            if key != nil {
                if usages[uses[0].upload] == nil {
                    var usage = Placement(
                        kind: .index, redundancy: .replicas(min: 1, max: 1), replicas: [])
                    add(uses, to: &usage)
                    let next = distinctUsages.count
                    usages[uses[0].upload] = distinctUsages[usage] ?? next
                    if distinctUsages[usage] == nil { distinctUsages[usage] = next }
                }
                key?.append(usages[uses[0].upload] ?? 0)
            }
            var group = key.flatMap { known[$0] }
            if group == nil, let record = shards[shard.cid] {
                group = placedShards.group(
                    at: placement(of: record), fileByteCount: shard.fileByteCount)
                if let key { known[key] = group }
            }
            guard let group else { preconditionFailure("a numbered shard has a record") }
            placedShards.assign(shard, number: number, uses: uses, to: group)
        }
    }

    func placement(of shard: ShardRecord) -> Placement {
        var result = Placement(
            kind: shard.fragmentOf == nil ? .index : .fragment, redundancy: shard.redundancy,
            replicas: Placement.File.all(of: shard))
        guard shard.fragmentOf == nil else { return result }
        result.codings = shard.codings.map { coding in
            let files = fragments(of: coding).map(Placement.File.all)
            let stored = files.filter { !$0.isEmpty }.sorted { $0[0].peer < $1[0].peer }
            return Placement.Coding(code: coding.code, fragments: stored)
        }
        add(shard.uses, to: &result)
        return result
    }

    private func add(_ uses: [ShardUse], to result: inout Placement) {
        result.demands = collectDemands(of: uses)
        var previousRoot: CID?
        for use in uses {
            guard let manifest = manifests[use.upload] else { continue }
            if !manifest.isIndex { result.kind = .data }
            if manifest.owner.wantsRepair { result.wantsRepair = true }
            if manifest.owner.isCommitted { result.isCommitted = true }
            if case .upload = manifest.owner { result.isInOpenUpload = true }
            if manifest.isPinned {
                result.isPinned = true
                result.chargedTokens.formUnion(manifest.chargedOwners)
            }
            result.removedOwners.formUnion(manifest.removedOwners)
            for root in roots(ofLayer: use.upload, limit: 2) {
                if let previousRoot, previousRoot != root { result.isShared = true }
                previousRoot = root
            }
        }
        if result.isPinned { result.removedOwners = [] }
    }

    // MARK: - Samples

    func sample(of group: PlacementGroup) -> ShardRecord {
        guard let shard = shards[firstShard(of: group)] else {
            preconditionFailure("a numbered shard has a record")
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
        return placements.groups { _ in true }.compactMap { group in
            group.uses[id].map { ShardSample(sample(of: group), for: $0) }
        }
    }

    /// The files of a group's sample, resized to the group's smallest and to its largest shard.
    func extremes(of group: PlacementGroup) -> [[ShardRecord]] {
        let originals = files(of: sample(of: group))
        return [group.sizes.lowerBound, group.sizes.upperBound].map { size in
            originals.map { original in
                var file = original
                let layout = file.fragmentOf?.code.layout(shardByteCount: size)
                file.description.fileByteCount = layout?.fileByteCount ?? size
                return file
            }
        }
    }

    // MARK: - Searches

    func members(of groups: [PlacementGroup], after: CID?, limit: Int) -> [ShardRecord] {
        lowestMembers(of: groups, after: after, limit: limit).compactMap { shards[$0] }
    }

    func cids(in group: PlacementGroup) -> [CID] { group.members.map(cid(of:)) }

    func firstShard(of group: PlacementGroup) -> CID {
        guard let member = group.members.first else {
            preconditionFailure("a placement group has at least one shard")
        }
        return cid(of: member)
    }

    func lazyShards(in group: PlacementGroup) -> AnySequence<CID> {
        AnySequence(group.members.lazy.map(cid(of:)))
    }

    /// The smallest first.
    func shardsBySize(in group: PlacementGroup) -> AnySequence<CID> {
        let sized = group.members.map { (shards.description(of: $0.number).fileByteCount, $0) }
        return AnySequence(sized.sorted(by: <).lazy.map { cid(of: $0.1) })
    }

    private func cid(of member: PlacementGroup.Member) -> CID {
        shards.description(of: member.number).cid
    }

    /// Passes the replicas and fragments that a peer has of a group's first shards to `body`.
    func forEachFile(
        on peer: PeerID, in group: PlacementGroup, shardLimit: Int = .max, _ body: (CID) -> Void
    ) {
        guard let holder = shards.holders.number(of: peer) else { return }
        for member in group.members.prefix(shardLimit) {
            shards.packedShard(member.number).forEachFile(on: holder, body)
        }
    }

    /// The lowest `limit` members of some groups that are above `bound` and satisfy a condition.
    func lowestMembers(
        of groups: [PlacementGroup], after bound: CID? = nil, limit: Int,
        where isIncluded: (CID) -> Bool = { _ in true }
    ) -> [CID] {
        var page = LowestCIDs(after: bound, limit: limit)
        let lowest = bound.map(PlacementGroup.Member.prefix) ?? 0
        for group in groups where limit > 0 {
            var (count, last) = (0, page.cutoff.map(PlacementGroup.Member.prefix) ?? .max)
            for member in group.members.elements(skipping: { $0.prefix < lowest }) {
                guard member.prefix <= last else { break }
                let cid = cid(of: member)
                guard page.accepts(cid), isIncluded(cid) else { continue }
                page.insert(cid)
                count += 1
                if count == limit { last = member.prefix }
            }
        }
        return page.sorted
    }

    /// The lowest `limit` replicas and fragments on a peer that are above `bound`.
    ///
    /// Fragments are not ordered, which would take memory for each, so every page visits them all.
    func lowestFiles(on peer: PeerID, after bound: CID?, limit: Int) -> [CID] {
        var page = LowestCIDs(after: bound, limit: limit)
        var replicated: [PlacementGroup] = []
        for group in placements.groups(on: peer) {
            if group.placement.codings.isEmpty {
                replicated.append(group)
            } else {
                forEachFile(on: peer, in: group) { if page.accepts($0) { page.insert($0) } }
            }
        }
        for cid in lowestMembers(of: replicated, after: bound, limit: limit) { page.insert(cid) }
        return page.sorted
    }

    /// The pinned and restorable roots with a shard in one of the groups.
    func roots(in groups: [PlacementGroup]) -> Set<CID> {
        Set(Set(groups.flatMap(\.uses.keys)).flatMap { roots(ofLayer: $0) })
    }

    /// The shards that may lack a file, have one too many, or have the wrong form.
    func groupsNeedingRepair(lost: Set<PeerID>) -> [PlacementGroup] {
        placements.irregularGroups(orOn: lost.union(unreliableHolders))
    }

    /// The same, and those that only need to be spread.
    func groupsNeedingAttention(lost: Set<PeerID>) -> [PlacementGroup] {
        placements.deviatingGroups(orOn: lost.union(unreliableHolders))
    }

    private var unreliableHolders: [PeerID] { peers.values.filter { !$0.isReliable }.map(\.peer) }
}

/// Selects a page of CIDs that arrive in any order.
private struct LowestCIDs {
    private let bound: CID?
    private let limit: Int
    private var found: [CID] = []
    /// No higher CID is on the page.
    private(set) var cutoff: CID?

    init(after bound: CID?, limit: Int) {
        self.bound = bound
        self.limit = max(0, limit)
    }

    var sorted: [CID] { Array(found.sorted().prefix(limit)) }

    func accepts(_ cid: CID) -> Bool {
        bound.map { $0 < cid } ?? true && cutoff.map { cid < $0 } ?? true
    }

    mutating func insert(_ cid: CID) {
        found.append(cid)
        guard found.count / 2 >= limit else { return }
        found = sorted
        cutoff = found.last
    }
}
