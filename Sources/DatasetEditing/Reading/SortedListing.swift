import Importer
import Multiformats

/// The entries of a HAMT in the order of their names: the table of an earlier version, and the
/// entries that have changed since.
struct SortedListing: Sendable {
    private struct Change: Sendable {
        let name: [UInt8]
        /// `nil` if it was removed.
        let entry: DirectoryEntry?
    }

    /// With more changes, the directory is sorted again.
    private static let changeLimit = 8192
    private static let pageChangeCount = 256

    let cid: CID
    let table: SortedDirectory
    /// Sorted by name.
    private var changes: [Change] = []

    var changeCount: Int { changes.count }
    var invalidName: [UInt8]? { table.invalidName }

    init(_ cid: CID, table: SortedDirectory) {
        self.cid = cid
        self.table = table
    }

    /// Some consecutive entries from `name` on; empty if there are no more.
    func entries(from name: [UInt8]) throws -> ArraySlice<DirectoryEntry> {
        var bound = name
        while true {
            let page = try table.entries(from: bound)
            let changed = changes.suffix(from: bound) { $0.name }.prefix(Self.pageChangeCount)
            if changed.isEmpty { return page }
            // Beyond the end of either, there may be names that it has not returned.
            var last = changed[changed.endIndex - 1].name
            if let name = page.last?.name, name.precedes(last) { last = name }
            let applied = changed.prefix { !last.precedes($0.name) }
            let names = Set(applied.map(\.name))
            let kept = page.prefix { !last.precedes($0.name) }.filter { !names.contains($0.name) }
            let merged = (kept + applied.compactMap(\.entry)).sorted { $0.name.precedes($1.name) }
            if !merged.isEmpty { return merged[...] }
            bound = last + [0]
        }
    }

    /// The listing of another HAMT, for which only the blocks that differ are read.
    ///
    /// - Returns: `nil` if they differ too much, or in a name that cannot be part of a path.
    func updated(to new: CID, reader: TreeReader) async throws -> SortedListing? {
        var (removed, added) = (Set<[UInt8]>(), [[UInt8]: DirectoryEntry]())
        let root = { DirectoryNode.Shard(cid: $0, tsize: 0, position: .init()) }
        var pending: [(old: DirectoryNode.Shard?, new: DirectoryNode.Shard?)] = [
            (root(cid), root(new))
        ]
        var readCount = 0
        while let pair = pending.popLast() {
            readCount += 1
            guard readCount + removed.count + added.count <= 4 * Self.changeLimit else {
                return nil
            }
            var (before, after): (DirectoryNode?, DirectoryNode?)
            if let shard = pair.old { before = try await reader.directory(shard) }
            if let shard = pair.new { after = try await reader.directory(shard) }
            for entry in before?.entries ?? [] where after?.contains(entry) != true {
                removed.insert(entry.name)
            }
            for entry in after?.entries ?? [] where before?.contains(entry) != true {
                added[entry.name] = entry
            }
            var unmatched = Dictionary((before?.shards ?? []).map { ($0.position, $0) }) { $1 }
            for shard in after?.shards ?? [] {
                let old = unmatched.removeValue(forKey: shard.position)
                if old?.cid != shard.cid { pending.append((old, shard)) }
            }
            pending += unmatched.values.map { ($0, nil) }
        }
        let names = removed.union(added.keys)
        guard names.allSatisfy(DirectoryEntry.isPathComponent) else { return nil }
        var listing = SortedListing(new, table: table)
        listing.changes =
            changes.filter { !names.contains($0.name) }
            + names.map { Change(name: $0, entry: added[$0]) }
        listing.changes.sort { $0.name.precedes($1.name) }
        return listing.changeCount <= Self.changeLimit ? listing : nil
    }
}

extension DirectoryNode {
    fileprivate func contains(_ entry: DirectoryEntry) -> Bool {
        index(of: entry.name).map { entries[$0] } == entry
    }
}

extension TreeReader {
    /// Derives the listing from the previous one at this path of the lineage, if that is possible.
    func sortedListing(of cid: CID, at path: EditPath) async throws -> SortedListing {
        let place = lineage.map { TreeCache.Place(lineage: $0, path: path) }
        return try await cache.sortedListing(cid, at: place) { previous in
            // The previous version may have been deleted. Any other error recurs in the sort.
            if let listing = try? await previous?.updated(to: cid, reader: self) { return listing }
            let root = try await directory(.init(cid: cid, tsize: 0, position: .init()))
            let table = try await SortedDirectory(
                EntryCursor(root, reader: self), scratch: cache.scratch)
            return SortedListing(cid, table: table)
        }
    }
}
