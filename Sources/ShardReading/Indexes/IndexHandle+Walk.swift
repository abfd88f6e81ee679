import AsyncSupport
import DatasetIndex
import Importer
import Multiformats
import NIOCore
import Spill

extension IndexHandle {
    /// Visits each distinct block below a root, without reading leaves.
    ///
    /// - Parameters:
    ///   - skipsUnlisted: Otherwise a block that no layer lists is an error.
    ///   - unreadable: Receives the error of a node that cannot be read, which is then skipped.
    ///   - entering: Returns `false` to skip a block and everything below it.
    ///   - visit: Receives the verified bytes of every block that is not a leaf.
    func walk(
        _ root: CID, shards: ShardReader, skipsUnlisted: Bool = false,
        unreadable: (any Error) throws -> Void = { throw $0 },
        entering: (CID) throws -> Bool = { _ in true },
        visit: (IndexedBlock, ByteBuffer?) async throws -> Void
    ) async throws {
        let cursor = IndexCursor(self, shards: shards, locatesLeaves: true)
        var walk = DAGWalk(
            terminal: root, scope: .all, listsDuplicates: false,
            scratch: shards.environment.storage.scratch, seed: UInt64.random(in: 0...UInt64.max))
        var slice = TimeSlice()
        while let (cid, isSection, mustSupply) = try walk.next().block {
            try await slice.yieldIfElapsed()
            if isSection, try !entering(cid) {
                walk.skipLinks()
                continue
            }
            let found: (block: IndexedBlock, bytes: ByteBuffer?)?
            do {
                found = try await cursor.find(cid, upcoming: { walk.lookahead($0) })
            } catch  where error is BlockUnavailable || error is BlockDamaged {
                try unreadable(error)
                walk.skipLinks()
                continue
            }
            guard found != nil || skipsUnlisted else { throw gap ?? BlockReadError.notFound(cid) }
            if mustSupply, let bytes = found?.bytes {
                try bytes.withUnsafeReadableBytes { try walk.supply($0, for: cid) }
            } else {
                walk.skipLinks()
            }
            if isSection, let found { try await visit(found.block, found.bytes) }
        }
    }
}

/// Builds an index of blocks that were found in other indexes.
///
/// `@unchecked Sendable`: one task owns it, and waits whenever it passes it to a worker.
final class BlockSelection: @unchecked Sendable {
    private let builder: IndexBuilder
    private var shards: [CID] = []
    private var numbers: [CID: Int] = [:]
    private(set) var count = 0

    init(scratch: any ScratchSpace) {
        builder = IndexBuilder(scratch: scratch)
    }

    /// - Parameter bytes: Those of a block that is not a leaf.
    func add(_ block: IndexedBlock, bytes: ByteBuffer?) throws {
        let (cid, shard) = (block.location.cid, block.location.shard)
        var extent = block.entry.extent
        extent.shard = numbers[shard] ?? shards.count
        if numbers.updateValue(extent.shard, forKey: shard) == nil { shards.append(shard) }
        count += 1
        guard let bytes else { return try builder.add(cid, at: extent) }
        try bytes.withUnsafeReadableBytes { node in
            let isNode = Skeleton.includes(cid, head: node, byteCount: node.count)
            try builder.add(cid, at: extent, node: isNode ? node : nil)
        }
    }

    func finish(root: CID) throws -> IndexReader { try builder.finish(root: root, shards: shards) }
}
