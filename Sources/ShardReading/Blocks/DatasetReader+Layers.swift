import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import Synchronization

extension BlockReader {
    /// Begins a read that finds blocks only in the given layers, which the caller keeps alive.
    /// They may be open, sealed uploads. The caller has checked the access to them.
    package func open(_ root: CID, layers: [IndexedLayer]) async throws -> DatasetReader {
        try await open(root) { _ in layers }
    }

    /// - Parameter layers: Called again after a failure, so that the read survives a merge or a
    ///   compaction.
    package func open(
        _ root: CID, layers: @escaping @Sendable (PinsetState) -> [IndexedLayer]
    ) async throws -> DatasetReader {
        try await DatasetReader(self, root: root, layers: layers)
    }

    /// Begins a read that uses only the layouts of a pinned root, although others may have its
    /// blocks. The caller requests only `start` and the blocks below it.
    ///
    /// - Parameter clusterDAG: Selects one layout, unless compaction has replaced it.
    package func openStrictly(_ root: CID, startingAt start: CID, clusterDAG: CID? = nil)
        async throws -> DatasetReader
    {
        // Layers also list deleted blocks, so the confined read decides on access.
        if restrictedToken != nil { _ = try await open(root, startingAt: start).block(start) }
        return try await open(root) { [restrictedToken] state in
            let all = state.root(root, seenBy: restrictedToken)?.layouts ?? []
            let selected = all.filter { $0.clusterDAG == clusterDAG }
            let layouts = (selected.isEmpty ? all : selected).map(\.upload)
            var seen: Set<UploadID> = []
            return layouts.flatMap(state.indexedLayers(of:)).filter { seen.insert($0.id).inserted }
        }
    }
}

/// Locations in the reader's layers, or in the current layout of its pinned root.
extension DatasetReader {
    /// Prefers a copy in a usable shard. A layer without a stored index also lists the foreign
    /// blocks in the shards that it borrowed, so this is no basis for deduplication.
    package func locate(_ cids: [CID]) async throws -> [IndexedBlock?] {
        try await openChecked().locate(cids)
    }

    /// The blocks that the read's index lists as leaves, which saves reading them.
    package func leaves(among cids: [CID]) async -> Set<CID> {
        // If the index fails, reading the blocks reports that or finds them elsewhere.
        let found = (try? await hints.index?.locate(cids)) ?? []
        return Set(zip(cids, found).filter { $1?.isLeaf == true }.map(\.0))
    }

    /// Visits each distinct block below a CID, without reading leaves.
    ///
    /// - Parameters:
    ///   - skipsUnlisted: Skips a block that no layer lists, instead of failing.
    ///   - keepsLocations: The caller stores them, so they must not come from an unchecked index.
    ///   - unreadable: Receives the error of a node that cannot be read, which is then skipped.
    ///   - entering: Returns `false` to skip a block and everything below it.
    ///   - visit: Receives the verified bytes of every block that is not a leaf.
    /// - Throws: `BlockReadError.notFound` for a block that no layer lists.
    package func walk(
        _ root: CID, skipsUnlisted: Bool = false, keepsLocations: Bool = false,
        unreadable: (any Error) throws -> Void = { throw $0 },
        entering: (CID) throws -> Bool = { _ in true },
        visit: (IndexedBlock, _ bytes: ByteBuffer?) async throws -> Void
    ) async throws {
        let index = keepsLocations ? try await openChecked() : try await openUnchecked()
        try await index.walk(
            root, shards: reader.shards, skipsUnlisted: skipsUnlisted, unreadable: unreadable,
            entering: entering,
            visit: visit)
    }

    private func openUnchecked() async throws -> IndexHandle {
        try await reader.environment.driver.read { [self] state in
            reader.indexes.openForWalk(root, layers: layers(in: state), in: state)
        }
    }

    /// A caller that locates many batches downloads each index only once. The handle is new, so
    /// that it chooses among the copies of a block by the current state.
    private func openChecked() async throws -> IndexHandle {
        try await reader.environment.driver.read { [self] state in
            checkedIndexes.withLock { opened in
                let indexes = layers(in: state).map { layer in
                    opened[layer]
                        ?? LayerIndex(layer, for: .checkedWalk, in: state, catalog: reader.indexes)
                }
                opened = Dictionary(indexes.map { ($0.layer, $0) }) { first, _ in first }
                return IndexHandle(root: root, layers: indexes).avoidingUnusableShards(in: state)
            }
        }
    }

    private func layers(in state: PinsetState) -> [IndexedLayer] {
        let pin = state.root(root, seenBy: reader.restrictedToken)
        return explicitLayers?(state) ?? pin.map { state.indexedLayers(of: $0.upload) } ?? []
    }
}
