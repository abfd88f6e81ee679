import Multiformats

/// Moves replicas off peers that a pin's allocations no longer include.
extension PinsetState {
    /// The next misplaced replica that `peer` should copy to an allowed peer. The misplaced one
    /// then becomes surplus.
    package func relocation(by peer: PeerID, skipping skipped: Set<CID> = []) -> CopyMove? {
        guard clusterVersion >= 2 else { return nil }
        let misplaced = irregularFiles(on: peer, skipping: skipped, limit: 1) { file in
            copier(of: file) == peer && isNeededByRoot(file.description.cid)
                && relocation(of: file) != nil
        }
        return misplaced.first.flatMap { relocation(of: $0) }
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
