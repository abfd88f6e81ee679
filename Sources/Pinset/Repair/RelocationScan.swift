import Multiformats
import ShardPlanner

/// Searches the misplaced shards for moves, with a bounded amount of work in each call.
///
/// It remembers which holder has the next move of each placement group. A group without a move is
/// examined again only when it gains a shard, a holder gains space, or the members change.
package struct RelocationScan: Sendable {
    private struct Verdict {
        /// Together they tell the group from one that has its ID in another copy of the state.
        let firstMember: UInt64
        let shardCount: Int
        /// `nil` if no move is possible.
        let actor: PeerID?
    }

    /// The placements that one call examines, among up to 240 holders.
    private let examinationLimit: Int
    /// The placements that all calls have examined.
    package private(set) var examinedCount = 0
    /// Whether the last call stopped at the limit.
    package private(set) var isInterrupted = false
    private var verdicts: [PlacementIndex.GroupID: Verdict] = [:]
    private var members: RepairMembers?
    /// The least space that each holder has had since the oldest verdict.
    private var space: [Int] = []

    package init(examinationLimit: Int = 24) { self.examinationLimit = examinationLimit }

    /// The next file that each holder is to copy to a better place.
    package mutating func next(
        _ search: RepairSearch, avoiding avoided: Set<PeerID>, in state: PinsetState
    ) -> [PeerID: Relocation] {
        let groups = state.groupsNeedingAttention(lost: search.lost)
        forgetOutdatedVerdicts(on: groups, lost: search.lost, in: state)
        let start = examinedCount
        var found: [PeerID: Relocation] = [:]
        // An examination takes time for each holder.
        let limit = max(1, examinationLimit / ((state.spread.sites.count - 1) / 240 + 1))
        isInterrupted = false
        for group in candidates(among: groups, for: search, in: state) {
            if let actor = verdicts[group.id]?.actor, found[actor] != nil { continue }
            guard examinedCount - start < limit else {
                isInterrupted = true
                break
            }
            examinedCount += 1
            guard let step = examine(group, search, in: state),
                let actor = state.copier(of: step.file), search.holders.contains(actor),
                found[actor] == nil
            else { continue }
            found[actor] = state.relocation(taking: step, avoiding: avoided)
        }
        return found
    }

    private mutating func forgetOutdatedVerdicts(
        on groups: [PlacementGroup], lost: Set<PeerID>, in state: PinsetState
    ) {
        let current = RepairMembers(of: state, lost: lost)
        let free = Self.space(for: groups, in: state)
        if current != members || free.count != space.count || zip(free, space).contains(where: >) {
            verdicts = [:]
        }
        members = current
        space = free
        verdicts = groups.reduce(into: [:]) { valid, group in
            guard let verdict = verdicts[group.id], verdict.shardCount == group.members.count,
                verdict.firstMember == group.members.first?.prefix
            else { return }
            valid[group.id] = verdict
        }
    }

    /// What each holder offers to repair and to drains, as far as it matters for these shards.
    private static func space(for groups: [PlacementGroup], in state: PinsetState) -> [Int] {
        let largest = groups.map(\.sizes.upperBound).max() ?? 0
        let holders = state.holders
        let isDraining = holders.contains(where: \.isDraining)
        let offered =
            holders.map(\.freeByteCount) + (isDraining ? holders.map(\.spareByteCount) : [])
        return offered.map { max(0, min($0, largest)) }
    }

    /// The groups that may have a move for the search, by their first shards.
    private func candidates(
        among groups: [PlacementGroup], for search: RepairSearch, in state: PinsetState
    ) -> [PlacementGroup] {
        let open = groups.filter { group in
            verdicts[group.id].map { $0.actor.map(search.holders.contains) == true } ?? true
        }
        let firstShards = open.map(state.firstShard(of:))
        return open.indices.sorted { firstShards[$0] < firstShards[$1] }.map { open[$0] }
    }

    /// - Returns: The step for a shard of the group that the search does not skip.
    private mutating func examine(
        _ group: PlacementGroup, _ search: RepairSearch, in state: PinsetState
    ) -> PinsetState.RelocationStep? {
        let extremes = state.extremes(of: group)
        func step(_ files: [ShardRecord]) -> PinsetState.RelocationStep? {
            state.relocationStep(for: files, lost: search.lost)
        }
        var actor: PeerID?
        defer {
            verdicts[group.id] = Verdict(
                firstMember: group.members.first?.prefix ?? 0, shardCount: group.members.count,
                actor: actor)
        }
        guard group.placement.wantsRepair, step(extremes[0]) != nil else { return nil }
        // If the largest shard fits nowhere, only the smallest one is certain to tell.
        let doAllFit = group.sizes.count == 1 || step(extremes[1]) != nil
        for cid in doAllFit ? state.lazyShards(in: group) : state.shardsBySize(in: group) {
            guard state.isLasting(cid), let shard = state.shards[cid] else { continue }
            guard let found = step(state.files(of: shard)) else { return nil }
            actor = state.copier(of: found.file)
            if actor.map({ search.skips(found.file.description.cid, on: $0) }) != true {
                return found
            }
        }
        return nil
    }
}
