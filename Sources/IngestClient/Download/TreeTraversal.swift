import Importer
import Multiformats

/// Visits the entries of stored directories concurrently, and decides which are downloaded together.
struct TreeTraversal: Sendable {
    struct Entry: Sendable {
        let link: DirectoryEntry
        /// Relative to the root of the download.
        let path: [[UInt8]]
        let choice: EntrySelection.Choice
        var pending: PendingStep<TreeLink>?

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

    private typealias Links = ArraySlice<PendingStep<TreeLink>>

    /// What a batch has for a link.
    private enum Batched {
        case item(UnixFSItem)
        /// A file or symlink of one block, which was not downloaded.
        case leaf
    }

    /// A file system creates one file at a time in a directory, so more tasks would only wait.
    private static let creationWidth = 8

    let streams: Streams
    let selection: EntrySelection
    /// Supplies and keeps directory nodes.
    var records: CopyRecords?
    var dotfiles: SavedDotfiles?

    func visit(_ directory: UnixFSItem, _ held: HeldBlocks?, _ visit: Visit) async throws {
        let parent = TreeLink.Parent(
            path: visit.path, scope: visit.scope, needsContent: visit.needsContent,
            selection: selection, sizes: streams.sizes)
        try await self.visit(directory, .init(), held, hashes: parent.hashes, in: parent, visit)
    }

    func item(_ cid: CID, _ held: HeldBlocks?) async throws -> UnixFSItem {
        if held == nil, let node = recordedNode(cid) { return try UnixFSItem(cid, node) }
        return try UnixFSItem(cid, await streams.block(cid, held))
    }

    /// The first block of an entry.
    func item(_ entry: Entry, _ held: HeldBlocks?) async throws -> UnixFSItem {
        if let item = try await batchedItem(entry, held) { return item }
        return try await item(entry.link.cid, held)
    }

    /// The first block of an entry, unless it is the content of a file or needs a request of its own.
    func batchedItem(_ entry: Entry, _ held: HeldBlocks? = nil) async throws -> UnixFSItem? {
        if case .item(let item)? = try await batched(entry.pending, held) { item } else { nil }
    }

    /// The first block of an entry if that is a directory. It avoids downloading a file's content.
    func directory(_ entry: Entry, _ held: HeldBlocks? = nil) async throws -> UnixFSItem? {
        let cid = entry.link.cid
        guard cid.codec == .dagPB else { return nil }
        let item: UnixFSItem
        switch try await batched(entry.pending, held) {
        case .leaf: return nil
        case .item(let found): item = found
        case nil:
            if held?[cid] == nil, await streams.describeLeaf(entry.link) != nil { return nil }
            item = try await self.item(cid, held)
        }
        return item.node.isDirectory ? item : nil
    }

    /// Like `Streams.withSubtree`, but a small file may arrive in a batch.
    func withSubtree<Value>(
        _ entry: Entry, _ held: HeldBlocks?, _ body: (HeldBlocks?) async throws -> Value
    ) async throws -> Value {
        let link = entry.link
        if link.tsize <= min(TreeBatches.smallByteCount, UInt64(streams.sizes.subtree)),
            let item = try await batchedItem(entry, held), item.node.links.isEmpty
        {
            streams.meter.add(Int(link.tsize))
            return try await body([link.cid: item.block])
        }
        return try await streams.withSubtree(link.cid, tsize: link.tsize, held, body)
    }

    // MARK: Batches

    /// `nil` if the link is in no batch.
    private func batched(_ pending: PendingStep<TreeLink>?, _ held: HeldBlocks?) async throws
        -> Batched?
    {
        guard held == nil, let pending, pending.place != nil else { return nil }
        var batches = TreeBatches(streams.supply)
        batches.local = { recordedNode($0) }
        let opened = try await batches.open(pending)
        guard case .block(let block) = opened.parts[0] else { return .leaf }
        var item = try UnixFSItem(pending.step.cid, block)
        // Without them, `visit` decodes the links again and reports the error.
        item.groupedLinks = try? opened.children.get()
        return .item(item)
    }

    private func recordedNode(_ cid: CID) -> [UInt8]? {
        cid.codec == .dagPB ? records?.directoryNode(cid) : nil
    }

