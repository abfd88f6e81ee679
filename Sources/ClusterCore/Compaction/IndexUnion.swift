import DatasetIndex
import Multiformats
import Spill

/// Joins indexes into one that lists each block once. Calls may block.
///
/// `@unchecked Sendable`: one task owns it, and waits whenever it passes it to a worker.
final class IndexUnion: @unchecked Sendable {
    private let shards: [CID]
    private let positions: [CID: Int]
    private let unreadable: Set<CID>
    private let builder: IndexBuilder
    private let listed: SpillTable
    /// Indexes with entries in unreadable shards, which count only if no other copy turns up.
    private var postponed: [IndexReader] = []

    /// - Parameter shards: Entries in other shards are omitted.
    init(shards: [CID], unreadable: Set<CID>, scratch: any ScratchSpace) {
        self.shards = shards
        self.unreadable = unreadable
        positions = Dictionary(zip(shards, 0...)) { first, _ in first }
        builder = IndexBuilder(scratch: scratch)
        listed = SpillTable(
            scratch: scratch, memoryEntryLimit: 1 << 16, seed: UInt64.random(in: 0...UInt64.max))
    }

    func add(_ index: IndexReader) throws {
        try add(index) { !unreadable.contains($0) }
        if try !unreadable.isDisjoint(with: index.shards()) { postponed.append(index) }
    }

    func finish(root: CID) throws -> IndexReader {
        for index in postponed { try add(index, from: unreadable.contains) }
        return try builder.finish(root: root, shards: shards)
    }

    private func add(_ index: IndexReader, from isWanted: (CID) -> Bool) throws {
        let table = try index.shards().map { isWanted($0) ? positions[$0] : nil }
        try index.forEachEntry { entry in
            // The same bytes can be a leaf under one codec and a node under another.
            let key = SpillKey(
                entry.key.word0, entry.key.word1, entry.key.word2,
                entry.key.word3 ^ entry.codec.rawValue)
            guard let position = table[entry.extent.shard], try listed.insertIfAbsent(key, 0) == nil
            else { return }
            var extent = entry.extent
            extent.shard = position
            try (index.node(of: entry) ?? []).withUnsafeBytes { node in
                try builder.add(
                    key: entry.key, codec: entry.codec, at: extent, node: entry.hasNode ? node : nil
                )
            }
        }
    }
}
