import AsyncSupport
import Importer
import Multiformats
import Spill
import Synchronization

/// Reads directories and runs from a source of blocks.
///
/// Each read yields periodically and checks for cancellation, even if it is served from the cache,
/// so every walk that uses the reader does too.
package struct TreeReader: Sendable {
    private final class Pace: Sendable {
        /// A lock, because concurrent tasks may share a reader.
        private let slice = Mutex(TimeSlice())

        func step() async throws {
            var current = slice.withLock { $0 }
            try await current.yieldIfElapsed()
            slice.withLock { [current] in $0 = current }
        }
    }

    private let source: any BlockSource
    private let pace = Pace()
    let cache: TreeCache
    /// Applies to each walk that visits paths instead of CIDs.
    package var repeatLimit = RepeatLimit.standard
    /// An entry whose block is lost counts as a file, so that it can be removed or replaced. A
    /// listing must not do that, because the entry may be a directory.
    package var toleratesLoss = false
    /// Identifies the dataset, so that the listing of a large directory can be derived from that of
    /// its previous version.
    package var lineage: Int?

    package init(_ source: any BlockSource, cache: TreeCache) {
        self.source = source
        self.cache = cache
    }

    package func entry(_ cid: CID) async throws -> TreeEntry {
        if let entry = cachedDirectory(cid) { return entry }
        return TreeEntry(cid: cid, block: try await block(cid))
    }

    /// The entry at a path, or `nil` if there is none. Symlinks are not followed.
    package func entry(at path: EditPath, in root: CID) async throws -> TreeEntry? {
        var current: TreeEntry? = try await entry(root)
        for name in path.components { current = try await entry(named: name, in: current) }
        return current
    }

    /// See `BlockSource`.
    package func isLoss(_ error: any Error) -> Bool { source.isLoss(error) }

    func leaves(among cids: [CID]) async -> Set<CID> { await source.leaves(among: cids) }

    /// What a link points to, with the cumulative size that the link declares.
    func entry(_ link: DirectoryEntry) async throws -> TreeEntry {
        try await pace.step()
        var entry = TreeEntry(kind: .file, cid: link.cid, cumulativeByteCount: link.tsize)
        if let block = link.cid.identityData {
            entry = TreeEntry(cid: link.cid, block: block)
        } else if link.cid.codec == .raw, link.tsize > 0 {
            entry.fileByteCount = link.tsize
        } else if let directory = cachedDirectory(link.cid) {
            entry = directory
        } else {
            do {
                entry = try await source.entry(link)
            } catch  where toleratesLoss && source.isLoss(error) {
                (entry.isLost, entry.fileByteCount) = (true, link.tsize)
            }
        }
        entry.cumulativeByteCount = link.tsize
        return entry
    }

    /// The entry of a directory; `nil` also if `parent` is not a directory.
    func entry(named name: [UInt8], in parent: TreeEntry?) async throws -> TreeEntry? {
        guard let link = try await link(named: name, in: parent) else { return nil }
        return try await entry(link)
    }

    func link(named name: [UInt8], in parent: TreeEntry?) async throws -> DirectoryEntry? {
        guard var node = try await directory(of: parent) else { return nil }
        let hash = HAMTNode.hash(name)
        while let index = node.shardIndex(covering: hash) {
            node = try await directory(node.shards[index])
        }
        return node.index(of: name).map { node.entries[$0] }
    }

    /// The root block of a directory; `nil` for anything else.
    func directory(of entry: TreeEntry?) async throws -> DirectoryNode? {
        // Reading a lost entry fails, instead of showing nothing below it.
        guard let entry, entry.isDirectory || entry.isLost else { return nil }
        return try await directory(entry.cid, at: .init())
    }

    func directory(_ shard: DirectoryNode.Shard) async throws -> DirectoryNode {
        try await directory(shard.cid, at: shard.position)
    }

    func runNode(_ cid: CID) async throws -> RunNode {
        try await pace.step()
        if let node = cache.runNodes.withLock({ $0.value(for: cid) }) { return node }
        return try cache.addRunNode(cid, block: await block(cid))
    }

    func outline(_ cid: CID) async throws -> RunOutline {
        try await pace.step()
        if let outline = cache.outlines.withLock({ $0.value(for: cid) }) { return outline }
        let outline = RunOutline(cid, try await runNode(cid))
        cache.outlines.withLock { $0.insert(outline, for: cid, cost: outline.byteCount) }
        return outline
    }

    func block(_ cid: CID) async throws -> [UInt8] {
        if let block = cid.identityData { return block }
        return try await source.block(cid)
    }

    private func cachedDirectory(_ cid: CID) -> TreeEntry? {
        let key = TreeCache.DirectoryKey(cid: cid, position: .init())
        return cache.directories.withLock { $0.value(for: key) }.map {
            TreeEntry(kind: .directory, cid: cid, cumulativeByteCount: $0.cumulativeByteCount)
        }
    }

    private func directory(_ cid: CID, at position: HAMTNode.Position) async throws
        -> DirectoryNode
    {
        try await pace.step()
        let key = TreeCache.DirectoryKey(cid: cid, position: position)
        if let node = cache.directories.withLock({ $0.value(for: key) }) { return node }
        let block = try await block(cid)
        let node = try block.withUnsafeBytes { try DirectoryNode(cid, block: $0, at: position) }
        let cost =
            block.count + TreeCache.itemByteCount * (1 + node.entries.count + node.shards.count)
        cache.directories.withLock { $0.insert(node, for: key, cost: cost) }
        return node
    }
}

/// Reads all entries of a directory, in no particular order.
struct EntryCursor: Sendable {
    private let reader: TreeReader
    private var entries: ArraySlice<DirectoryEntry>
    private var shards: [DirectoryNode.Shard]

    init(_ node: DirectoryNode?, reader: TreeReader) {
        self.init(shards: node?.shards ?? [], reader: reader)
        entries = (node?.entries ?? [])[...]
    }

    init(shards: [DirectoryNode.Shard], reader: TreeReader) {
        self.reader = reader
        self.shards = shards
        entries = []
    }

    mutating func next() async throws -> DirectoryEntry? {
        while entries.isEmpty, let shard = shards.popLast() {
            let node = try await reader.directory(shard)
            entries = node.entries[...]
            shards += node.shards.reversed()
        }
        return entries.popFirst()
    }
}
