import Importer
import Multiformats
import Spill

/// The rows that date the differences between two versions, and erase the paths that are gone.
///
/// A new, moved or replaced subtree is one row. Equal subtrees and equal parts of HAMTs are not read.
///
/// `@unchecked Sendable`: one task reads it.
package final class ChangedPaths: ChangeSource, @unchecked Sendable {
    private let records: SortedRecords
    private var last: EditPath?

    /// - Parameter keepsDirectories: If false, a directory that has no unchanged entry is one row,
    ///   which also hides the attributes of that directory.
    /// - Returns: `nil` if the root counts as replaced.
    package init?(
        of root: CID, in reader: TreeReader, since previous: CID, in previousReader: TreeReader,
        keepsDirectories: Bool
    ) async throws {
        let comparison = Comparison(
            new: reader, old: previousReader, keepsDirectories: keepsDirectories)
        if root != previous {
            let (new, old) = (
                DirectoryEntry(name: [], cid: root, tsize: 0),
                DirectoryEntry(name: [], cid: previous, tsize: 0)
            )
            guard try await comparison.descend(into: new, and: old, at: .root) else { return nil }
        }
        records = try comparison.rows.takeSorted()
    }

    package func next() throws -> PathChange? {
        while let record = try records.next() {
            let path = EditPath(key: Array(record.dropLast(Comparison.suffixByteCount)))
            // A directory's row is added after those below it, and makes them unnecessary.
            if last?.contains(path) == true { continue }
            last = path
            return record.last == 1
                ? PathChange(path, .remove)
                : PathChange(replacing: path, at: PathChange.versionDate)
        }
        return nil
    }
}

/// Walks two trees together.
private final class Comparison {
    /// A record is a path's key, two zeros that sort it before its subtree, and 1 for a removal.
    static let suffixByteCount = 3
    /// No key of S3 is longer. It bounds the rows that a small, deep tree can cause.
    private static let pathByteLimit = 1024
    private static let cheapLimit = RepeatLimit(pathCount: 10_000, pathsPerEntry: 4)

    let rows: ExternalSorter
    private let new: TreeReader
    private let old: TreeReader
    private let keepsDirectories: Bool
    private let counters: (new: PathCounter, old: PathCounter)

    init(new: TreeReader, old: TreeReader, keepsDirectories: Bool) {
        self.new = new
        self.old = old
        self.keepsDirectories = keepsDirectories
        rows = ExternalSorter(scratch: new.cache.scratch, memoryByteLimit: 4 << 20)
        var limited = new
        // Giving up costs a sync tool a transfer, unless it also hides attributes.
        if !keepsDirectories { limited.repeatLimit = Self.cheapLimit }
        counters = (PathCounter(limited), PathCounter(limited))
    }

    /// Adds the rows below a path whose CID has changed.
    ///
    /// - Returns: `false` if the path counts as replaced. So does what cannot be compared.
    func descend(into link: DirectoryEntry, and oldLink: DirectoryEntry, at path: EditPath)
        async throws -> Bool
    {
        guard link.cid.codec == .dagPB, oldLink.cid.codec == .dagPB,
            path.key.count <= Self.pathByteLimit
        else { return false }
        do {
            let before = try await old.entry(oldLink)
            guard let oldNode = try await old.directory(of: before) else { return false }
            let after = try await new.entry(link)
            guard let node = try await new.directory(of: after) else { return false }
            var (pending, keepsEntry) = (
                [Part(new: (link.cid, node), old: (oldLink.cid, oldNode))], false
            )
            while let part = pending.popLast() {
                if try await compare(part, of: (after, before), at: path) { keepsEntry = true }
                if try await split(part, into: &pending) { keepsEntry = true }
            }
            return keepsEntry || keepsDirectories
        } catch  where error is TooManyPaths || error is DAGReadError || old.isLoss(error) {
            return false
        }
    }

    /// The same block of a directory in both trees, where they have it.
    private struct Part {
        var new: (cid: CID, node: DirectoryNode)?
        var old: (cid: CID, node: DirectoryNode)?
    }

    /// - Returns: Whether the trees share a shard below the part.
    private func split(_ part: Part, into pending: inout [Part]) async throws -> Bool {
        var (others, sharesShard) = ((part.old?.node.shards ?? [])[...], false)
        for shard in part.new?.node.shards ?? [] {
            let other = others.firstIndex { $0.position == shard.position }.map {
                others.remove(at: $0)
            }
            guard other?.cid != shard.cid else {
                sharesShard = true
                continue
            }
            let newNode = try await new.directory(shard)
            var next = Part(new: (shard.cid, newNode))
            if let other {
                let oldNode = try await old.directory(other)
                next.old = (other.cid, oldNode)
            }
            pending.append(next)
        }
        for shard in others {
            let oldNode = try await old.directory(shard)
            pending.append(Part(old: (shard.cid, oldNode)))
        }
        return sharesShard
    }

    /// - Returns: Whether an entry of the part keeps anything.
    private func compare(
        _ part: Part, of directory: (new: TreeEntry, old: TreeEntry), at path: EditPath
    ) async throws -> Bool {
        var (changed, keepsEntry) = ([(new: DirectoryEntry, old: DirectoryEntry)](), false)
        if let (cid, node) = part.old {
            try counters.old.beginListing(cid).count(node.entries.count + node.shards.count)
            for link in node.entries
            where try await find(link.name, near: part.new?.node, in: directory.new, of: new) == nil
            {
                try add(link.name, below: path, isRemoval: true)
            }
        }
        guard let (cid, node) = part.new else { return false }
        try counters.new.beginListing(cid).count(node.entries.count + node.shards.count)
        for link in node.entries {
            let other = try await find(link.name, near: part.old?.node, in: directory.old, of: old)
            if other?.cid == link.cid {
                keepsEntry = true
            } else if let other, other.cid.codec == .dagPB {
                changed.append((link, other))
            } else {
                try add(link.name, below: path)
            }
        }
        let leaves = changed.isEmpty ? [] : await old.leaves(among: changed.map(\.old.cid))
        for (link, other) in changed {
            if !leaves.contains(other.cid), let child = self.path(of: link.name, below: path),
                try await descend(into: link, and: other, at: child)
            {
                keepsEntry = true
            } else {
                try add(link.name, below: path)
            }
        }
        return keepsEntry
    }

    private func find(
        _ name: [UInt8], near node: DirectoryNode?, in directory: TreeEntry, of reader: TreeReader
    ) async throws -> DirectoryEntry? {
        if let node, let index = node.index(of: name) { return node.entries[index] }
        if let node, node.fanout == nil { return nil }
        return try await reader.link(named: name, in: directory)
    }

    /// `nil` for a name that no path can have, and that therefore needs no row.
    private func path(of name: [UInt8], below parent: EditPath) -> EditPath? {
        try? parent.appending(name)
    }

    private func add(_ name: [UInt8], below parent: EditPath, isRemoval: Bool = false) throws {
        guard let path = self.path(of: name, below: parent) else { return }
        try (path.key + [0, 0, isRemoval ? 1 : 0]).withUnsafeBytes(rows.add)
    }
}
