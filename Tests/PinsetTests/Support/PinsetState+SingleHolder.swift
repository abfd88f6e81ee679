import Multiformats
import Pinset

/// The repair queries for one holder.
extension PinsetState {
    func shardsToCopy(
        from peer: PeerID, lost: Set<PeerID>, overdue: Set<CID> = [], skipping: Set<CID> = [],
        limit: Int
    ) -> [ShardRecord] {
        shardsToCopy(search(peer, lost, overdue, skipping, limit))[peer] ?? []
    }

    func shardsToMend(
        by peer: PeerID, lost: Set<PeerID> = [], overdue: Set<CID> = [], skipping: Set<CID>,
        limit: Int
    ) -> [ShardRecord] {
        shardsToMend(search(peer, lost, overdue, skipping, limit))[peer] ?? []
    }

    /// The number of holders ahead of `peer` for each file.
    func shardsLeftToOthers(by peer: PeerID, lost: Set<PeerID>) -> [CID: Int] {
        var plans = RepairPlans(workLimit: .max)
        return repairLines(joinedBy: [peer], lost: lost, plans: &plans).reduce(into: [:]) {
            $0[$1.file] = $1.holders.firstIndex(of: peer)
        }
    }

    func fragmentsToRebuild(_ search: RepairSearch) -> [PeerID: [FragmentRepair]] {
        var plans = RepairPlans(workLimit: .max)
        return fragmentsToRebuild(search, plans: &plans)
    }

    func fragmentsToRebuild(by peer: PeerID, lost: Set<PeerID>, limit: Int) -> [FragmentRepair] {
        fragmentsToRebuild(RepairSearch(by: [peer], lost: lost, limit: limit))[peer] ?? []
    }

    func conversions(by peer: PeerID, lost: Set<PeerID>, limit: Int) -> [Conversion] {
        var plans = RepairPlans(workLimit: .max)
        let search = RepairSearch(by: [peer], lost: lost, limit: limit)
        return conversions(search, plans: &plans)[peer] ?? []
    }

    func damagedCopies(toDropBy peer: PeerID, lost: Set<PeerID>, limit: Int) -> [PeerCopy] {
        damagedCopies(RepairSearch(by: [peer], lost: lost, limit: limit))[peer] ?? []
    }

    func surplusCopies(toDropBy peer: PeerID, limit: Int) -> [PeerCopy] {
        surplusCopies(RepairSearch(by: [peer], limit: limit))[peer] ?? []
    }

    func relocation(by peer: PeerID, lost: Set<PeerID> = []) -> Relocation? {
        relocations(RepairSearch(by: [peer], lost: lost, limit: 1))[peer]?.first
    }

    func moveToMake(
        by peer: PeerID, after arrived: [CopyMove] = [], skipping: Set<CID> = []
    ) -> CopyMove? {
        var scan = BalanceScan()
        return scan.next(search(peer, [], [], skipping, 1), after: arrived, in: self)[peer]?.first
    }

    private func search(
        _ peer: PeerID, _ lost: Set<PeerID>, _ overdue: Set<CID>, _ skipped: Set<CID>, _ limit: Int
    ) -> RepairSearch {
        RepairSearch(
            by: [peer], lost: lost, overdue: [peer: overdue], skipping: [peer: skipped],
            limit: limit)
    }
}
