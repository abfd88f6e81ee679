import DatasetIndex
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardReading
import ShardStorage
import Spill

/// Joins indexes into one that lists each block once.
///
/// `@unchecked Sendable`: one task owns it, and waits whenever it passes it to a worker.
final class IndexUnion: @unchecked Sendable {
    private let recorder: IndexRecorder
    private let listed: SpillTable

    init(storage: LocalStorage) {
        recorder = IndexRecorder(storage: storage)
        listed = SpillTable(
            scratch: storage.scratch, memoryEntryLimit: 1 << 16, seed: .random(in: 0...UInt64.max))
    }

    /// Lists a new copy of a block, in the place of those that the sources have.
    func add(_ cid: CID, inNewShardAt extent: BlockExtent, bytes: UnsafeRawBufferPointer?) throws {
        guard try isNew(cid.multihashKey32, cid.codec) else { return }
        let isNode = bytes.map { Skeleton.includes(cid, head: $0, byteCount: $0.count) } ?? false
        recorder.add(
            key: cid.multihashKey32, codec: cid.codec, in: .new(extent.shard), at: extent,
            node: isNode ? bytes.map { .bytes($0) } : nil)
    }

    /// The best protected copy of a block counts. Of equal ones the newest does, because it may have
    /// been sent to replace a corrupt one.
    func index(
        of rewrite: LayerRewrite, newShards: [CID], in peer: CommitEnvironment,
        reader: BlockReader
    ) async throws -> IndexReader {
        var indexes: [IndexReader] = []
        for layer in rewrite.replaced.reversed() {
            guard let root = try await peer.driver.read({ $0.layer(layer)?.root }) else {
                throw CompactionError.outdated
            }
            indexes.append(try await reader.indexes.load(root: root, layout: layer))
        }
        for shards in rewrite.tiers {
            for index in indexes {
                try await peer.storage.workers.run { try self.add(index, in: shards) }
            }
        }
        return try await recorder.finish(root: rewrite.root, newShards: newShards)
    }

    private func add(_ index: IndexReader, in shards: Set<CID>) throws {
        let table = try index.shards().map { shards.contains($0) ? $0 : nil }
        guard table.contains(where: { $0 != nil }) else { return }
        try index.forEachEntry { entry in
            guard let shard = table[entry.extent.shard], try isNew(entry.key, entry.codec) else {
                return
            }
            try recorder.add(entry, of: index, in: shard, at: entry.extent)
        }
    }

    /// The same bytes can be a leaf under one codec and a node under another.
    private func isNew(_ key: Key32, _ codec: Codec) throws -> Bool {
        let key = SpillKey(key.word0, key.word1, key.word2, key.word3 ^ codec.rawValue)
        return try listed.insertIfAbsent(key, 0) == nil
    }
}
