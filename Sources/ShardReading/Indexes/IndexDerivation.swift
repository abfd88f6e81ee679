import DatasetIndex
import Importer
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import SharedBuffers
import Spill

/// An index that this peer has computed from the shards, or has copied.
struct DerivedIndex: Sendable {
    let reader: IndexReader
    /// The error of the first shard that had to be left out.
    var gap: (any Error)?
    /// The shards that had to be left out, entirely or in part.
    var skipped: Set<CID> = []
    /// The last block that a scan has found.
    var lastBlock: CID?
    /// Otherwise it is in a scratch file.
    var isInMemory = false
}

/// Computes the index of a layer from its shards.
struct IndexDerivation: Sendable {
    private static let batchByteCount = 2 << 20

    private let root: CID
    private let layout: UploadID
    private let catalog: IndexCatalog
    private let scratch: any ScratchSpace
    /// Limits the rate of a background job.
    var budget: RepairBudget?
    /// Whether an unchecked index supplies the entries of the shards that cannot be read.
    var usesUncheckedIndex = true

    init(_ layer: IndexedLayer, catalog: IndexCatalog, isInMemory: Bool = false) {
        (root, layout) = (layer.root, layer.id)
        self.catalog = catalog
        scratch = isInMemory ? MemoryScratch() : catalog.environment.storage.scratch
    }

    private var shards: ShardReader { catalog.shards }
    private var storage: LocalStorage { shards.environment.storage }

    /// Lists no foreign block of a borrowed shard, as a stored index must. For a flat layout it
    /// lists exactly the live blocks.
    func complete() async throws -> IndexReader {
        let scanned = try await scan(skipsUnreadable: false)
        let all = scanned.reader
        let pin = try await shards.environment.driver.read { $0.savedPin(using: layout)?.record }
        let flat = pin?.layouts.first { $0.upload == layout }
        // Retained CAR blocks cannot be told from dead ones, so a layout that has any keeps both.
        if let flat, flat.liveByteCount == nil || !flat.hasOnlyReachableBlocks { return all }
        if flat == nil, try await isSmallWrite(scanned) { return all }
        let index = catalog.open(all, of: IndexedLayer(id: layout, root: root), listsCopies: true)
        let selection = BlockSelection(scratch: scratch)
        try await index.walk(root, shards: shards, skipsUnlisted: flat == nil) {
            try selection.add($0, bytes: $1)
        }
        if flat == nil, selection.count < all.entryCount { return try await heldPart(of: index) }
        return try await storage.workers.run { try selection.finish(root: root) }
    }

    /// Whether the layer is one small shard that was written for its root, and so has no foreign
    /// block. Telling its dead blocks from the others would take a walk of the whole dataset.
    private func isSmallWrite(_ scanned: DerivedIndex) async throws -> Bool {
        guard scanned.lastBlock == root else { return false }
        return try await shards.environment.driver.read { state in
            // A layer that borrows a shard is stored with an index.
            guard state.index(ofLayout: layout) == nil, let layer = state.layer(layout)
            else { return false }
            return !PinsetState.isTooLargeToScan(
                shardCount: layer.shardCount, blockCount: layer.blockCount)
        }
    }

    /// Lists whatever is readable, including dead blocks.
    func readable() async throws -> DerivedIndex { try await scan(skipsUnreadable: true) }

    private func scan(skipsUnreadable: Bool) async throws -> DerivedIndex {
        let cids = try await shards.environment.driver.read {
            $0.shardCIDs(ofUpload: layout)
        }
        guard !cids.isEmpty || root.isIdentity else { throw BlockReadError.notFound(root) }
        let builder = IndexBuilder(scratch: scratch)
        var gap: (any Error)?
        var unreadable: [CID: Int] = [:]
        var lastBlock: CID?
        let unchecked = try await uncheckedIndex()
        for (number, shard) in cids.enumerated() {
            try Task.checkCancellation()
            do {
                let byteCount = try await shards.scan(shard) {
                    try await add($0, shard: number, to: builder)
                    lastBlock = $0.last?.location.cid ?? lastBlock
                }
                try await budget?.spend(byteCount)
            } catch let error where error is BlockUnavailable || error is BlockDamaged {
                guard skipsUnreadable || unchecked != nil else { throw error }
                gap = gap ?? error
                unreadable[shard] = number
                guard unchecked == nil else { continue }
                try await add(remnants(of: shard, after: error), shard: number, to: builder)
            }
        }
        if let gap, let unchecked {
            do {
                try await add(unreadable, from: unchecked, to: builder)
            } catch {
                try await catalog.report(error, of: unchecked)
                guard skipsUnreadable else { throw gap }
            }
        }
        let reader = try await storage.workers.run { try builder.finish(root: root, shards: cids) }
        return DerivedIndex(
            reader: reader, gap: gap, skipped: Set(unreadable.keys), lastBlock: lastBlock)
    }

