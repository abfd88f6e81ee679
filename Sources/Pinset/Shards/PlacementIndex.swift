import Multiformats
import ShardPlanner

/// The shards that have one placement.
struct PlacementGroup: Sendable {
    /// Sums wrap, so that a removal undoes an addition whatever sizes a command claims.
    struct Tally: Equatable, Sendable {
        private(set) var count = 0
        private(set) var payloadByteCount = 0
        private(set) var storedByteCount = 0
        private(set) var fileByteCount = 0
        private(set) var compressedCount = 0

        mutating func add(_ shard: ShardDescription, times: Int) {
            count += times
            payloadByteCount &+= times * shard.payloadByteCount
            storedByteCount &+= times * shard.storedByteCount
            fileByteCount &+= times * shard.fileByteCount
            if shard.isCompressed { compressedCount += times }
        }
    }

    /// A shard. Members are ordered as their CIDs are, except for those with the same prefix.
    struct Member: Comparable, Sendable {
        let prefix: UInt64
        let number: ShardTable.Number

        /// The first eight bytes of a binary CID.
        static func prefix(of cid: CID) -> UInt64 {
            withUnsafeTemporaryAllocation(byteCount: max(8, cid.byteCount), alignment: 8) { bytes in
                bytes.storeBytes(of: 0, as: UInt64.self)
                cid.write(to: bytes)
                return UInt64(bigEndian: bytes.load(as: UInt64.self))
            }
        }

        static func < (left: Member, right: Member) -> Bool {
            left.prefix == right.prefix ? left.number < right.number : left.prefix < right.prefix
        }
    }

    let id: PlacementIndex.GroupID
    let placement: Placement
    fileprivate(set) var standing: Standing
    /// Bounds on the members' file sizes. They do not shrink when a member leaves.
    fileprivate(set) var sizes: ClosedRange<Int>
    fileprivate(set) var members = SortedSet<Member>()
    fileprivate(set) var total = Tally()
    /// The members that each manifest references.
    fileprivate(set) var uses: [UploadID: Tally] = [:]

    /// That of each member while its holders are up; `nil` for an irregular placement.
    var protection: Protection? {
        switch standing {
        case .regular(let protection), .crowded(let protection): protection
        case .irregular: nil
        }
    }

    fileprivate mutating func count(
        _ shard: ShardDescription, number: ShardTable.Number, uses own: [ShardUse], times: Int
    ) {
        let member = Member(prefix: Member.prefix(of: shard.cid), number: number)
        if times > 0 { members.insert(member) } else { members.remove(member) }
        let size = shard.fileByteCount
        sizes = min(size, sizes.lowerBound)...max(size, sizes.upperBound)
        total.add(shard, times: times)
        for use in own { uses.add(shard, times: times, under: use.upload) }
    }
}

/// Sums over all groups, so that frequent queries visit none.
struct PlacementTotals: Equatable, Sendable {
    fileprivate(set) var dataCount = 0
    /// The data shards that a pin or a draft has.
    fileprivate(set) var pinnedDataCount = 0
    fileprivate(set) var codedCount = 0
    /// Includes the fragments that no peer holds.
    fileprivate(set) var fragmentCount = 0
    /// The shards that count against each owner's quota.
    fileprivate(set) var charged: [String: PlacementGroup.Tally] = [:]
    /// The shards that only each owner's removed pins keep.
    fileprivate(set) var removed: [String: PlacementGroup.Tally] = [:]
    /// The number of pinned shards in regular groups.
    fileprivate(set) var pinned: [Protection: Int] = [:]

    fileprivate mutating func count(_ shard: ShardDescription, at placement: Placement, times: Int)
    {
        if placement.kind == .data { dataCount += times }
        if placement.kind == .data, placement.isPinned { pinnedDataCount += times }
        if !placement.codings.isEmpty { codedCount += times }
        for coding in placement.codings { fragmentCount += times * coding.scheme.fragmentCount }
        for owner in placement.chargedTokens { charged.add(shard, times: times, under: owner) }
        for owner in placement.removedOwners { removed.add(shard, times: times, under: owner) }
    }

    fileprivate mutating func countPinned(_ count: Int, in group: PlacementGroup) {
        guard group.placement.isPinned, case .regular(let protection) = group.standing else {
            return
        }
        let sum = (pinned[protection] ?? 0) + count
        pinned[protection] = sum == 0 ? nil : sum
    }
}

extension Dictionary where Value == PlacementGroup.Tally {
    fileprivate mutating func add(_ shard: ShardDescription, times: Int, under key: Key) {
        var tally = self[key] ?? PlacementGroup.Tally()
        tally.add(shard, times: times)
        self[key] = tally.count == 0 ? nil : tally
    }
}

/// Groups shards by placement. Derived from the shard table, never saved.
///
/// The number of groups depends on the holders and policies, not on the amount of data: 12 peers have
/// 220 ways to hold 3 replicas, and `DiskSets` bounds the ways of many disks. Placements exclude the
/// status of peers, so a failure changes no group. Fragments belong to the group of their shard.
/// Groups are returned in no particular order.
struct PlacementIndex: Sendable {
    typealias GroupID = Int

