import Multiformats
import Pinset

/// Chooses among the copies of a block for a caller that keeps only one (RFC 0049).
extension IndexHandle {
    /// The copy of each block with the highest `CopyRank`; of equal ones, the first that `search`
    /// finds. The search ends at a copy that has the best rank, as all have in a healthy cluster.
    func strongestCopies(of cids: [CID], excluding excluded: Set<CID>) async throws
        -> [IndexedBlock?]
    {
        var found = try await search(cids, excluding: excluded)
        let ranks = try await ranks(of: found)
        for (shard, rank) in ranks where !rank.isBest {
            let positions = found.indices.filter { found[$0]?.location.shard == shard }
            let others = try await strongestCopies(
                of: positions.map { cids[$0] }, excluding: excluded.union([shard]))
            let otherRanks = try await self.ranks(of: others)
            for case (let position, let other?) in zip(positions, others)
            where otherRanks[other.location.shard, default: rank] > rank {
                found[position] = other
            }
        }
        return found
    }

    private func ranks(of blocks: [IndexedBlock?]) async throws -> [CID: CopyRank] {
        let shards = Set(blocks.compactMap { $0?.location.shard })
        let unknown = knownRanks.withLock { known in shards.filter { known[$0] == nil } }
        if !unknown.isEmpty, let driver = layers.first?.catalog.environment.driver {
            let new = try await driver.read(.applied) { [layerIDs] in
                $0.copyRanks(of: unknown, inLayers: layerIDs)
            }
            knownRanks.withLock { $0.merge(new) { known, _ in known } }
        }
        return knownRanks.withLock { known in
            shards.reduce(into: [:]) { ranks, shard in ranks[shard] = known[shard] }
        }
    }
}