    /// Empty for a shard whose holders are only offline, because the search reads all of its files.
    private func remnants(of shard: CID, after error: any Error) async throws -> [ScannedBlock] {
        let environment = shards.environment
        let (sources, offline) = try await environment.driver.read { state in
            let lost = state.shard(shard).flatMap { record -> ShardSources? in
                let isLost = state.strength(of: record, offline: state.failedDisks) == 0
                guard isLost || error is BlockDamaged else { return nil }
                return ShardSources(record, in: state, localPeer: environment.peer)
            }
            return (lost, environment.downPeers(in: state))
        }
        guard let sources else { return [] }
        return try await ShardExamination(shards, offline: offline).remnants(of: sources)
    }

    private func uncheckedIndex() async throws -> StoredIndex? {
        guard usesUncheckedIndex else { return nil }
        let stored = try await shards.environment.driver.read { [peer = shards.environment.peer] in
            StoredIndex(root: root, layout: layout, in: $0, localPeer: peer)
        }
        return stored?.isUnchecked == true ? stored : nil
    }

    /// - Parameter numbers: The position in the new index of each shard whose entries are copied.
    private func add(_ numbers: [CID: Int], from stored: StoredIndex, to builder: IndexBuilder)
        async throws
    {
        let index = try await stored.download(from: shards)
        try await storage.workers.run {
            let table = try index.shards().map { numbers[$0] }
            try index.forEachEntry { entry in
                guard let number = table[entry.extent.shard] else { return }
                var extent = entry.extent
                extent.shard = number
                try (index.node(of: entry) ?? []).withUnsafeBytes {
                    try builder.add(
                        key: entry.key, codec: entry.codec, at: extent,
                        node: entry.hasNode ? .bytes($0) : nil)
                }
            }
        }
    }

    private func add(_ blocks: [ScannedBlock], shard: Int, to builder: IndexBuilder) async throws {
        var rest = blocks[...]
        while !rest.isEmpty {
            let batch = rest.prefix(reaching: Self.batchByteCount) {
                $0.isNode ? $0.location.byteCount : 0
            }
            rest = rest.dropFirst(batch.count)
            let nodes = try await shards.blocks(batch.filter(\.isNode).map(\.location))
            try await storage.workers.run {
                try nodes.withReadableBytes { contents in
                    var contents = contents[...]
                    for block in batch {
                        let location = block.location
                        let extent = BlockExtent(
                            shard: shard, offset: location.offset, byteCount: location.byteCount,
                            envelopeByteCount: location.envelopeByteCount)
                        try builder.add(
                            location.cid, at: extent, node: block.isNode ? contents.popFirst() : nil
                        )
                    }
                }
            }
        }
    }

    /// The blocks that the layer's own root or any of its holders reaches.
    private func heldPart(of all: IndexHandle) async throws -> IndexReader {
        let selection = BlockSelection(scratch: scratch)
        let seed = UInt64.random(in: 0...UInt64.max)
        let keys = CIDKeys(seed: seed)
        let selected = SpillTable(scratch: storage.scratch, seed: seed)
        let entered = SpillTable(scratch: storage.scratch, seed: seed)
        func isFirst(_ cid: CID, in table: SpillTable) throws -> Bool {
            try table.insertIfAbsent(SpillKey(keys.key(of: cid.asV1)), 0) == nil
        }
        func select(_ block: IndexedBlock, _ bytes: ByteBuffer?) async throws {
            let cid = block.location.cid
            guard let own = block.layer == layout ? block : try await all.locate([cid])[0],
                try isFirst(cid, in: selected)
            else { return }
            try selection.add(own, bytes: bytes)
        }
        try await all.walk(root, shards: shards, skipsUnlisted: true, visit: select)
        var walked: Set<UploadID> = []
        // Holders that appear during the walks are walked too.
        while let (holder, index) = try await nextHolder(besides: walked, using: all) {
            try await index.walk(
                index.root, shards: shards, entering: { try isFirst($0, in: entered) },
                visit: select)
            walked.insert(holder)
        }
        return try await storage.workers.run { try selection.finish(root: root) }
    }

    private func nextHolder(besides walked: Set<UploadID>, using all: IndexHandle) async throws
        -> (UploadID, IndexHandle)?
    {
        try await shards.environment.driver.read { state -> (UploadID, IndexHandle)? in
            guard let id = state.holders(ofLayer: layout).first(where: { !walked.contains($0) }),
                let root = state.holder(id)?.root
            else { return nil }
            let others = state.indexedLayers(of: id).filter { $0.id != layout }
            let layers = catalog.open(root, layers: others, for: .walk, in: state).layers
            return (id, IndexHandle(root: root, layers: layers + all.layers))
        }
    }
}
