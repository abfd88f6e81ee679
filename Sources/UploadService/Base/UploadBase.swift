import ClusterCore
import DatasetIndex
import EditService
import Importer
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading

/// The reusable blocks of an earlier version, and the use that one upload makes of them.
package final class UploadBase {
    let selection: BaseSelection
    package let layout: UploadID
    package let root: CID
    /// Set for a base that a request has just named.
    var access: BaseHold.Access?
    private var excluded: Set<CID>
    /// The shards that have become unreadable during the upload, each with the `reusedByteCount` at
    /// that time. The journal keeps them, so that a replay stops reusing them at the same block.
    var lostShards: [String: Int] = [:]
    /// The shard that was last found readable, and the state in which it was.
    private var lastChecked: (shard: CID, at: LogIndex)?
    private let driver: any ReplicatedState
    private let reader: BlockReader
    private(set) var layers: [UploadID]
    /// `nil` if nothing is reusable.
    private var index: IndexHandle?
    private var used: Set<CID> = []
    private(set) var reusedByteCount = 0
    /// Covers the sequence of reused blocks. A replay that reused others would misread its shards.
    private(set) var checksum: UInt64 = 0

    init(
        _ selection: BaseSelection, _ source: BaseSource, index: IndexHandle?,
        driver: any ReplicatedState, reader: BlockReader
    ) {
        self.selection = selection
        (root, layout, excluded) = (source.root, source.layout, source.excluded)
        layers = source.layers.map(\.id)
        self.index = index
        self.driver = driver
        self.reader = reader
    }

    /// Whether everything below a listed block is listed too, provided that the base is complete.
    package var listsOnlyLiveBlocks: Bool {
        layers == [layout] || selection.isReachableOnly == true
    }

    /// The open upload whose `baseLayers` are the layers of this base.
    ///
    /// - Parameter upload: Has this base.
    func keeper(for upload: UploadID) -> UploadID { selection.hold ?? upload }

    /// Switches to the layers that an upload holds, which a merge may have changed before it opened.
    func follow(_ upload: UploadID) async throws {
        guard index != nil else { return }
        let changed = try await driver.read {
            [layers, root, reader, keeper = keeper(for: upload)]
            state -> ([IndexedLayer], IndexHandle)? in
            guard let held = state.upload(keeper)?.baseLayers, !held.isEmpty, held != layers
            else { return nil }
            let indexed = state.indexedLayers(held)
            return (indexed, reader.indexes.openForReuse(root, layers: indexed, in: state))
        }
        guard let (held, all) = changed else { return }
        (layers, index) = (held.map(\.id), all)
        guard selection.isReachableOnly == true else { return }
        index = reader.indexes.open(
            try await reader.indexes.load(reachableFrom: root, layers: held),
            of: IndexedLayer(id: layout, root: root))
    }

    /// Makes an open layer whose upload has this base borrow the blocks that it would store.
    package func offerBlocks(to layer: LayerBuilder) async throws {
        try await follow(layer.id)
        layer.locateInBase = { try await self.takeIfReadable($0) }
    }

    // MARK: Blocks

    /// Whether `take` would succeed for each block.
    package func contains(_ cids: [CID]) async throws -> [Bool] {
        try await locate(cids).map { $0 != nil }
    }

    /// Reuses the block with this multihash, if a reusable shard holds it.
    func take(_ cid: CID) async throws -> IndexedBlock? {
        try await locate([cid])[0].map(use)
    }

    /// Like `take`, for a block whose bytes have been received, and are better stored again than
    /// taken from a shard that has become unreadable.
    func takeIfReadable(_ cid: CID) async throws -> IndexedBlock? {
        while let block = try await locate([cid])[0] {
            let shard = block.location.shard
            if try await isReadable(shard) { return use(block) }
            excluded.insert(shard)
            lostShards[shard.description] = reusedByteCount
        }
        return nil
    }

    /// Repeats the decision of `takeIfReadable` in an earlier session.
    func takeAgain(_ cid: CID) async throws -> IndexedBlock? {
        while let block = try await locate([cid])[0] {
            let shard = block.location.shard
            guard !lostShards.isEmpty, let since = lostShards[shard.description],
                since <= reusedByteCount
            else { return use(block) }
            excluded.insert(shard)
        }
        return nil
    }

    private func use(_ block: IndexedBlock) -> IndexedBlock {
        used.insert(block.location.shard)
        reusedByteCount += block.location.byteCount
        checksum = checksum &* 31 &+ block.entry.key.word0
        return block
    }

    private func isReadable(_ shard: CID) async throws -> Bool {
        let applied = driver.position.applied
        if let lastChecked, lastChecked == (shard, applied) { return true }
        let isReadable = try await driver.read(.applied) { $0.isReadable(shard: shard) }
        if isReadable { lastChecked = (shard, applied) }
        return isReadable
    }

    /// The verified bytes of a block, from the skeleton if possible.
    package func bytes(of block: IndexedBlock) async throws -> [UInt8] {
        if block.entry.hasNode, let index {
            return Array(try await index.nodes([block])[0].readableBytesView)
        }
        return Array(try await reader.shards.blocks([block.location])[0].readableBytesView)
    }

    /// The shards that hold a reused block, in the order of the base's layers.
    ///
    /// - Parameter upload: Holds those layers.
    func usedShards(by upload: UploadID) async throws -> [CID] {
        guard !used.isEmpty else { return [] }
        return try await driver.read { [used, layers, keeper = keeper(for: upload)] state in
            var unlisted = used
            let held = state.upload(keeper)?.baseLayers ?? layers
            let listed = held.flatMap { state.shardCIDs(ofUpload: $0) }.filter {
                unlisted.remove($0) != nil
            }
            // The state refuses a shard that the upload does not hold.
            return listed + unlisted.sorted()
        }
    }

    func reusableShards() async throws -> [CID] {
        try await driver.read { [layers, excluded] state in
            state.distinctShards(of: layers).filter { !excluded.contains($0) }
        }
    }

    package func locate(_ cids: [CID]) async throws -> [IndexedBlock?] {
        try await index?.locate(cids, excluding: excluded) ?? cids.map { _ in nil }
    }

    // MARK: Layers

    /// Whether a version that keeps so much of the base is a stack on its layers.
    ///
    /// An add stays flat where that heals the base or waits for its redundancy.
    func sharesLayers(with options: UploadOptions, keptByteCount: Int) async throws -> Bool {
        guard selection.isComplete else { return false }
        return try await driver.read { [layout] state in
            state.sharesLayers(of: layout, with: options, keptByteCount: keptByteCount)
                && state.layers(of: layout).count < PinsetState.stackLayerLimit
                && state.holder(layout)?.policy == options.policy
                && state.unusableShards(ofLayout: layout).isEmpty
                && state.shardCountBelowRedundancy(of: layout) == 0
        }
    }

    /// Marks the omitted blocks that the base's root reaches, whose subtrees are therefore complete.
    ///
    /// An index alone proves nothing: a layer can list a dead node whose children are gone.
    ///
    /// - Parameter start: An entry that the root reaches, to search only below it.
    func prove(_ omitted: OmittedBlocks, from start: DagPBLink? = nil) async throws {
        guard let index else { return }
        let byteCount = try await driver.read { [layout] in $0.liveByteCount(ofLayout: layout) }
        try omitted.reach(
            start ?? DagPBLink(cid: root, name: [], tsize: UInt64(clamping: byteCount ?? 0)))
        while case let cids = try omitted.nextToVisit(limit: 64), !cids.isEmpty {
            let found = try await locate(cids).compactMap { $0 }.filter(\.entry.hasNode)
            var rest = found[...]
            while !rest.isEmpty {
                let batch = rest.prefix(reaching: 2 << 20) { $0.location.byteCount }
                rest = rest.dropFirst(batch.count)
                for bytes in try await index.nodes(Array(batch)) {
                    let node = try bytes.withUnsafeReadableBytes { try DagPBNode(decoding: $0) }
                    for link in node.links { try omitted.reach(link) }
                }
            }
        }
    }
}
