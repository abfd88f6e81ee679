import DatasetIndex
import Multiformats
import NIOCore
import Pinset
import PosixIO
import ShardPlanner
import Spill
import Synchronization

/// What a user of indexes needs, which decides how they are opened.
struct IndexUse: Sendable {
    /// Which layers are scanned if their stored index is missing or unreadable.
    enum Derivation {
        case never, smallLayers, allLayers
        /// Only those that have no stored index, and a flat layout exactly.
        case unindexedLayers
    }

    var derivation: Derivation
    /// Whether a derived index leaves out the foreign blocks of borrowed shards.
    var isExact = false
    /// Whether a stored index is copied to a scratch file once it has had many lookups.
    var downloads = false
    /// Whether each page is proved to belong to its file.
    var provesPages = false
    /// Whether an unchecked stored index counts as missing, because a wrong entry would lose data.
    var needsCheckedIndex = false
    /// Whether a lookup returns the newest of equally protected copies of a block. A caller that
    /// keeps only one needs that, because a client may have sent it again to replace a corrupt one.
    var prefersNewest = false
    /// Whether a lookup may return any copy, however weak. Only a caller that stores no location can
    /// allow that.
    var acceptsAnyCopy = false

    static let read = IndexUse(derivation: .allLayers, acceptsAnyCopy: true)
    static let walk = IndexUse(derivation: .allLayers, downloads: true, acceptsAnyCopy: true)
    static let checkedWalk = IndexUse(
        derivation: .allLayers, downloads: true, needsCheckedIndex: true, prefersNewest: true)
    /// A block counts only if the layer's stored index lists it or will list it, because compaction
    /// keeps no other. A later index of a shared layer has every block that its stacks reach, so the
    /// derived one need not be exact, which would walk versions that may be damaged.
    static let completeness = IndexUse(
        derivation: .unindexedLayers, downloads: true, provesPages: true,
        needsCheckedIndex: true, acceptsAnyCopy: true)
    /// An upload does not store the blocks that it finds, so a wrong entry would lose data.
    static let reuse = IndexUse(
        derivation: .allLayers, isExact: true, downloads: true, provesPages: true,
        needsCheckedIndex: true)
}

/// The index of one layer, wherever its bytes are.
final class LayerIndex: Sendable {
    private struct State {
        /// Takes the place of the stored index.
        var local: DerivedIndex?
        var lookupCount = 0
        var filter: BloomFilter?
    }

    /// Bounds the pages that one query pins.
    private static let batchLimit = 256
    private static let smallBlockCount = 8192
    private static let smallShardCount = 64
    /// Reading this many pages in sequence costs about as much as one lookup that misses the cache.
    private static let pagesPerLookup = 8
    private static let lookupCountBeforeDownload = 64

    let layer: IndexedLayer
    let blockCount: Int
    /// A small layer has a filter, and is cheap to scan.
    let isSmall: Bool
    let use: IndexUse
    let catalog: IndexCatalog
    private let payloadByteCount: Int
    private let stored: StoredIndex?
    /// Shared by concurrent read-ahead.
    private let state: Mutex<State>

    init(_ layer: IndexedLayer, for use: IndexUse, in pinset: PinsetState, catalog: IndexCatalog) {
        let summary = pinset.layer(layer.id)
        var use = use
        if use.derivation == .unindexedLayers, pinset.holder(layer.id)?.isFlat == true {
            // An exact index needs every shard. Without one, the layer that replaces this layout in
            // a stack gets no index, and so keeps every readable block.
            use.isExact =
                pinset.index(ofLayout: layer.id) != nil
                || pinset.lostShards(ofLayout: layer.id).isEmpty
        }
        self.layer = layer
        self.use = use
        self.catalog = catalog
        blockCount = summary?.blockCount ?? 0
        payloadByteCount = summary?.payloadByteCount ?? 0
        isSmall =
            blockCount <= Self.smallBlockCount && summary?.shardCount ?? 0 <= Self.smallShardCount
        let index = StoredIndex(
            root: layer.root, layout: layer.id, in: pinset, localPeer: catalog.environment.peer,
            provesPages: use.provesPages)
        stored = use.needsCheckedIndex && index?.isUnchecked == true ? nil : index
        state = Mutex(State())
    }

    /// An index that the caller already has.
    init(_ layer: IndexedLayer, _ index: DerivedIndex, catalog: IndexCatalog) {
        self.layer = layer
        self.catalog = catalog
        (blockCount, payloadByteCount, isSmall) = (index.reader.entryCount, 0, false)
        (stored, use) = (nil, IndexUse(derivation: .never))
        state = Mutex(State(local: index))
    }

    private var local: DerivedIndex? { state.withLock { $0.local } }
    private var mayDerive: Bool {
        switch use.derivation {
        case .never: false
        case .smallLayers: isSmall
        case .allLayers: true
        case .unindexedLayers: stored == nil
        }
    }

    var isSearchable: Bool { stored != nil || mayDerive || local != nil }
    var gap: (any Error)? { local?.gap }
    var skippedShards: Set<CID> { local?.skipped ?? [] }
    /// The upload of the stored index, while lookups use it.
    var storedUpload: UploadID? { local == nil ? stored?.upload : nil }

    // MARK: Lookups

