import Importer
import Multiformats
import NIOCore
import Spill

/// Serves the lookups of one DAG walk, batching each with those that will follow it.
final class IndexCursor {
    /// Returns up to the given number of CIDs that the walk will visit next.
    typealias Lookahead = (Int) -> [CID]

    private static let lookaheadCount = 255
    private static let nodeBatchByteCount = 64 << 10
    private static let nodeLimitByteCount = 512 << 10

    let index: IndexHandle
    private let shards: ShardReader
    private let locatesLeaves: Bool
    /// Half of it holds the children that are looked up ahead, and those that are used meanwhile.
    private var located = RecentValues<CID, IndexedBlock>(capacity: 12_288)
    /// Blocks that the index does not list, such as the list nodes of a cluster DAG.
    private var absent = RecentValues<CID, Bool>(capacity: 3072)
    private var nodes: [CID: ByteBuffer] = [:]

    /// - Parameter locatesLeaves: Whether the walk also looks up blocks whose codec has no links.
    init(_ index: IndexHandle, shards: ShardReader, locatesLeaves: Bool) {
        self.index = index
        self.shards = shards
        self.locatesLeaves = locatesLeaves
    }

    /// A block's location and, unless it is a leaf, its verified bytes. `nil` if it is not listed.
    func find(_ cid: CID, upcoming: Lookahead) async throws -> (
        block: IndexedBlock, bytes: ByteBuffer?
    )? {
        guard let block = try await locate(cid, upcoming: upcoming) else { return nil }
        if block.isLeaf { return (block, nil) }
        if let bytes = nodes.removeValue(forKey: cid) { return (block, bytes) }
        let loaded = try await load(block, before: upcoming(Self.lookaheadCount))
        return (block, loaded)
    }

    func locate(_ cid: CID, upcoming: Lookahead) async throws -> IndexedBlock? {
        if let block = located.value(for: cid) { return block }
        if absent.contains(cid) { return nil }
        try await lookUp([cid] + upcoming(Self.lookaheadCount).filter(needsLookup))
        return located.value(for: cid)
    }

    private func needsLookup(_ cid: CID) -> Bool {
        (locatesLeaves || DAGLinks.canHold(cid.codec)) && !cid.isIdentity && !located.contains(cid)
            && !absent.contains(cid)
    }

    private func lookUp(_ cids: [CID]) async throws {
        try Task.checkCancellation()
        let found = try await index.locate(cids)
        for (cid, block) in zip(cids, found) {
            if let block { located.insert(block, for: cid) } else { absent.insert(true, for: cid) }
        }
    }

    /// Reads a node together with the next ones, and looks up their children.
    private func load(_ block: IndexedBlock, before upcoming: [CID]) async throws -> ByteBuffer {
        if nodes.values.reduce(0, { $0 + $1.readableBytes }) > Self.nodeLimitByteCount {
            nodes = [:]
        }
        let others = upcoming.compactMap { located.value(for: $0) }
            .filter { !$0.isLeaf && $0.entry.hasNode == block.entry.hasNode }
        // Nodes that are loaded already count too. Otherwise each call would reach further ahead,
        // and evict locations before the walk has used them.
        let window = ([block] + others).prefix(reaching: Self.nodeBatchByteCount) {
            $0.location.byteCount
        }
        let batch = window.filter { nodes[$0.location.cid] == nil }
        let outcomes: [ShardReader.Verified]
        if block.entry.hasNode {
            outcomes = try await index.nodes(batch).map { .success($0) }
        } else {
            outcomes = try await shards.outcomes(of: batch.map(\.location))
        }
        var children: [CID] = []
        for case (let node, .success(let bytes)) in zip(batch, outcomes).dropFirst() {
            let cid = node.location.cid
            nodes[cid] = bytes
            // The walk reports a malformed node when it gets there.
            children +=
                (try? bytes.withUnsafeReadableBytes { try DAGLinks.links(of: cid, $0) }) ?? []
        }
        try await lookUp(Array(children.prefix(1280).filter(needsLookup)))
        return try outcomes[0].mapError { $0.error(for: block.location.cid) }.get()
    }
}

extension DAGWalk.Step {
    /// `nil` at the end of the walk.
    package var block: (cid: CID, isSection: Bool, mustSupply: Bool)? {
        switch self {
        case .section(let cid, let mustSupply): (cid, true, mustSupply)
        case .needBlock(let cid): (cid, false, true)
        case .done: nil
        }
    }
}
