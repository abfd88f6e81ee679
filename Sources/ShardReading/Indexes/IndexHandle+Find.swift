import Multiformats
import NIOCore
import ShardPlanner

/// The result of a lookup of one block.
struct FoundBlock: Sendable {
    let location: LocatedBlock
    /// The verified bytes, if the skeleton has them.
    let node: ByteBuffer?
    /// The stored index that lists the block, or `nil` if a local copy was searched.
    fileprivate let index: UploadID?

    fileprivate var cacheCost: Int { 512 + (node?.storageCapacity ?? 0) }
}

extension IndexHandle {
    /// Looks up one block, and caches the result. Walks use `locate`, which caches nothing.
    ///
    /// A stored index never changes, so a cached result is valid for exactly the handles that
    /// search that index. It cannot make a removed or hidden block readable.
    func find(_ cid: CID, excluding excluded: Set<CID> = []) async throws -> FoundBlock? {
        guard let cache = layers.first?.catalog.found else { return nil }
        if excluded.isEmpty, let known = cache[cid], !avoids(known.location.shard),
            layers.contains(where: { $0.storedUpload == known.index })
        {
            return known
        }
        guard let block = try await locate([cid], excluding: excluded)[0] else { return nil }
        let found = FoundBlock(
            location: block.location, node: block.entry.hasNode ? try await nodes([block])[0] : nil,
            index: layers.first { $0.layer.id == block.layer }?.storedUpload)
        if found.index != nil { cache.insert(found, for: cid, cost: found.cacheCost) }
        return found
    }
}
