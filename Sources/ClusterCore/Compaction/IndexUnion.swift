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

    private init(storage: LocalStorage) {
        recorder = IndexRecorder(storage: storage)
        listed = SpillTable(
            scratch: storage.scratch, memoryEntryLimit: 1 << 16, seed: .random(in: 0...UInt64.max))
    }

    /// An entry in an unreadable shard counts only if no other copy turns up.
    static func index(of rewrite: LayerRewrite, in peer: CommitEnvironment, reader: BlockReader)
        async throws -> IndexReader
    {
        let (union, kept) = (IndexUnion(storage: peer.storage), Set(rewrite.shards))
        let (readable, lost) = (
            kept.subtracting(rewrite.unreadable), kept.intersection(rewrite.unreadable)
        )
        for shards in [readable, lost] where !shards.isEmpty {
            for layer in rewrite.options.sources {
                guard let root = try await peer.driver.read({ $0.layer(layer)?.root }) else {
                    throw CompactionError.outdated
                }
                let index = try await reader.indexes.load(root: root, layout: layer)
                try await peer.storage.workers.run { try union.add(index, in: shards) }
            }
        }
        return try await union.recorder.finish(root: rewrite.root, newShards: [])
    }

    private func add(_ index: IndexReader, in shards: Set<CID>) throws {
        let table = try index.shards().map { shards.contains($0) ? $0 : nil }
        try index.forEachEntry { entry in
            // The same bytes can be a leaf under one codec and a node under another.
            let key = SpillKey(
                entry.key.word0, entry.key.word1, entry.key.word2,
                entry.key.word3 ^ entry.codec.rawValue)
            guard let shard = table[entry.extent.shard], try listed.insertIfAbsent(key, 0) == nil
            else { return }
            try recorder.add(entry, of: index, in: shard, at: entry.extent)
        }
    }
}
