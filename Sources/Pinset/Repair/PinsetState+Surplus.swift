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
        return irregularFiles(search, at: \.hasSeveralCopies, actor: verifier) {
            isLasting($0.description.cid)
        }.mapValues { $0.compactMap(spare) }
    }

    package func hasSurplus(_ file: ShardRecord) -> Bool { !surplusHolders(of: file).isEmpty }

    /// Whether the state accepts `dropSurplus`.
    func acceptsDrop(of file: ShardRecord, on holder: PeerID) -> Bool {
        guard rules.hasPlacementRule else { return hasSurplusInVersion2(file) }
        return (rules.enforcesGuard ? surplusHolders(of: file) : unneededHolders(of: file))
            .contains(
                holder)
    }

    /// The peers of which any one can drop its copy of a file.
    func surplusHolders(of file: ShardRecord) -> [PeerID] {
        let unneeded = unneededHolders(of: file)
        guard !unneeded.isEmpty else { return [] }
        let shard = shard(of: file)
        func canRelease(_ holder: PeerID) -> Bool {
            keepsProtection(shard) { $0.isCopy(of: file, on: holder) }
        }
        let released = unneeded.filter(canRelease)
        guard released.isEmpty, rules.enforcesGuard, file.replacedHolder != nil else {
            return released
        }
        // The guard refuses a move that a rebalance has copied, so the new copy is dropped instead.
        let others = goodHolders(of: file).filter { !file.recentHolders.contains($0) }
        guard others.count >= file.redundancy.targetStrength else { return [] }
        return goodHolders(of: file).filter { !others.contains($0) && canRelease($0) }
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
        let surplus = unneededHolders(of: file, count: goodHolders(of: file).count + 1, under: rule)
        return rule.leastNeeded(of: surplus, recent: [target], fill: fill ?? currentFill)
    }

    private func leastNeededHolder(of file: ShardRecord) -> PeerID? {
        let surplus = surplusHolders(of: file)
        guard surplus.count > 1 else { return surplus.first }
        return rule(for: file, counting: \.isReliable)
            .leastNeeded(of: surplus, recent: file.recentHolders, fill: currentFill)
    }

    private func currentFill(of peer: PeerID) -> Double { peers[peer]?.fill ?? 1 }

    /// The holders that the placement rule can do without. It counts only reliable holders.
    private func unneededHolders(of file: ShardRecord) -> [PeerID] {
        guard file.copies.count > 1, rules.hasPlacementRule || hasSurplusInVersion2(file) else {
            return []
        }
        return unneededHolders(
            of: file, count: goodHolders(of: file).count,
            under: rule(for: file, counting: \.isReliable))
    }

    /// A misplaced file stays until the one that replaces it exists.
    private func unneededHolders(
        of file: ShardRecord, count: Int, under rule: @autoclosure () -> PlacementRule
    ) -> [PeerID] {
        guard count > 1, count > wantedCount(of: file, among: peersThatCount(without: [])) else {
            return []
        }
        let rule = rule()
        guard count > file.redundancy.targetStrength || !rule.lacksFile(file.fileNumber) else {
            return []
        }
        return rule.surplusHolders(of: file.fileNumber)
    }
}
