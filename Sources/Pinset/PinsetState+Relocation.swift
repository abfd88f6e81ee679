import Multiformats

/// Moves replicas off peers that a pin's allocations no longer include.
extension PinsetState {
    /// The next misplaced replica that `peer` should copy to an allowed peer. The misplaced one
    /// then becomes surplus.
    package func relocation(by peer: PeerID, skipping skipped: Set<CID> = []) -> CopyMove? {
        guard clusterVersion >= 2 else { return nil }
        let restricted = manifests.filter { $1.root != nil && !$1.policy.userAllocations.isEmpty }
        for (_, manifest) in restricted.sorted(by: { $0.key < $1.key }) {
            for case .sealed(let cid) in manifest.entries where !skipped.contains(cid) {
                guard let shard = shards[cid], copier(of: shard) == peer else { continue }
                if let move = relocation(of: shard) { return move }
            }
        }
        return nil
    }

    private func relocation(of shard: ShardRecord) -> CopyMove? {
        guard let allowed = peersAllowed(for: shard),
            let source = goodHolders(of: shard).first(where: { !allowed.contains($0) }),
            !hasSurplus(shard)
        else { return nil }
        let targets = peersForAnotherCopy(of: shard, lost: [source]).compactMap { peers[$0] }
        return targets.min { $0.fill < $1.fill }.map {
            CopyMove(
                shard: shard.description.cid, fileByteCount: shard.description.fileByteCount,
                from: source, to: $0.peer)
        }
    }

    /// Whether a shard has a misplaced replica although every allowed peer holds one, and those
    /// meet its minimum.
    func hasMisplacedSurplus(_ shard: ShardRecord) -> Bool {
        guard clusterVersion >= 2, let allowed = peersAllowed(for: shard),
            allowed.count >= max(1, shard.replicationMin)
        else { return false }
        return allowed.isStrictSubset(of: goodHolders(of: shard))
    }
}
