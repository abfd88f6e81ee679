import Importer
import Multiformats
import Spill

/// Builds the new form of one directory. HAMT shards without a change are linked, not read.
final class DirectoryRewrite {
    /// A block of the old directory on the way to the last name.
    private struct OpenNode {
        let node: DirectoryNode
        var position = HAMTNode.Position()
        var takenEntries: Set<Int> = []
        var openedShards: Set<Int> = []
    }

    /// A lower bound for an entry in a shard that was not read.
    private static let smallestEntry = DirectoryEntry(
        name: [0], cid: .identity(codec: .raw, data: .init(start: nil, count: 0)), tsize: 0)
    /// Leaves room for the sizes of the new blocks.
    private static let tsizeLimit: UInt64 = 1 << 62
    /// The entries of this many shards exceed the block limit, even at the least size.
    private static let keptShardLimit = 100_000

    private let old: DirectoryNode?
    private let path: EditPath
    private let reader: TreeReader
    private let options: ImportOptions
    private var open: [OpenNode]
    /// The entries and unchanged shards of the new directory.
    private let links: ExternalSorter
    /// Of the entries in `links`.
    private var totals = DirectoryTotals()
    /// The first shards in `links`. Emptied when their entries replace them.
    private var keptShards: [DirectoryNode.Shard] = []
    private var (taken, added) = (DirectoryTotals(), DirectoryTotals())
    private var tsizeSum: UInt64 = 0

    /// Valid after `keepRemainingEntries`.
    var isEmpty: Bool { totals.entryCount == 0 && keptShards.isEmpty }

    init(_ old: DirectoryNode?, at path: EditPath, reader: TreeReader, options: ImportOptions) {
        self.old = old
        self.path = path
        self.reader = reader
        self.options = options
        open = old.map { [OpenNode(node: $0)] } ?? []
        links = ExternalSorter(scratch: reader.cache.scratch, memoryByteLimit: 4 << 20)
    }

    /// Removes the old entry with this name. Names must come in the order of their hashes.
    func take(_ name: [UInt8]) async throws -> DirectoryEntry? {
        let hash = HAMTNode.hash(name)
        while open.count > 1, !open[open.count - 1].position.covers(hash) { try closeLast() }
        while let node = open.last?.node {
            if let index = node.index(of: name) {
                open[open.count - 1].takenEntries.insert(index)
                taken.add(node.entries[index])
                return node.entries[index]
            }
            guard let index = node.shardIndex(covering: hash) else { break }
            open[open.count - 1].openedShards.insert(index)
            let child = try await reader.directory(node.shards[index])
            open.append(OpenNode(node: child, position: node.shards[index].position))
        }
        return nil
    }

    func add(_ entry: DirectoryEntry) throws {
        added.add(entry)
        try keep(entry)
    }

    /// Call it after the last `take`.
    func keepRemainingEntries() throws {
        while !open.isEmpty { try closeLast() }
    }

    func finish(metadata: EntryMetadata, emit: BlockSink) async throws -> TreeEntry {
        do {
            let form = try await form(metadata: metadata)
            let link = try await encode(as: form, metadata: metadata, emit: emit)
            return TreeEntry(kind: .directory, cid: link.cid, cumulativeByteCount: link.tsize)
        } catch let error as ImportError {
            throw EditError.limit(error)
        }
    }

    private func closeLast() throws {
        let last = open.removeLast()
        var previousName: [UInt8] = []
        for (index, entry) in last.node.entries.enumerated() {
            guard entry.name != previousName else {
                throw EditError.malformedDirectory(path, reason: "a name is empty or repeated")
            }
            previousName = entry.name
            if !last.takenEntries.contains(index) { try keep(entry) }
        }
        for (index, shard) in last.node.shards.enumerated() where !last.openedShards.contains(index)
        {
            try keep(shard)
        }
    }

    private func keep(_ entry: DirectoryEntry) throws {
        totals.add(entry)
        try store(entry, hash: HAMTNode.hash(entry.name), level: 0)
    }

