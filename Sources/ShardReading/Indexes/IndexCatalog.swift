import DatasetIndex
import Logging
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import Spill
import Synchronization

/// Opens the indexes of datasets, and derives a temporary one where a read cannot do without.
package final class IndexCatalog: Sendable {
    private static let recentRootLimit = 4

    let shards: ShardReader
    let pages: IndexPageCache
    let small = SmallIndexCache()
    let found = SharedCache<CID, FoundBlock>(capacity: MemoryBudget.current.scaled(4 << 20))
    /// Counts for the tests that bound the cost of an operation.
    let lookupCount = Atomic(0)
    let downloadCount = Atomic(0)
    private let temporary = TemporaryIndexes()
    /// Separate, because building one of these waits for one of those.
    private let reachable = TemporaryIndexes()
    /// Most recent first. Shared by all reads.
    private let recent = Mutex<[CID]>([])

    init(shards: ShardReader) {
        self.shards = shards
        pages = IndexPageCache(shards: shards)
    }

    var environment: ReadEnvironment { shards.environment }

    var recentRoots: [CID] { recent.withLock { $0 } }

    func noteUse(of root: CID) {
        recent.withLock { roots in
            guard roots.first != root else { return }
            roots = [root] + roots.filter { $0 != root }.prefix(Self.recentRootLimit - 1)
        }
    }

    // MARK: Whole indexes

    /// The whole index of a flat layout or a layer in a scratch file, derived from the shards if
    /// the stored one is missing, unreadable or unchecked.
    package func load(root: CID, layout: UploadID) async throws -> IndexReader {
        let stored = try await environment.driver.read { [peer = environment.peer] in
            StoredIndex(root: root, layout: layout, in: $0, localPeer: peer)
        }
        if let stored, !stored.isUnchecked {
            do {
                return try await download(stored)
            } catch {
                try await report(error, of: stored)
            }
        }
        return try await IndexDerivation(IndexedLayer(id: layout, root: root), catalog: self)
            .complete()
    }

    func download(_ index: StoredIndex) async throws -> IndexReader {
        downloadCount.add(1, ordering: .relaxed)
        return try await index.download(from: shards)
    }

    /// A temporary index of exactly the blocks that a root reaches. The first call walks its DAG.
    package func load(reachableFrom root: CID, layers: [IndexedLayer]) async throws -> IndexReader {
        try await reachable.index(of: .init(root: root, layers: layers.map(\.id))) { [self] in
            let index = try await environment.driver.read {
                self.openForWalk(root, layers: layers, for: .checkedWalk, in: $0)
            }
            let selection = BlockSelection(scratch: environment.storage.scratch)
            try await index.walk(root, shards: shards) { try selection.add($0, bytes: $1) }
            return DerivedIndex(
                reader: try await environment.storage.workers.run {
                    try selection.finish(root: root)
                })
        }.reader
    }

    // MARK: Lookups

    /// Lookups that list no foreign block, so that an upload may reuse what they find.
    package func openForReuse(_ root: CID, layers: [IndexedLayer], in state: PinsetState)
        -> IndexHandle
    {
        open(root, layers: layers, for: .reuse, in: state)
    }

    /// Lookups in an index that the caller has built.
    ///
    /// - Parameter listsCopies: It comes from a scan, and may have several entries for a block.
    package func open(_ index: IndexReader, of layer: IndexedLayer, listsCopies: Bool = false)
        -> IndexHandle
    {
        IndexHandle(
            root: layer.root,
            layers: [LayerIndex(layer, DerivedIndex(reader: index), catalog: self)],
            listsCopies: listsCopies)
    }

    func open(_ root: CID, layers: [IndexedLayer], for use: IndexUse, in state: PinsetState)
        -> IndexHandle
    {
        IndexHandle(
            root: root, layers: layers.map { LayerIndex($0, for: use, in: state, catalog: self) })
    }

    /// Prefers the copies in usable shards.
    func openForWalk(
        _ root: CID, layers: [IndexedLayer], for use: IndexUse = .walk, in state: PinsetState
    ) -> IndexHandle {
        open(root, layers: layers, for: use, in: state).avoidingUnusableShards(in: state)
    }

    /// Lookups that scan nothing but the small layers of a stack. `nil` if that leaves no index.
    ///
    /// - Parameter isExact: See `IndexUse`.
    func stored(root: CID, layout: UploadID, isExact: Bool = false, in state: PinsetState)
        -> IndexHandle?
    {
        let layers = Self.layers(of: root, layout, in: state)
        let use = IndexUse(
            derivation: layers.first?.id == layout ? .never : .smallLayers, isExact: isExact,
            acceptsAnyCopy: true)
        let index = open(root, layers: layers, for: use, in: state)
        return index.layers.isEmpty ? nil : index
    }

    /// Lookups that scan the readable shards of each layer without a usable stored index.
    func derived(root: CID, layout: UploadID) async throws -> IndexHandle {
        try await environment.driver.read { state in
            self.open(root, layers: Self.layers(of: root, layout, in: state), for: .read, in: state)
        }
    }

    /// A temporary index without the dead and the unreachable blocks of a root's current layout.
    func derived(reachableFrom pin: RootRecord) async throws -> IndexHandle {
        let (root, layout) = (pin.root, pin.upload)
        if pin.layout.layers.isEmpty, pin.layout.hasOnlyReachableBlocks, pin.liveByteCount == nil {
            return try await derived(root: root, layout: layout)
        }
        let layers = try await environment.driver.read { Self.layers(of: root, layout, in: $0) }
        let index = try await load(reachableFrom: root, layers: layers)
        return open(index, of: IndexedLayer(id: layout, root: root))
    }

    private static func layers(of root: CID, _ layout: UploadID, in state: PinsetState)
        -> [IndexedLayer]
    {
        let ids = state.layers(of: layout)
        return ids == [layout] ? [IndexedLayer(id: layout, root: root)] : state.indexedLayers(ids)
    }

    // MARK: Derivation

    /// - Parameter isTiny: The index is built and cached in memory.
    func derive(_ layer: IndexedLayer, isExact: Bool, isTiny: Bool) async throws -> DerivedIndex {
        let key = SmallIndexCache.Key(upload: layer.id, isExact: isExact)
        if let index = small.indexes[key] { return index }
        let derivation = IndexDerivation(layer, catalog: self, isInMemory: isTiny)
        var index: DerivedIndex
        if isExact {
            index = DerivedIndex(reader: try await derivation.complete())
        } else if isTiny {
            index = try await derivation.readable()
        } else {
            index = try await temporary.index(of: .init(root: layer.root, layers: [layer.id])) {
                try await derivation.readable()
            }
        }
        index.isInMemory = isTiny
        // The shards that are missing may return.
        if isTiny, index.gap == nil { small.insert(index, for: key) }
        return index
    }

    /// Logs why an index is unusable. Throws if the task was cancelled.
    func report(_ error: any Error, of index: StoredIndex) async throws {
        try Task.checkCancellation()
        environment.log.info(
            "cannot read a dataset index", metadata: ["root": "\(index.root)", "error": "\(error)"])
        guard error is CorruptIndex else { return }
        pages.removeAll()
        found.removeAll()
        try await index.requestInspection(by: shards)
    }
}
