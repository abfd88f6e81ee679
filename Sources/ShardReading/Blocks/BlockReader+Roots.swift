import Multiformats

extension BlockReader {
    /// Some of the pinned roots whose shards hold a block. A root without an index is found only
    /// if this peer has its shard.
    ///
    /// - Throws: If the block cannot be read.
    package func pinnedRoots(containing cid: CID) async throws -> [CID] {
        let dataset = try await open(cid)
        _ = try await dataset.block(cid)
        let local = try await searchCatalogue(for: cid)?.roots ?? []
        return dataset.hints.roots + local
    }
}
