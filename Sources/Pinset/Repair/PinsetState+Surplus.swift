import Multiformats
import ShardPlanner

/// Finds the files that a shard can do without.
extension PinsetState {
    /// One surplus file of each shard, which a holder is to drop after it has verified its own.
    package func surplusCopies(_ search: RepairSearch) -> [PeerID: [PeerCopy]] {
        func verifier(_ file: ShardRecord) -> PeerID? {
            guard let holder = leastNeededHolder(of: file) else { return nil }
            return goodHolders(of: file).first { $0 != holder }
        }
        func spare(_ file: ShardRecord) -> PeerCopy? {
            leastNeededHolder(of: file).flatMap { file.copy(on: $0) }.map {
                PeerCopy(shard: file.description.cid, peer: $0.peer, generation: $0.generation)
            }
        }
        return irregularFiles(search, actor: verifier) { isLasting($0.description.cid) }
            .mapValues { $0.compactMap(spare) }
    }

    package func hasSurplus(_ file: ShardRecord) -> Bool { !surplusHolders(of: file).isEmpty }

    /// The peers of which any one can drop its copy of a file.
    func surplusHolders(of file: ShardRecord) -> [PeerID] {
        guard file.copies.count > 1, clusterVersion >= 3 || hasSurplusInVersion2(file) else {
            return []
        }
        return surplusHolders(
            of: file, count: goodHolders(of: file).count,
            under: rule(for: file, counting: \.isReliable))
    }

    /// The holder that would drop its copy of a file after `target` has received one.
    ///
    /// - Parameters:
    ///   - source: The holder that a rebalance is to free.
    ///   - fill: The used share of each peer's capacity; by default the current one.
    func holder(
        of file: ShardRecord, replacedBy target: PeerID, freeing source: PeerID? = nil,
        fill: ((PeerID) -> Double)? = nil
    ) -> PeerID? {
        guard let site = peers[target]?.site else { return nil }
        let rule = rule(for: file, replacing: source, counting: \.isReliable)
            .adding(PlacementRule.File(site, number: file.fileNumber))
        let surplus = surplusHolders(of: file, count: goodHolders(of: file).count + 1, under: rule)
        return rule.leastNeeded(of: surplus, recent: [target], fill: fill ?? currentFill)
    }

    private func leastNeededHolder(of file: ShardRecord) -> PeerID? {
        let surplus = surplusHolders(of: file)
        guard surplus.count > 1 else { return surplus.first }
        return rule(for: file, counting: \.isReliable)
            .leastNeeded(of: surplus, recent: file.recentHolders, fill: currentFill)
    }

    private func currentFill(of peer: PeerID) -> Double { peers[peer]?.fill ?? 1 }

    /// A misplaced file stays until the one that replaces it exists.
    private func surplusHolders(
        of file: ShardRecord, count: Int, under rule: PlacementRule
    ) -> [PeerID] {
        let wanted = max(1, wantedCount(of: file, among: peersThatCount(without: [])))
        guard count > wanted,
            count > file.redundancy.targetStrength || !rule.lacksFile(file.fileNumber)
        else { return [] }
        return rule.surplusHolders(of: file.fileNumber)
    }
}
