import Importer
import Multiformats

/// Visits the entries of stored directories concurrently, and decides which are downloaded together.
struct TreeTraversal: Sendable {
    struct Entry: Sendable {
        let link: DirectoryEntry
        /// Relative to the root of the download.
        let path: [[UInt8]]
        let choice: EntrySelection.Choice

        var name: [UInt8] { link.name }
    }

    /// One directory and what to do with it.
    struct Visit: Sendable {
        let path: [[UInt8]]
        let scope: EntrySelection.Scope
        /// Whether all blocks of the selected entries are needed.
        var needsContent = false
        /// Receives each entry, including skipped ones, and the blocks that arrived with it.
        let entry: @Sendable (Entry, HeldBlocks?) async throws -> Void
        /// Receives the error for a part of a sharded directory that cannot be read.
        var unreadable: @Sendable (any Error) throws -> Void = { throw $0 }
        /// Receives the size of a part of a sharded directory that cannot have a selected name.
        var pruned: @Sendable (UInt64) -> Void = { _ in }
    }

    private struct Link: Sendable {
        enum Target {
            case entry(Entry)
            case shard(HAMTNode.Position)
        }

        let cid: CID
        let tsize: UInt64
        let target: Target

        var isSkipped: Bool {
            if case .entry(let entry) = target { entry.choice.isSkipped } else { false }
        }
    }

    /// A file system creates one file at a time in a directory, so more tasks would only wait.
    private static let creationWidth = 8
    /// Passing over this much of an archive costs about as much as one request.
    private static let requestByteCount: UInt64 = 4096
    /// So many single requests overlap, and take no longer than one archive.
    private static let concurrentRequestCount = 16

    let streams: Streams
    let selection: EntrySelection
    /// Supplies and keeps directory nodes.
    var records: CopyRecords?

    func visit(_ directory: UnixFSItem, _ held: HeldBlocks?, _ visit: Visit) async throws {
        let names = visit.scope == .searched ? selection.included.literalNames(in: visit.path) : nil
        try await self.visit(directory, .init(), held, hashes: names?.map(HAMTNode.hash), visit)
    }

    func item(_ cid: CID, _ held: HeldBlocks?) async throws -> UnixFSItem {
        if held == nil, cid.codec == .dagPB, let node = records?.directoryNode(cid) {
            return try UnixFSItem(cid, node)
        }
        return try UnixFSItem(cid, await streams.block(cid, held))
    }

    /// The first block of an entry if that is a directory. It avoids downloading a file's content.
    func directory(_ entry: Entry, _ held: HeldBlocks? = nil) async throws -> UnixFSItem? {
        let cid = entry.link.cid
        guard cid.codec == .dagPB else { return nil }
        if let node = held?[cid] ?? records?.directoryNode(cid) {
            let item = try UnixFSItem(cid, node)
            return item.node.isDirectory ? item : nil
        }
        guard await streams.describeLeaf(entry.link) == nil else { return nil }
        let item = try await item(cid, held)
        return item.node.isDirectory ? item : nil
    }

    // MARK: Nodes

    /// - Parameter hashes: Those of the only names that can be selected, if they are known.
    private func visit(
        _ item: UnixFSItem, _ position: HAMTNode.Position, _ held: HeldBlocks?, hashes: [UInt64]?,
        _ visit: Visit
    ) async throws {
        var links: ArraySlice<Link>
        do {
            links = try self.links(of: item, at: position, visit)[...]
        } catch {
            return try visit.unreadable(error)
        }
        records?.keep(directoryNode: item)
        if held == nil { streams.meter.add(item.block.count) }
        let isOrdered = Self.hasSimilarNames(item.node)
        func follow(_ links: ArraySlice<Link>, _ held: HeldBlocks?) async throws {
            let areFiles = held != nil && links.allSatisfy { Self.isLeaf($0.cid, held) }
            let width = isOrdered ? 1 : areFiles ? Self.creationWidth : .max
            try await streams.slots(held).forEach(links, width: width) {
                try await self.follow($0, held, hashes: hashes, visit)
            }
        }
        if held == nil, visit.needsContent, isWorthAnArchive(links, visit.scope) {
            try await streams.withStream(byteCount: item.cumulativeByteCount) {
                var archive = try await streams.open(
                    item.cid, .subtreeWithDuplicates, byteCount: item.cumulativeByteCount)
                try await archive.skipSection()
                while !links.isEmpty, !archive.isEnded {
                    let batch = takeBatch(from: &links)
                    let held = try await archive.read(
                        subtrees: batch.map(\.cid),
                        byteCount: batch.reduce(0) { $0 + Int($1.tsize) },
                        skippedByteCount: batch.filter(\.isSkipped).reduce(0) { $0 + Int($1.tsize) }
                    )
                    try await follow(batch, held)
                }
                try await archive.skipSection()
            }
        }
        try await follow(links, held)
    }

