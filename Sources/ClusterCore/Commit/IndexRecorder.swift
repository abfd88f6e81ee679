import DatasetIndex
import Multiformats
import PosixIO
import ShardStorage

/// Builds the index of a layout whose blocks are partly in new and partly in existing shards.
///
/// `@unchecked Sendable`: one task owns it, and waits whenever it passes it to a worker.
package final class IndexRecorder: @unchecked Sendable {
    package enum Shard: Hashable, Sendable {
        /// A shard that is still being written, by its number.
        case new(Int)
        case existing(CID)
    }

    /// Must be set if any node is external.
    package var externalNodes: ExternalNodes?
    private let builder: IndexBuilder
    private let workers: WorkerPool
    /// The index's shard table, in order of first use.
    private var table: [Shard] = []
    private var slots: [Shard: Int] = [:]
    private var finished: IndexReader?
    private var failure: (any Error)?

    package init(storage: LocalStorage) {
        builder = IndexBuilder(scratch: storage.scratch)
        workers = storage.workers
    }

    /// Errors are deferred to `finish`, because an upload continues without its index.
    ///
    /// - Parameter node: Set if the block belongs in the skeleton.
    package func add(
        key: Key32, codec: Codec, in shard: Shard, at extent: BlockExtent,
        node: IndexBuilder.Node?
    ) {
        guard failure == nil else { return }
        var extent = extent
        extent.shard = slot(of: shard)
        do {
            try builder.add(key: key, codec: codec, at: extent, node: node)
        } catch {
            failure = error
        }
    }

    /// Later calls return the same index.
    package func finish(root: CID, newShards: [CID]) async throws -> IndexReader {
        if let finished { return finished }
        if let failure { throw failure }
        let shards = table.map { shard -> CID in
            switch shard {
            case .new(let number): newShards[number]
            case .existing(let cid): cid
            }
        }
        let index = try await workers.run { [self] in
            try builder.finish(root: root, shards: shards, external: externalNodes)
        }
        finished = index
        return index
    }

    private func slot(of shard: Shard) -> Int {
        if table.last == shard { return table.count - 1 }
        if let slot = slots[shard] { return slot }
        slots[shard] = table.count
        table.append(shard)
        return table.count - 1
    }
}
