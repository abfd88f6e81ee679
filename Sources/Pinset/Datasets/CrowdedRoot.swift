import Multiformats
import ShardPlanner

/// An index of the claims on a root that has many, so that a change to one does not visit the others.
/// Derived from them, never saved.
struct CrowdedRoot: Sendable {
    /// A root with more claims has this index. Its root record holds this many of them.
    static let threshold = 8

    private struct Keyed<Key: Comparable & Sendable>: Comparable, Sendable {
        let key: Key
        let id: ClaimID

        static func < (left: Self, right: Self) -> Bool {
            (left.key, left.id) < (right.key, right.id)
        }
    }

    /// What `RootRecord.summarize` distinguishes among the claims of one owner.
    private struct Kind: Equatable, Sendable {
        let policy: AllocationPolicy
        let isLive: Bool
        let isVersion: Bool
        let isShared: Bool
        let hasDeadline: Bool

        init(_ claim: Claim) {
            policy = claim.options.policy
            isLive = claim.isLive
            isVersion = claim.version != nil
            isShared = claim.isTagged || claim.wasShared
            hasDeadline = claim.deadline != nil
        }
    }

    private struct Group: Sendable {
        let kind: Kind
        var byRank = SortedSet<ClaimKey>()
        var byDeadline = SortedSet<Keyed<LogTime>>()
        var byDataset = SortedSet<Keyed<DatasetID>>()
        var overheadByteCount = 0

        mutating func update(_ claim: Claim, isMember: Bool) {
            byRank.update(ClaimKey(claim), isMember: isMember)
            if let time = claim.deadline {
                byDeadline.update(Keyed(key: time, id: claim.id), isMember: isMember)
            }
            if let dataset = claim.version?.dataset {
                byDataset.update(Keyed(key: dataset, id: claim.id), isMember: isMember)
            }
            overheadByteCount += (isMember ? 1 : -1) * Charge(recordOf: claim).overheadByteCount
        }
    }

    private var groups: [String?: [Group]] = [:]
    private var changedAt: [ClaimID: LogIndex] = [:]
    private var changes = SortedSet<Keyed<LogIndex>>()

    /// Of each owner and kind: the newest claim, the one that lasts longest, and one of another
    /// dataset if there is any.
    var representatives: Set<ClaimID> {
        let extremes = groups.values.joined().flatMap { group -> [ClaimID?] in
            [
                group.byRank.first?.id, group.byDeadline.last?.id, group.byDataset.first?.id,
                group.byDataset.last?.id,
            ]
        }
        return Set(extremes.compactMap(\.self))
    }

    /// What the records of the live claims count against the quotas of their owners.
    var overheads: [PinOverheads.Item] {
        groups.flatMap { owner, groups -> [PinOverheads.Item] in
            guard let owner else { return [] }
            return groups.filter(\.kind.isLive).map { (owner, $0.overheadByteCount) }
        }
    }

    func claims(changedAfter index: LogIndex) -> [ClaimID] {
        changes.elements { $0.key <= index }.map(\.id)
    }

    mutating func insert(_ claim: Claim, at index: LogIndex) {
        update(claim, isMember: true)
        noteChange(of: claim.id, at: index)
    }

    mutating func remove(_ claim: Claim) {
        update(claim, isMember: false)
        noteChange(of: claim.id, at: nil)
    }

    /// - Parameter index: `nil` forgets the claim.
    mutating func noteChange(of id: ClaimID, at index: LogIndex?) {
        if let previous = changedAt[id] { changes.remove(Keyed(key: previous, id: id)) }
        changedAt[id] = index
        if let index { changes.insert(Keyed(key: index, id: id)) }
    }

    private mutating func update(_ claim: Claim, isMember: Bool) {
        let kind = Kind(claim)
        var own = groups.removeValue(forKey: claim.owner) ?? []
        let position = own.firstIndex { $0.kind == kind } ?? own.count
        if position == own.count { own.append(Group(kind: kind)) }
        own[position].update(claim, isMember: isMember)
        if own[position].byRank.isEmpty { own.remove(at: position) }
        if !own.isEmpty { groups[claim.owner] = own }
    }
}

extension SortedSet {
    fileprivate mutating func update(_ element: Element, isMember: Bool) {
        if isMember { insert(element) } else { remove(element) }
    }
}

extension PinsetState {
    /// Some of the claims on a root, newest first. They include the newest one and every combination
    /// of owner, policy, liveness and sharing, the latest deadlines, and two datasets if there are.
    func representativeClaims(on root: CID) -> [Claim] {
        guard let ids = catalog.crowdedRoots[root]?.representatives else { return claims(on: root) }
        return ids.compactMap(claim).sorted { $0.isNewer(than: $1) }
    }

    /// Claims for which `RootRecord.summarize` has the same result as for all.
    func claims(summarizing record: RootRecord) -> [Claim] {
        let namesClaims = record.layouts.compactMap(\.claims).contains {
            !$0.keepers.isEmpty || !$0.users.isEmpty
        }
        return namesClaims ? claims(on: record.root) : representativeClaims(on: record.root)
    }
}
