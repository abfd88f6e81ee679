import Importer
import Multiformats
import Pinset

extension BlockReader {
    /// Whether a block is stored only so that a removed root can be restored.
    ///
    /// Except for the removed root itself, a block counts as pinned if a pinned root uses its
    /// shard. The catalogues need not cover coded shards, which are read only through pinned roots.
    package func isRemoved(_ cid: CID) async throws -> Bool {
        let isSettled = try await environment.driver.read {
            !$0.hasRemovedRoots || $0.root(cid) != nil
        }
        if isSettled { return false }
        if let data = cid.identityData { return try await linksToRemovedBlock(cid, data) }
        let local = try await searchCatalogue(for: cid)
        if try await isPinned(cid, by: local?.roots ?? []) { return false }
        if try await isPinned(cid, by: rootsInLocalIndexes(listing: cid)) { return false }
        let remote = try await PeerSearch(cid, environment).hints()
        if try await isPinned(cid, by: remote.flatMap(\.roots)) { return false }
        return local != nil || remote.contains { $0.hasBlock }
    }

    private func linksToRemovedBlock(_ cid: CID, _ data: [UInt8]) async throws -> Bool {
        // Nothing can be read through a block whose links cannot be parsed.
        let links = try? data.withUnsafeBytes { try DAGLinks.links(of: cid, $0) }
        for link in links ?? [] where try await isRemoved(link) { return true }
        return false
    }

    private func isPinned(_ cid: CID, by roots: [CID]) async throws -> Bool {
        try await environment.driver.read { state in
            let pins = roots.compactMap { state.root($0) }
            guard state.isRestorable(cid) else { return !pins.isEmpty }
            // A later version may have the removed root as a dead block in a shard that it reuses.
            return pins.contains {
                $0.layout.layers.isEmpty && ($0.liveByteCount ?? .max) >= $0.payloadByteCount
            }
        }
    }
}
