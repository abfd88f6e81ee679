import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// This peer's part in a search for a bare CID.
extension BlockReader {
    /// `nil` if no local replica has the block.
    func searchCatalogue(for cid: CID) async throws -> SearchResponse? {
        let found = try await LocalSearch(cid: cid, environment: environment).run(
            isExhaustive: true
        ) {
            try $0.shards(containing: cid)
        }
        let shards = found.values.flatMap(\.self)
        // A damaged file or a hung disk may have the block. The request for it then reports the cause.
        guard !shards.isEmpty else {
            return found.errors.isEmpty ? nil : SearchResponse(hasBlock: true)
        }
        let roots = try await environment.driver.read { state in
            Array(
                shards.flatMap { state.pinnedRoots(using: $0) }.prefix(
                    SearchResponse.maximumRootCount))
        }
        return SearchResponse(hasBlock: true, roots: roots)
    }

    /// The roots whose locally stored index lists the block, then those whose index is unreadable.
    func rootsInLocalIndexes(listing cid: CID) async throws -> [CID] {
        let held = try await environment.driver.read { state -> [IndexHandle] in
            // The catalogues of running peers cover the blocks of replicated shards.
            let isAnyDown = !state.downPeers.isEmpty
            guard isAnyDown || state.fragmentCount > 0 else { return [] }
            let coded = Set(state.codedLayouts.map(\.layout))
            var seen: Set<UploadID> = []
            return state.holders(of: environment.peer).flatMap { state.indexedLayouts(on: $0.peer) }
                .filter {
                    (isAnyDown || coded.contains($0.layout)) && seen.insert($0.layout).inserted
                }
                .compactMap { indexes.stored(root: $0.root, layout: $0.layout, in: state) }
        }
        var listing: [UploadID] = []
        var unreadable: [UploadID] = []
        for index in held where listing.count < SearchResponse.maximumRootCount {
            do {
                if try await index.locate([cid])[0] != nil { listing += index.layerIDs }
            } catch {
                try Task.checkCancellation()
                unreadable += index.layerIDs
            }
        }
        return try await environment.driver.read { [layers = listing + unreadable] state in
            layers.flatMap { state.pinnedRoots(ofLayer: $0, limit: 1) }
        }
    }
}

extension PinsetState {
    /// Some of the pinned roots that use a shard.
    func pinnedRoots(using cid: CID) -> [CID] {
        var roots: [CID] = []
        for use in shard(cid)?.uses ?? [] where roots.count < SearchResponse.maximumRootCount {
            roots += pinnedRoots(
                ofLayer: use.upload, limit: SearchResponse.maximumRootCount - roots.count)
        }
        return roots
    }
}