    /// Prefers a shard that is not avoided, then an entry with the codec of the CID.
    func locate(_ cids: [CID], avoiding avoided: Set<CID>, excluding excluded: Set<CID>)
        async throws -> [IndexedBlock?]
    {
        catalog.lookupCount.add(cids.count, ordering: .relaxed)
        if isWorthDownloading(adding: cids.count) { try await download() }
        return try await run(cids) { [id = layer.id] index, cid -> IndexedBlock? in
            var best: (block: IndexedBlock, rank: Int)?
            for entry in try index.entries(for: cid.multihashKey32) {
                let shard = try index.shard(entry.extent.shard)
                let rank = (avoided.contains(shard) ? 2 : 0) + (entry.codec == cid.codec ? 0 : 1)
                guard !excluded.contains(shard), rank < best?.rank ?? .max else { continue }
                let location = LocatedBlock(
                    cid: cid, shard: shard, offset: entry.extent.offset,
                    byteCount: entry.extent.byteCount,
                    envelopeByteCount: entry.extent.envelopeByteCount)
                best = (IndexedBlock(location: location, entry: entry, layer: id), rank)
            }
            return best?.block
        }
    }

    func nodes(_ blocks: [IndexedBlock]) async throws -> [ByteBuffer] {
        try await run(blocks) { index, block in
            let cid = block.location.cid
            if let node = try Self.node(cid, at: block.entry, in: index) { return node }
            // The entry may be from a stored index that a derived one has replaced since.
            for entry in try index.entries(for: block.entry.key) where entry != block.entry {
                if let node = try Self.node(cid, at: entry, in: index) { return node }
            }
            throw CorruptIndex("its copy of block \(cid) does not match the CID")
        }
    }

    private static func node(_ cid: CID, at entry: IndexEntry, in index: IndexReader) throws
        -> ByteBuffer?
    {
        do {
            guard let node = try index.node(of: entry),
                try node.withUnsafeBytes({ try BlockVerifier().verify(cid, $0) })
            else { return nil }
            return ByteBuffer(bytes: node)
        } catch is CorruptIndex {
            return nil
        }
    }

    private func run<Input: Sendable, Output: Sendable>(
        _ inputs: [Input], _ query: @escaping @Sendable (IndexReader, Input) throws -> Output
    ) async throws -> [Output] {
        var outputs: [Output] = []
        for start in stride(from: 0, to: inputs.count, by: Self.batchLimit) {
            outputs += try await run(batch: Array(inputs[start...].prefix(Self.batchLimit)), query)
        }
        return outputs
    }

    private func run<Input: Sendable, Output: Sendable>(
        batch: [Input], _ query: @escaping @Sendable (IndexReader, Input) throws -> Output
    ) async throws -> [Output] {
        if let stored, local == nil {
            do {
                return try await catalog.pages.run(batch, on: stored, query)
            } catch {
                try await catalog.report(error, of: stored)
                guard mayDerive else { throw error }
            }
        }
        let index = try await localIndex()
        // An upload looks its blocks up one by one, and a thread switch would cost more than that.
        if index.isInMemory || use.downloads && batch.count == 1 {
            return try batch.map { try query(index.reader, $0) }
        }
        return try await catalog.environment.storage.workers.run {
            try batch.map { try query(index.reader, $0) }
        }
    }

    // MARK: Local copies

    func download() async throws {
        if let stored, local == nil {
            do {
                let copy = DerivedIndex(reader: try await catalog.download(stored))
                state.withLock { $0.local = copy }
            } catch {
                try await catalog.report(error, of: stored)
                guard mayDerive else { throw error }
            }
        }
        _ = try await localIndex()
    }

    private func isWorthDownloading(adding count: Int) -> Bool {
        guard use.downloads, let stored else { return false }
        return state.withLock { state in
            state.lookupCount += count
            return state.local == nil
                && state.lookupCount > Self.lookupCountBeforeDownload
                    + stored.pageCount / Self.pagesPerLookup
        }
    }

    private func localIndex() async throws -> DerivedIndex {
        if let local { return local }
        let index = try await catalog.derive(
            layer, isExact: use.isExact, isTiny: isSmall && payloadByteCount <= 8 << 20)
        state.withLock { $0.local = index }
        return index
    }

    // MARK: Filter

    /// Contains the first word of each key.
    var filter: BloomFilter? { state.withLock { $0.filter } }

    private var filterKey: SmallIndexCache.Key {
        SmallIndexCache.Key(upload: storedUpload ?? layer.id, isExact: use.isExact)
    }

    /// - Returns: Whether the layer has its filter now.
    func adoptCachedFilter() -> Bool {
        guard let found = filter ?? catalog.small.filters[filterKey] else { return false }
        state.withLock { $0.filter = found }
        return true
    }

    func buildFilter() async throws {
        let keys = try await run(batch: [()]) { index, _ in
            try index.entries(0..<index.entryCount).map(\.key.word0)
        }[0]
        guard let filter = BloomFilter(keyCount: keys.count, remainingByteCount: .max) else {
            return
        }
        keys.forEach(filter.insert)
        state.withLock { $0.filter = filter }
        // A copy that replaces a stored index says nothing about what other reads will find.
        if gap == nil, stored == nil || local == nil {
            catalog.small.insert(filter, for: filterKey)
        }
    }
}