    private func keep(_ shard: DirectoryNode.Shard) throws {
        if keptShards.count < Self.keptShardLimit { keptShards.append(shard) }
        try store(
            DirectoryEntry(name: [], cid: shard.cid, tsize: shard.tsize),
            hash: shard.position.firstHash, level: shard.position.level)
    }

    /// Applies the importer's rule. A HAMT that has shrunk is read only until a lower bound of its
    /// size passes the threshold. If it does not, its remaining entries are loaded.
    private func form(metadata: EntryMetadata) async throws -> DirectoryEncoder.Form {
        let hamt = DirectoryEncoder.Form.hamt(fanout: old?.fanout ?? options.hamt.fanout)
        let hasShrunk =
            added.entryCount < taken.entryCount || added.linkByteCount < taken.linkByteCount
            || added.nameAndCIDByteCount < taken.nameAndCIDByteCount || metadata != old?.metadata
        if !keptShards.isEmpty {
            guard hasShrunk, try await fitsOneBlock(metadata: metadata) else { return hamt }
            var remaining = EntryCursor(shards: keptShards, reader: reader)
            keptShards = []
            while let entry = try await remaining.next() { try keep(entry) }
        }
        let isHAMT = try totals.becomesHAMT(options, metadata: metadata, path: path.joined)
        return isHAMT ? hamt : .block(totals)
    }

    private func fitsOneBlock(metadata: EntryMetadata) async throws -> Bool {
        var known = totals
        // The upper levels first: they have the most shards, each with two entries or more.
        var unread = keptShards.sorted { $0.position.level < $1.position.level }[...]
        var least = DirectoryTotals()
        least.add(Self.smallestEntry)
        while true {
            var bound = known
            bound.entryCount += 2 * unread.count
            bound.nameAndCIDByteCount += 2 * unread.count * least.nameAndCIDByteCount
            bound.linkByteCount += 2 * unread.count * least.linkByteCount
            guard bound.linkByteCount <= ImportError.maximumBlockByteCount,
                try !bound.becomesHAMT(options, metadata: metadata, path: path.joined)
            else { return false }
            guard let shard = unread.popFirst() else { return true }
            let node = try await reader.directory(shard)
            for entry in node.entries { known.add(entry) }
            unread += node.shards
        }
    }

    private func encode(
        as form: DirectoryEncoder.Form, metadata: EntryMetadata, emit: BlockSink
    ) async throws -> DirectoryEntry {
        var encoder = try DirectoryEncoder(
            form, options: options, metadata: metadata, path: path.joined)
        let records = try links.takeSorted()
        while try append(records.next(), to: &encoder) {
            for case .block(let cid, let block) in encoder.takeOutput() {
                try await emit(cid, block)
            }
        }
        let link = try encoder.finish()
        for case .block(let cid, let block) in encoder.takeOutput() { try await emit(cid, block) }
        return link
    }

    /// - Parameter level: Of a shard; 0 for an entry.
    private func store(_ link: DirectoryEntry, hash: UInt64, level: Int) throws {
        tsizeSum = tsizeSum.saturating(link.tsize)
        guard tsizeSum < Self.tsizeLimit else {
            throw EditError.malformedDirectory(path, reason: "it declares 2^62 bytes or more")
        }
        var record = [UInt8](sortKey: hash)
        record.appendRun(link.name)
        record.append(link.cid)
        record.appendNumber(link.tsize)
        record.appendNumber(UInt64(level))
        try record.withUnsafeBytes(links.add)
    }

    /// - Returns: False after the last record.
    private func append(
        _ record: UnsafeRawBufferPointer?, to encoder: inout DirectoryEncoder
    ) throws -> Bool {
        guard let record else { return false }
        var cursor = ByteCursor(afterSortKey: record)
        let link = try DirectoryEntry(name: cursor.run(), cid: cursor.cid(), tsize: cursor.number())
        let level = try cursor.count()
        if level == 0 {
            try encoder.append(link)
        } else if !keptShards.isEmpty {
            let hash = UInt64(bigEndian: record.loadUnaligned(as: UInt64.self))
            try encoder.appendShard(link.cid, tsize: link.tsize, firstHash: hash, level: level)
        }
        return true
    }
}
