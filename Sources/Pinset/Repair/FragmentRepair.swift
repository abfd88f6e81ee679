import Multiformats
import ShardPlanner

/// A lost or corrupt fragment that the remaining ones can restore.
package struct FragmentRepair: Equatable, Sendable {
    package var shard: ShardDescription
    package var coding: ShardCoding
    package var number: Int
    package var fragment: ShardDescription
}

extension PinsetState {
    /// The fragments that each holder is to rebuild and hold, those of the most endangered shards
    /// first.
    package func fragmentsToRebuild(_ search: RepairSearch, plans: inout RepairPlans)
        -> [PeerID: [FragmentRepair]]
    {
        search.distribute(
            fragmentRepairs(lost: search.lost, ignoring: search.ignores, plans: &plans))
    }

    /// Corrupt fragments count, because their intact cells may complete every row.
    private func mayDecode(_ coding: ShardCoding, offline: Set<PeerID>) -> Bool {
        let present = fragments(of: coding).count { file in
            file.copies.contains { !offline.contains($0.peer) }
        }
        return present >= coding.scheme.dataCount
    }

    func fragmentRepairs(
        lost: Set<PeerID>, ignoring ignores: (RepairLine) -> Bool = { _ in false },
        plans: inout RepairPlans
    ) -> [Assignment<FragmentRepair>] {
        let groups = groupsNeedingRepair(lost: lost).filter { lacksFragment($0.placement, lost) }
        guard !groups.isEmpty else {
            plans.rebuilds.clear()
            return []
        }
        let (offline, repairers) = (downPeers.union(lost), activeRepairers)
        plans.rebuilds.beginSearch(lost: lost, repairers: repairers, in: self)
        return findWork(
            in: groups, lost: lost, limit: Self.repairWindow, isWanted: { !ignores($0.line) },
            { files in
                plans.rebuilds.work(for: files) {
                    fragmentRepairs(of: files, lost: lost, offline: offline, repairers: repairers)
                }
            })
    }

    private func lacksFragment(_ placement: Placement, _ lost: Set<PeerID>) -> Bool {
        placement.codings.contains { coding in
            let intact = coding.fragments.count { copies in
                copies.contains { $0.isGood && !lost.contains($0.peer) }
            }
            return intact < coding.scheme.fragmentCount
        }
    }

    /// - Parameter files: The `files(of:)` a shard.
    private func fragmentRepairs(
        of files: [ShardRecord], lost: Set<PeerID>, offline: Set<PeerID>,
        repairers: [CID: Set<PeerID>]
    ) -> [Assignment<FragmentRepair>] {
        let shard = files[0]
        var tasks: [Assignment<FragmentRepair>] = []
        var planned: [PlacementRule.File] = []
        for file in files where !file.hasGoodCopy(outside: lost) {
            guard let position = file.fragmentOf, let coding = shard.coding(position.code),
                mayDecode(coding, offline: offline), isNeeded(position.shard)
            else { continue }
            let line = pullers(of: file, lost: lost, repairers: repairers, planned: planned)
            guard let first = line.holders.first.flatMap({ peers[$0] }) else { continue }
            planned.append(PlacementRule.File(first.site, number: position.number))
            let repair = FragmentRepair(
                shard: shard.description, coding: coding, number: position.number,
                fragment: file.description)
            tasks.append(Assignment(work: repair, line: line))
        }
        return tasks
    }
}
