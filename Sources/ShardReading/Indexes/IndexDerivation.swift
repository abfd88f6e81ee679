import DatasetIndex
import Importer
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// An index in a scratch file that was computed from the shards.
struct DerivedIndex: Sendable {
    let reader: IndexReader
    /// The error of the first shard that had to be left out.
    let gap: (any Error)?
}

/// Computes the index of a layout from its shards.
struct IndexDerivation: Sendable {
    private static let batchByteCount = 2 << 20

    let root: CID
    let layout: UploadID
    let shards: ShardReader
    /// Limits the rate of a background job.
    var budget: RepairBudget?

    private var storage: LocalStorage { shards.environment.storage }

    /// Lists exactly the live blocks, as a stored index must.
    func complete() async throws -> IndexReader {
        let all = try await scan(skipsUnreadable: false).reader
        let pin = try await shards.environment.driver.read { $0.savedPin(using: layout)?.record }
        let record = pin.flatMap { pin in
            ([pin.layout] + pin.retained).first { $0.upload == layout }
        }
        // Retained CAR blocks cannot be told from dead ones, so a layout that has any keeps both.
        guard let record, record.liveByteCount != nil, record.hasOnlyReachableBlocks else {
            return all
        }
        return try await reachablePart(of: all)
    }

    /// Lists whatever is readable, including dead blocks.
    func readable() async throws -> DerivedIndex { try await scan(skipsUnreadable: true) }

    /// Lists exactly the blocks that the root reaches.
    func reachable() async throws -> DerivedIndex {
        let stored = try await shards.environment.driver.read { [peer = shards.environment.peer] in
            StoredIndex(root: root, layout: layout, in: $0, localPeer: peer)
        }
        // The stored index only saves the scan.
        if let all = try? await stored?.download(from: shards) {
            return DerivedIndex(reader: try await reachablePart(of: all), gap: nil)
        }
        let all = try await scan(skipsUnreadable: false).reader
        return DerivedIndex(reader: try await reachablePart(of: all), gap: nil)
    }

    private func scan(skipsUnreadable: Bool) async throws -> DerivedIndex {
        let cids = try await shards.environment.driver.read {
            $0.shardCIDs(ofUpload: layout)
        }
        guard !cids.isEmpty || root.isIdentity else { throw BlockReadError.notFound(root) }
        let builder = IndexBuilder(scratch: storage.scratch)
        var gap: (any Error)?
        for (number, shard) in cids.enumerated() {
            try Task.checkCancellation()
            do {
                let byteCount = try await shards.scan(shard) {
                    try await add($0, shard: number, to: builder)
                }
                try await budget?.spend(byteCount)
            } catch let error
                where skipsUnreadable && (error is BlockUnavailable || error is BlockDamaged)
            {
                gap = gap ?? error
            }
        }
        let reader = try await storage.workers.run { try builder.finish(root: root, shards: cids) }
        return DerivedIndex(reader: reader, gap: gap)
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
                            shard: shard, offset: location.offset, byteCount: location.byteCount)
                        try builder.add(
                            location.cid, at: extent, node: block.isNode ? contents.popFirst() : nil
                        )
                    }
                }
            }
        }
    }

    private func reachablePart(of all: IndexReader) async throws -> IndexReader {
        let index = IndexHandle(
            root: root, layout: layout,
            storage: .derived(DerivedIndex(reader: all, gap: nil), storage.workers))
        let nodes = IndexCursor(index, shards: shards, locatesLeaves: true)
        let builder = IndexBuilder(scratch: storage.scratch)
        var walk = DAGWalk(
            terminal: root, scope: .all, listsDuplicates: false, scratch: storage.scratch,
            seed: UInt64.random(in: 0...UInt64.max))
        while let (cid, isSection, _) = try walk.next().block {
            guard let found = try await nodes.find(cid, upcoming: { walk.lookahead($0) }) else {
                throw BlockReadError.notFound(cid)
            }
            guard let bytes = found.bytes else {
                if isSection { try builder.add(cid, at: found.block.entry.extent) }
                walk.skipLinks()
                continue
            }
            try bytes.withUnsafeReadableBytes { node in
                try walk.supply(node, for: cid)
                let isNode = Skeleton.includes(cid, head: node, byteCount: node.count)
                if isSection {
                    try builder.add(cid, at: found.block.entry.extent, node: isNode ? node : nil)
                }
            }
        }
        return try await storage.workers.run {
            try builder.finish(root: root, shards: all.shards())
        }
    }
}
