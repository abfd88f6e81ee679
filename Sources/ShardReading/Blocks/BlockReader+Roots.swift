import Multiformats
import Pinset

extension BlockReader {
    /// Some of the pinned roots whose shards hold a block. A root without an index is found only
    /// if this peer has its shard.
    ///
    /// - Throws: If the block cannot be read.
    package func pinnedRoots(containing cid: CID) async throws -> [CID] {
        let dataset = try await open(cid)
        _ = try await dataset.block(cid)
        guard restrictedToken == nil else { return dataset.hints.roots }
        let local = try await searchCatalogue(for: cid)?.roots ?? []
        return dataset.hints.roots + local
    }

    /// Whether a CID is that of a shard of a root. Always false unless the reader is confined.
    package func isShard(_ cid: CID, of root: CID?) async throws -> Bool {
        guard let restrictedToken, let root, cid.codec == .dagCBOR else { return false }
        return try await environment.driver.read { state in
            guard let pin = state.visibleRoot(root, for: restrictedToken) else { return false }
            let layers = state.layers(of: pin.upload)
            return state.shard(cid)?.uses.contains { layers.contains($0.upload) } == true
        }
    }
}
