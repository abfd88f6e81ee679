import Multiformats
import ShardPlanner

/// The parameters of a repair query. One search serves all holders of a daemon, so its cost does not
/// grow with the number of disks.
package struct RepairSearch: Sendable {
    package var holders: Set<PeerID>
    /// Holders whose files no longer count. One that is within the grace period is not among them.
    package var lost: Set<PeerID>
    /// For each holder, the files that those ahead of it have not repaired in time.
    package var overdue: [PeerID: Set<CID>]
    /// For each holder, the files to leave out.
    package var skipped: [PeerID: Set<CID>]
    /// The most results for each holder.
    package var limit: Int

    package init(
        by holders: Set<PeerID>, lost: Set<PeerID> = [], overdue: [PeerID: Set<CID>] = [:],
        skipping skipped: [PeerID: Set<CID>] = [:], limit: Int
    ) {
        self.holders = holders
        self.lost = lost
        self.overdue = overdue
        self.skipped = skipped
        self.limit = limit
    }

    func skips(_ cid: CID, on holder: PeerID) -> Bool { skipped[holder]?.contains(cid) == true }

    /// The overdue files that a holder does not skip, by CID.
    func takenOver(by holder: PeerID) -> [CID] {
        (overdue[holder] ?? []).subtracting(skipped[holder] ?? []).sorted()
    }

    /// Whether a task is outside the search, because its first holder has postponed it and no
    /// other one is to take it over.
    func ignores(_ line: RepairLine) -> Bool {
        skipped.contains { $0.value.contains(line.file) && line.holders.contains($0.key) }
            && !line.holders.contains { isDue(line, on: $0) }
    }

    func distribute<Work>(_ tasks: [Assignment<Work>]) -> [PeerID: [Work]] {
        collect { holder in
            tasks.filter { isDue($0.line, on: holder) }.prefix(limit).map(\.work)
        }
    }

    /// Omits the holders without a result.
    func collect<Work>(_ work: (PeerID) -> [Work]) -> [PeerID: [Work]] {
        holders.reduce(into: [:]) { found, holder in
            let items = work(holder)
            if !items.isEmpty { found[holder] = items }
        }
    }

    private func isDue(_ line: RepairLine, on holder: PeerID) -> Bool {
        guard holders.contains(holder), !skips(line.file, on: holder) else { return false }
        return line.holders.first == holder
            || overdue[holder]?.contains(line.file) == true && line.holders.contains(holder)
    }
}

extension PinsetState {
    /// Collects work from groups of shards, by ascending strength and then by CID. It examines only
    /// as many shards as it needs.
    ///
    /// - Parameters:
    ///   - isWanted: Filters the work of single shards.
    ///   - work: Takes the `files(of:)` a shard, and returns `nil` to end the search. A group is
    ///     skipped if there is no work for its `extremes`.
    func findWork<Work>(
        in groups: [PlacementGroup], lost: Set<PeerID>, limit: Int,
        isWanted: (Work) -> Bool = { _ in true }, _ work: ([ShardRecord]) -> [Work]?
    ) -> [Work] {
        let byStrength = Dictionary(grouping: groups) {
            strength(of: sample(of: $0), offline: lost)
        }
        var found: [Work] = []
        for (_, equal) in byStrength.sorted(by: { $0.key < $1.key }) where found.count < limit {
            let isComplete = visitShards(of: equal, pageSize: limit, work) { items in
                found += items.filter(isWanted)
                return found.count < limit
            }
            guard isComplete else { break }
        }
        return Array(found.prefix(limit))
    }

    /// Passes the work of each shard to `consume`, by CID, until that returns `false`.
    ///
    /// - Returns: Whether it has reached the end.
    private func visitShards<Work>(
        of groups: [PlacementGroup], pageSize: Int, _ work: ([ShardRecord]) -> [Work]?,
        consume: ([Work]) -> Bool
    ) -> Bool {
        var open = Dictionary(uniqueKeysWithValues: groups.map { ($0.id, $0) })
        var withWork: Set<PlacementIndex.GroupID> = []
        var page = lowestMembers(of: groups, limit: pageSize)
        while let last = page.last {
            for cid in page {
                guard let id = shards.number(ofShard: cid).flatMap(shards.group(of:)),
                    let group = open[id], let shard = shards[cid]
                else { continue }
                guard let items = work(files(of: shard)), consume(items) else { return false }
                if !items.isEmpty { withWork.insert(id) }
                guard !withWork.contains(id) else { continue }
                let others = group.sizes.count == 1 ? [] : extremes(of: group).map(work)
                guard others.allSatisfy({ $0 != nil }) else { return false }
                if others.contains(where: { $0?.isEmpty == false }) {
                    withWork.insert(id)
                } else {
                    open[id] = nil
                }
            }
            page = lowestMembers(of: Array(open.values), after: last, limit: pageSize)
        }
        return true
    }

    /// For each holder of a search, its replicas and fragments that need attention.
    ///
    /// - Parameters:
    ///   - mayApply: Rules out groups without loading their files.
    ///   - actor: The holder that is responsible for a file. It runs for every group, so it must be
    ///     cheap, and it must not depend on the file's size.
    ///   - isIncluded: Runs only until the actor has enough files.
    func irregularFiles(
        _ search: RepairSearch, at mayApply: (Placement) -> Bool, actor: (ShardRecord) -> PeerID?,
        where isIncluded: (ShardRecord) -> Bool = { _ in true }
    ) -> [PeerID: [ShardRecord]] {
        var groups: [PeerID: [PlacementGroup]] = [:]
        for group in groupsNeedingRepair(lost: search.lost) where mayApply(group.placement) {
            let actors = files(of: sample(of: group)).compactMap(actor)
            for holder in search.holders.intersection(actors) {
                groups[holder, default: []].append(group)
            }
        }
        return search.collect { holder in
            findWork(
                in: groups[holder] ?? [], lost: search.lost, limit: search.limit,
                isWanted: { !search.skips($0.description.cid, on: holder) }
            ) { (files: [ShardRecord]) in files.filter { actor($0) == holder && isIncluded($0) } }
        }
    }
}
