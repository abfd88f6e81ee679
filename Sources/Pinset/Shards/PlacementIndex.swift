import Multiformats
import ShardPlanner

/// The shards that have one placement.
struct PlacementGroup: Sendable {
    /// Sums wrap, so that a removal undoes an addition whatever sizes a command claims.
    struct Tally: Equatable, Sendable {
        private(set) var count = 0
        private(set) var payloadByteCount = 0
        private(set) var fileByteCount = 0

        fileprivate mutating func add(_ shard: ShardDescription, times: Int) {
            count += times
            payloadByteCount &+= times * shard.payloadByteCount
            fileByteCount &+= times * shard.fileByteCount
        }
    }

    let placement: Placement
    /// Bounds on the members' file sizes. They do not shrink when a member leaves.
    fileprivate(set) var sizes: ClosedRange<Int>
    fileprivate(set) var members = SortedSet<CID>()
    fileprivate(set) var total = Tally()
    /// The members that each manifest references.
    fileprivate(set) var uses: [UploadID: Tally] = [:]

    fileprivate mutating func count(_ shard: ShardRecord, times: Int) {
        let size = shard.description.fileByteCount
        sizes = min(size, sizes.lowerBound)...max(size, sizes.upperBound)
        total.add(shard.description, times: times)
        for use in shard.uses {
            uses[use.upload, default: Tally()].add(shard.description, times: times)
            if uses[use.upload]?.count == 0 { uses[use.upload] = nil }
        }
    }
}

/// Groups shards by placement. Derived from the shard table, never saved.
///
/// The number of groups depends on the peers and policies, not on the amount of data: 12 peers have
/// 220 ways to hold 3 replicas. Placements exclude the status of peers, so a failure changes no group.
/// Groups are returned in no particular order.
struct PlacementIndex: Sendable {
    typealias GroupID = Int

    private var byID: [GroupID: PlacementGroup] = [:]
    private var ids: [Placement: GroupID] = [:]
    private var nextID = 0
    /// These two omit fragments, which are repaired through the groups of their shards.
    private var irregular: Set<GroupID> = []
    private var byHolder: [PeerID: Set<GroupID>] = [:]
    private var counts: [ShardKind: Int] = [:]

    /// The labels of all holders, by ID. With the domain, they decide which groups are misplaced.
    private(set) var sites: [Site] = []
    private(set) var failureDomain = FailureDomain.host

    mutating func setSites(_ sites: [Site], failureDomain: FailureDomain) {
        guard sites != self.sites || failureDomain != self.failureDomain else { return }
        (self.sites, self.failureDomain) = (sites, failureDomain)
        let groups = byID.filter { $1.placement.kind != .fragment }
        irregular = Set(
            groups.filter { !$1.placement.isRegular(among: sites, in: failureDomain) }.keys)
    }

    var groupCount: Int { byID.count }

    func count(of kind: ShardKind) -> Int { counts[kind] ?? 0 }

    /// `nil` while a command changes the shard.
    func placement(of shard: ShardRecord) -> Placement? {
        shard.group.flatMap { byID[$0]?.placement }
    }

    /// Whether a shard needs no work as long as its holders are up and not draining.
    func isRegular(_ shard: ShardRecord) -> Bool {
        shard.group.map { !irregular.contains($0) } ?? false
    }

    func groups(where isIncluded: (Placement) -> Bool) -> [PlacementGroup] {
        byID.values.filter { isIncluded($0.placement) }
    }

    /// The groups whose members are files on a peer.
    func groups(on peer: PeerID) -> [PlacementGroup] {
        groups { $0.replicas.contains { $0.peer == peer } }
    }

    /// The shards that are irregular, or have a replica or fragment on one of `peers`.
    func irregularGroups(orOn peers: Set<PeerID>) -> [PlacementGroup] {
        peers.reduce(irregular) { $0.union(byHolder[$1] ?? []) }.compactMap { byID[$0] }
    }

    mutating func insert(_ shard: ShardRecord, at placement: Placement) -> GroupID {
        let id = ids[placement] ?? addGroup(placement, size: shard.description.fileByteCount)
        byID[id]?.members.insert(shard.description.cid)
        count(shard, in: id, placement, times: 1)
        return id
    }

    /// - Parameter shard: Must have the same uses as when it was inserted.
    mutating func remove(_ shard: ShardRecord) {
        guard let id = shard.group, let placement = byID[id]?.placement else { return }
        byID[id]?.members.remove(shard.description.cid)
        count(shard, in: id, placement, times: -1)
        guard byID[id]?.members.isEmpty == true else { return }
        byID[id] = nil
        ids[placement] = nil
        irregular.remove(id)
        for peer in placement.holders { byHolder[peer]?.remove(id) }
    }

    func hasSameContent(as other: PlacementIndex) -> Bool {
        byID.count == other.byID.count && sites == other.sites
            && irregular.count == other.irregular.count
            && byID.values.allSatisfy { group in
                guard let id = other.ids[group.placement], let twin = other.byID[id] else {
                    return false
                }
                return group.total == twin.total && group.uses == twin.uses
                    && group.members.elementsEqual(twin.members)
            }
    }

    /// The lowest `limit` members of some groups that are above `bound` and satisfy a condition.
    static func merge(
        _ groups: [PlacementGroup], after bound: CID? = nil, limit: Int,
        where isIncluded: (CID) -> Bool = { _ in true }
    ) -> [CID] {
        guard limit > 0 else { return [] }
        var found: [CID] = []
        var cutoff: CID?
        for group in groups {
            let start = found.count
            for cid in group.members.elements(after: bound) {
                guard found.count - start < limit, cutoff.map({ cid < $0 }) ?? true else { break }
                if isIncluded(cid) { found.append(cid) }
            }
            if found.count / 2 >= limit {
                found = Array(found.sorted().prefix(limit))
                cutoff = found.last
            }
        }
        return Array(found.sorted().prefix(limit))
    }

    private mutating func addGroup(_ placement: Placement, size: Int) -> GroupID {
        nextID += 1
        ids[placement] = nextID
        byID[nextID] = PlacementGroup(placement: placement, sizes: size...size)
        if placement.kind != .fragment {
            if !placement.isRegular(among: sites, in: failureDomain) { irregular.insert(nextID) }
            for peer in placement.holders { byHolder[peer, default: []].insert(nextID) }
        }
        return nextID
    }

    private mutating func count(
        _ shard: ShardRecord, in id: GroupID, _ placement: Placement, times: Int
    ) {
        byID[id]?.count(shard, times: times)
        counts[placement.kind, default: 0] += times
    }
}
