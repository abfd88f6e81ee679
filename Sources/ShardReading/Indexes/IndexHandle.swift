import DatasetIndex
import Importer
import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import Synchronization

/// The result of an index lookup.
package struct IndexedBlock: Sendable {
    package let location: LocatedBlock
    /// Its shard number refers to the index of `layer`.
    package let entry: IndexEntry
    package let layer: UploadID

    /// Whether the block is known to be neither a directory nor a symlink, and to have no links.
    package var isLeaf: Bool {
        let codec = location.cid.codec
        return codec == .dagPB ? entry.codec == .dagPB && !entry.hasNode : !DAGLinks.canHold(codec)
    }
}

/// The indexes of some layers, open for lookups. Opening it does no I/O.
package final class IndexHandle: Sendable {
    /// How many filters are built concurrently.
    private static let groupCount = 8

    let root: CID
    /// Oldest first. A merge or a compaction changes them, but not the ID of their stack.
    let layerIDs: [UploadID]
    /// The largest first, because it has most blocks, unless their use prefers the newest.
    let layers: [LayerIndex]
    /// Updated by concurrent read-ahead.
    private let avoided = Mutex<Set<CID>>([])
    private let ranksCopies: Bool
    /// Those of the shards that lookups have found. Updated by concurrent read-ahead.
    let knownRanks = Mutex<[CID: CopyRank]>([:])

    /// - Parameters:
    ///   - layers: Oldest first.
    ///   - listsCopies: Even a single layer may have several entries for a block.
    init(root: CID, layers: [LayerIndex], listsCopies: Bool = false) {
        self.root = root
        ranksCopies =
            (listsCopies || layers.count > 1) && !layers.contains(where: \.use.acceptsAnyCopy)
        layerIDs = layers.map(\.layer.id)
        let newestFirst = layers.reversed().filter(\.isSearchable)
        self.layers =
            layers.contains(where: \.use.prefersNewest)
            ? newestFirst : newestFirst.sorted { $0.blockCount > $1.blockCount }
    }

    /// Whether a layer is left out because it has no stored index.
    var isPartial: Bool { layers.count < layerIDs.count }

    /// Whether it scans every layer if necessary, so that a failure leaves nothing else to try.
    var isLastResort: Bool { layers.contains { $0.use.derivation == .allLayers } }

    /// Why some blocks of the searched layers are not listed, if that is the case.
    var gap: (any Error)? { layers.lazy.compactMap(\.gap).first }

    /// Makes later lookups prefer copies in other shards.
    func avoid(_ shards: some Sequence<CID>) {
        avoided.withLock { [shards = Array(shards)] in $0.formUnion(shards) }
    }

    func avoidingUnusableShards(in state: PinsetState) -> IndexHandle {
        for id in layerIDs { avoid(state.unusableShards(ofLayout: id)) }
        return self
    }

    func avoids(_ shard: CID) -> Bool { avoided.withLock { $0.contains(shard) } }

    /// - Parameter excluded: Shards whose copies are never returned.
    package func locate(_ cids: [CID], excluding excluded: Set<CID> = []) async throws
        -> [IndexedBlock?]
    {
        guard ranksCopies else { return try await search(cids, excluding: excluded) }
        return try await strongestCopies(of: cids, excluding: excluded)
    }

    /// The first copy of each block that is not avoided, in the order of `layers`.
    func search(_ cids: [CID], excluding excluded: Set<CID>) async throws -> [IndexedBlock?] {
        let avoided = avoided.withLock { $0 }
        let keys = layers.count > 1 ? cids.map(\.multihashKey32.word0) : []
        var found = [IndexedBlock?](repeating: nil, count: cids.count)
        var pending = Array(cids.indices)
        for (position, layer) in layers.enumerated() where !pending.isEmpty {
            var candidates = pending
            if position > 0, layer.isSmall {
                if layer.filter == nil { try await loadFilters(from: position) }
                if let filter = layer.filter {
                    candidates = pending.filter { filter.mayContain(keys[$0]) }
                }
            }
            guard !candidates.isEmpty else { continue }
            let blocks = try await layer.locate(
                candidates.map { cids[$0] }, avoiding: avoided, excluding: excluded)
            for (number, block) in zip(candidates, blocks) where block != nil {
                found[number] = block
            }
            pending.removeAll { found[$0].map { !avoided.contains($0.location.shard) } ?? false }
        }
        return found
    }

    /// Reads blocks that a skeleton has, and verifies them against their CIDs.
    package func nodes(_ blocks: [IndexedBlock]) async throws -> [ByteBuffer] {
        var nodes = [ByteBuffer](repeating: ByteBuffer(), count: blocks.count)
        let positions = Dictionary(grouping: blocks.indices) { blocks[$0].layer }
        for layer in layers {
            guard let numbers = positions[layer.layer.id] else { continue }
            for (number, node) in zip(numbers, try await layer.nodes(numbers.map { blocks[$0] })) {
                nodes[number] = node
            }
        }
        return nodes
    }

    /// Opens the index of every layer now, so that an unreadable one fails before the first lookup.
    package func probe() async throws {
        for (position, layer) in layers.enumerated() where layer.filter == nil {
            if position > 0, layer.isSmall {
                try await loadFilters(from: position)
            } else {
                _ = try await layer.locate([root], avoiding: [], excluding: [])
            }
        }
    }

    /// Copies every index to a scratch file now, instead of after many lookups.
    package func download() async throws {
        for layer in layers { try await layer.download() }
    }

    private func loadFilters(from position: Int) async throws {
        let missing = layers[position...].prefix(Self.groupCount).filter {
            $0.isSmall && !$0.adoptCachedFilter()
        }
        guard !missing.isEmpty else { return }
        try await withThrowingDiscardingTaskGroup { group in
            for layer in missing { group.addTask { try await layer.buildFilter() } }
        }
    }
}