    // MARK: Nodes

    private func visit(
        _ item: UnixFSItem, _ position: HAMTNode.Position, _ held: HeldBlocks?, hashes: [UInt64]?,
        in parent: TreeLink.Parent, _ visit: Visit
    ) async throws {
        var links: Links
        do {
            links = try Self.links(of: item, at: position, hashes: hashes, in: parent)[...]
        } catch {
            return try visit.unreadable(error)
        }
        records?.keep(directoryNode: item)
        if held == nil { streams.meter.add(item.block.count) }
        let isOrdered = Self.hasSimilarNames(item.node)
        func follow(_ links: Links, _ held: HeldBlocks?) async throws {
            let areFiles = held != nil && links.allSatisfy { Self.isLeaf($0.step.cid, held) }
            let width = isOrdered ? 1 : areFiles ? Self.creationWidth : .max
            try await streams.slots(held).forEach(links, width: width) {
                try await self.follow($0, held, visit)
            }
        }
        if held == nil, links.first?.step.isInArchive == true {
            try await streams.withStream(byteCount: item.cumulativeByteCount) {
                var archive = try await streams.open(
                    item.cid, .subtreeWithDuplicates, byteCount: item.cumulativeByteCount)
                try await archive.skipSection()
                while !links.isEmpty, !archive.isEnded {
                    let batch = takeBatch(from: &links)
                    let steps = batch.map(\.step)
                    let held = try await archive.read(
                        subtrees: steps.map(\.cid), byteCount: Self.byteCount(of: steps),
                        skippedByteCount: Self.byteCount(of: steps.filter(\.isSkipped)))
                    try await follow(batch, held)
                }
                try await archive.skipSection()
            }
        }
        try await follow(links, held)
    }

    private func follow(_ pending: PendingStep<TreeLink>, _ held: HeldBlocks?, _ visit: Visit)
        async throws
    {
        let link = pending.step
        switch link.target {
        case .entry(let stored, let choice):
            let entry = Entry(
                link: stored, path: visit.path + [stored.name], choice: choice, pending: pending)
            if choice.isSkipped {
                selection.noteSkipped(entry.path, mayBeDirectory: choice.mayBeDirectory)
            }
            try await visit.entry(entry, held)
        case .shard(let position, let hashes):
            if link.isSkipped { return visit.pruned(link.tsize) }
            func descend(_ held: HeldBlocks?) async throws {
                let shard: UnixFSItem
                do {
                    shard = try await self.shard(pending, held)
                } catch {
                    return try visit.unreadable(error)
                }
                try await self.visit(shard, position, held, hashes: hashes, in: link.parent, visit)
            }
            guard visit.needsContent, visit.scope == .complete else {
                return try await descend(held)
            }
            try await streams.withSubtree(link.cid, tsize: link.tsize, held, descend)
        }
    }

    private func shard(_ pending: PendingStep<TreeLink>, _ held: HeldBlocks?) async throws
        -> UnixFSItem
    {
        if case .item(let item)? = try await batched(pending, held) { return item }
        return try await item(pending.step.cid, held)
    }

    /// A batch has assumed that a directory is visited like the one above it, which may be wrong.
    private static func links(
        of item: UnixFSItem, at position: HAMTNode.Position, hashes: [UInt64]?,
        in parent: TreeLink.Parent
    ) throws -> [PendingStep<TreeLink>] {
        if let grouped = item.groupedLinks, let assumed = grouped.first?.step.parent,
            assumed.scope == parent.scope, assumed.needsContent == parent.needsContent
        {
            return grouped
        }
        return PendingStep.grouping(
            try TreeLink.links(of: item, at: position, hashes: hashes, in: parent))
    }

    private func takeBatch(from links: inout Links) -> Links {
        var byteCount: UInt64 = 0
        let fitting = links.prefix {
            byteCount += $0.step.tsize
            return byteCount <= streams.sizes.batch
        }
        let batch = links.prefix(max(1, fitting.count))
        links = links.dropFirst(batch.count)
        return batch
    }

    private static func byteCount(of links: [TreeLink]) -> Int {
        links.reduce(0) { $0 + Int($1.tsize) }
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