    private func follow(_ link: Link, _ held: HeldBlocks?, hashes: [UInt64]?, _ visit: Visit)
        async throws
    {
        switch link.target {
        case .entry(let entry):
            if entry.choice.isSkipped {
                selection.noteSkipped(entry.path, mayBeDirectory: entry.choice.mayBeDirectory)
            }
            try await visit.entry(entry, held)
        case .shard(let position):
            let hashes = hashes?.filter(position.covers)
            if hashes?.isEmpty == true { return visit.pruned(link.tsize) }
            func descend(_ held: HeldBlocks?) async throws {
                let shard: UnixFSItem
                do {
                    shard = try await item(link.cid, held)
                } catch {
                    return try visit.unreadable(error)
                }
                try await self.visit(shard, position, held, hashes: hashes, visit)
            }
            guard visit.needsContent, visit.scope == .complete else {
                return try await descend(held)
            }
            try await streams.withSubtree(link.cid, tsize: link.tsize, held, descend)
        }
    }

    private func links(of item: UnixFSItem, at position: HAMTNode.Position, _ visit: Visit) throws
        -> [Link]
    {
        func makeLink(to entry: DirectoryEntry) -> Link {
            let choice = selection.choice(
                for: entry.name, mayBeDirectory: entry.cid.codec == .dagPB, in: visit.path,
                visit.scope)
            let target = Entry(link: entry, path: visit.path + [entry.name], choice: choice)
            return Link(cid: entry.cid, tsize: entry.tsize, target: .entry(target))
        }
        if item.node.type == .directory, position.level == 0 {
            return item.node.links.map {
                makeLink(to: DirectoryEntry(name: $0.name, cid: $0.cid, tsize: $0.tsize))
            }
        }
        guard item.node.type == .hamtShard else {
            throw DAGReadError.notADirectory(item.cid, item.node.type)
        }
        let node = try item.block.withUnsafeBytes {
            try HAMTNode.read(item.node, item.cid, $0, at: position)
        }
        return zip(node.slots, item.node.links).map { slot, stored in
            switch slot {
            case .entry(let entry): makeLink(to: entry)
            case .child(let cid, let position):
                Link(cid: cid, tsize: stored.tsize, target: .shard(position))
            }
        }
    }

    /// Whether the links are many and small, and nearly all of their blocks are needed.
    private func isWorthAnArchive(_ links: ArraySlice<Link>, _ scope: EntrySelection.Scope) -> Bool
    {
        guard links.count > 1, links.allSatisfy({ $0.tsize <= streams.sizes.range }) else {
            return false
        }
        let needed = links.filter {
            if case .entry(let entry) = $0.target {
                entry.choice.isComplete
            } else {
                scope == .complete
            }
        }
        let byteCount = links.reduce(0) { $0 + $1.tsize }
        let unneededByteCount = byteCount - needed.reduce(0) { $0 + $1.tsize }
        let savedRequestCount = max(0, needed.count - Self.concurrentRequestCount)
        return byteCount < streams.sizes.smallEntry * needed.count
            && unneededByteCount <= Self.requestByteCount * UInt64(savedRequestCount)
    }

    private func takeBatch(from links: inout ArraySlice<Link>) -> ArraySlice<Link> {
        var byteCount: UInt64 = 0
        let fitting = links.prefix {
            byteCount += $0.tsize
            return byteCount <= streams.sizes.batch
        }
        let batch = links.prefix(max(1, fitting.count))
        links = links.dropFirst(batch.count)
        return batch
    }

    private static func isLeaf(_ cid: CID, _ held: HeldBlocks?) -> Bool {
        cid.codec != .dagPB || held?[cid].flatMap(UnixFSNode.describeLeaf) != nil
    }

    /// Of two names that a file system may treat as one, the first should always win.
    private static func hasSimilarNames(_ node: UnixFSNode) -> Bool {
        let letters = UInt8(ascii: "A")...UInt8(ascii: "Z")
        let folded = node.links.map { $0.name.map { letters.contains($0) ? $0 | 0x20 : $0 } }
        return Set(folded).count < folded.count
    }
}

extension EntrySelection {
    /// Decides about an entry whose type has become known, and notes the rules that matched it.
    func take(_ entry: TreeTraversal.Entry, isDirectory: Bool) -> Bool {
        guard entry.choice.takes(isDirectory: isDirectory) else {
            noteSkipped(entry.path, mayBeDirectory: isDirectory)
            return false
        }
        noteSelected(entry.path, isDirectory: isDirectory)
        return true
    }
}
