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
        line.holders.contains { skips(line.file, on: $0) }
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
    /// Collects work from groups of shards, by ascending strength and then roughly by CID. It examines
    /// only as many groups as it needs.
    ///
    /// - Parameters:
    ///   - isWanted: Filters the work of single shards.
    ///   - work: Takes the `files(of:)` a shard. A group is skipped if there is no work for its
    ///     `extremes`.
    func findWork<Work>(
        in groups: [PlacementGroup], lost: Set<PeerID>, limit: Int,
        isWanted: (Work) -> Bool = { _ in true }, _ work: ([ShardRecord]) -> [Work]
    ) -> [Work] {
        var byStrength: [Int: [(first: CID, index: Int)]] = [:]
        for (index, group) in groups.enumerated() {
            let shard = sample(of: group)
            byStrength[strength(of: shard, offline: lost), default: []].append(
                (shard.description.cid, index))
        }
        var found: [Work] = []
        for (_, entries) in byStrength.sorted(by: { $0.key < $1.key }) where found.count < limit {
            var rest = entries.sorted { $0.first < $1.first }[...]
            while found.count < limit, !rest.isEmpty {
                var batch: [PlacementGroup] = []
                while batch.count < limit - found.count, let entry = rest.popFirst() {
                    let group = groups[entry.index]
                    let mayHaveWork =
                        group.members.count == 1
                        || extremes(of: group).contains { !work($0).isEmpty }
                    if mayHaveWork { batch.append(group) }
                }
                var byShard: [CID: [Work]] = [:]
                let cids = lowestMembers(of: batch, limit: limit - found.count) { cid in
                    guard let shard = shards[cid] else { return false }
                    let items = work(files(of: shard)).filter(isWanted)
                    if !items.isEmpty { byShard[cid] = items }
                    return !items.isEmpty
                }
                for cid in cids { found += byShard[cid] ?? [] }
            }
        }
        return Array(found.prefix(limit))
    }

    /// For each holder of a search, its replicas and fragments that need attention.
    ///
    /// - Parameters:
    ///   - actor: The holder that is responsible for a file. It runs for every group, so it must be
    ///     cheap, and it must not depend on the file's size.
    ///   - isIncluded: Runs only until the actor has enough files.
    func irregularFiles(
        _ search: RepairSearch, actor: (ShardRecord) -> PeerID?,
        where isIncluded: (ShardRecord) -> Bool = { _ in true }
    ) -> [PeerID: [ShardRecord]] {
        var groups: [PeerID: [PlacementGroup]] = [:]
        for group in groupsNeedingRepair(lost: search.lost) {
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