    private var byID: [GroupID: PlacementGroup] = [:]
    private var ids: [Placement: GroupID] = [:]
    private var nextID = 0
    private var irregular: Set<GroupID> = []
    private var crowded: Set<GroupID> = []
    private var unpinned: Set<GroupID> = []
    private var byHolder: [PeerID: Set<GroupID>] = [:]
    private(set) var totals = PlacementTotals()

    /// All holders, by ID. With the ranking, they decide which groups are misplaced.
    private(set) var topology = Topology()
    private var ranking = Ranking.crowding

    var sites: [Site] { topology.sites }
    var failureDomain: FailureDomain { topology.failureDomain }

    mutating func setSites(_ sites: [Site], in domain: FailureDomain, rankedBy ranking: Ranking) {
        guard sites != self.sites || domain != failureDomain || ranking != self.ranking else {
            return
        }
        topology = Topology(sites, in: domain)
        self.ranking = ranking
        (irregular, crowded, totals.pinned) = ([], [], [:])
        for (id, var group) in byID {
            group.standing = classify(group.placement, as: id)
            totals.countPinned(group.total.count, in: group)
            byID[id] = group
        }
    }

    var groupCount: Int { byID.count }

    subscript(id: GroupID) -> PlacementGroup? { byID[id] }

    /// `nil` for a fragment, and while a command changes the shard.
    func placement(of shard: ShardRecord) -> Placement? {
        shard.group.flatMap { byID[$0]?.placement }
    }

    func groups(where isIncluded: (Placement) -> Bool) -> [PlacementGroup] {
        byID.values.filter { isIncluded($0.placement) }
    }

    /// The shards that have a replica or fragment on a peer.
    func groups(on peer: PeerID) -> [PlacementGroup] {
        (byHolder[peer] ?? []).compactMap { byID[$0] }
    }

    var unpinnedGroups: [PlacementGroup] { unpinned.compactMap { byID[$0] } }

    func groups(onAnyOf peers: Set<PeerID>) -> [PlacementGroup] { groups([], orOn: peers) }

    /// The shards that are irregular, or have a replica or fragment on one of `peers`.
    func irregularGroups(orOn peers: Set<PeerID>) -> [PlacementGroup] {
        groups(irregular, orOn: peers)
    }

    /// The same, and the crowded shards.
    func deviatingGroups(orOn peers: Set<PeerID>) -> [PlacementGroup] {
        groups(irregular.union(crowded), orOn: peers)
    }

    private func groups(_ ids: Set<GroupID>, orOn peers: Set<PeerID>) -> [PlacementGroup] {
        peers.reduce(into: ids) { $0.formUnion(byHolder[$1] ?? []) }.compactMap { byID[$0] }
    }

    private mutating func classify(_ placement: Placement, as id: GroupID) -> Standing {
        let standing = placement.standing(among: topology, rankedBy: ranking)
        switch standing {
        case .regular: break
        case .crowded: crowded.insert(id)
        case .irregular: irregular.insert(id)
        }
        return standing
    }

    /// The group of a placement. A new one must receive a shard of the given size next.
    mutating func group(at placement: Placement, fileByteCount size: Int) -> GroupID {
        if let known = ids[placement] { return known }
        nextID += 1
        ids[placement] = nextID
        let standing = classify(placement, as: nextID)
        byID[nextID] = PlacementGroup(
            id: nextID, placement: placement, standing: standing, sizes: size...size)
        if !placement.isPinned { unpinned.insert(nextID) }
        for peer in placement.holders { byHolder[peer, default: []].insert(nextID) }
        return nextID
    }

    mutating func insert(
        _ shard: ShardDescription, number: ShardTable.Number, uses: [ShardUse], into id: GroupID
    ) {
        count(shard, number: number, uses: uses, in: id, times: 1)
    }

    /// - Parameter shard: Must have the same uses as when it was inserted.
    mutating func remove(_ shard: ShardRecord, number: ShardTable.Number) {
        guard let id = shard.group else { return }
        count(shard.description, number: number, uses: shard.uses, in: id, times: -1)
        guard byID[id]?.members.isEmpty == true, let group = byID.removeValue(forKey: id) else {
            return
        }
        ids[group.placement] = nil
        irregular.remove(id)
        crowded.remove(id)
        unpinned.remove(id)
        for peer in group.placement.holders { byHolder[peer]?.remove(id) }
    }

    /// Shard numbers are not compared, because they differ between processes.
    func hasSameContent(as other: PlacementIndex) -> Bool {
        byID.count == other.byID.count && sites == other.sites && totals == other.totals
            && irregular.count == other.irregular.count && crowded.count == other.crowded.count
            && unpinned.count == other.unpinned.count
            && byID.values.allSatisfy { group in
                guard let id = other.ids[group.placement], let twin = other.byID[id] else {
                    return false
                }
                return group.total == twin.total && group.uses == twin.uses
                    && group.members.elementsEqual(twin.members) { $0.prefix == $1.prefix }
            }
    }

    private mutating func count(
        _ shard: ShardDescription, number: ShardTable.Number, uses: [ShardUse], in id: GroupID,
        times: Int
    ) {
        guard let index = byID.index(forKey: id) else {
            preconditionFailure("a shard belongs to a group that exists")
        }
        byID.values[index].count(shard, number: number, uses: uses, times: times)
        let group = byID.values[index]
        totals.count(shard, at: group.placement, times: times)
        totals.countPinned(times, in: group)
    }
}
