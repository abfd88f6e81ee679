import Importer
import IngestAPI
import Multiformats

/// A link of a directory node in a `TreeTraversal`, and what is read of its target in a batch.
struct TreeLink: TreeStep {
    /// What the links of one directory share.
    final class Parent: Sendable {
        let path: [[UInt8]]
        let scope: EntrySelection.Scope
        /// Whether all blocks of the selected entries are needed.
        let needsContent: Bool
        let selection: EntrySelection
        let sizes: UnitSizes
        /// Those of the only names that can be selected, if they are known.
        let hashes: [UInt64]?

        init(
            path: [[UInt8]], scope: EntrySelection.Scope, needsContent: Bool,
            selection: EntrySelection, sizes: UnitSizes
        ) {
            self.path = path
            self.scope = scope
            self.needsContent = needsContent
            self.selection = selection
            self.sizes = sizes
            let names = scope == .searched ? selection.included.literalNames(in: path) : nil
            hashes = names?.map(HAMTNode.hash)
        }
    }

    enum Target {
        case entry(DirectoryEntry, EntrySelection.Choice)
        /// Without any of the hashes, a part of a sharded directory is not read.
        case shard(HAMTNode.Position, hashes: [UInt64]?)
    }

    /// So many single requests overlap, and take no longer than one archive.
    private static let concurrentRequestCount = 16

    let cid: CID
    let tsize: UInt64
    let target: Target
    let parent: Parent
    /// Whether the target arrives in an archive of the node that has the link.
    var isInArchive = false

    var isSkipped: Bool {
        switch target {
        case .entry(_, let choice): choice.isSkipped
        case .shard(_, let hashes): hashes?.isEmpty == true
        }
    }

    /// Whether all blocks below the link are selected.
    private var isComplete: Bool {
        if case .entry(_, let choice) = target {
            choice.isComplete
        } else {
            parent.scope == .complete
        }
    }

    var needs: [BlockList.Item] {
        if isSkipped || isInArchive { return [] }
        if parent.needsContent, isComplete, tsize <= parent.sizes.subtree {
            // It is a unit of its own, unless it is one of the small files that a pattern selects.
            let isBatched = parent.scope != .complete && tsize <= TreeBatches.smallByteCount
            return isBatched ? [BlockList.Item(cid)] : []
        }
        guard case .entry = target else { return [BlockList.Item(cid)] }
        return cid.codec == .dagPB ? [BlockList.Item(cid, tsize: tsize, ofLeaf: .nothing)] : []
    }

    func children(_ parts: [BlockList.Part]) throws -> [TreeLink] {
        guard case .block(let block)? = parts.first else { return [] }
        let item = try UnixFSItem(cid, block)
        switch target {
        case .shard(let position, let hashes):
            return try Self.links(of: item, at: position, hashes: hashes, in: parent)
        case .entry(let entry, let choice):
            guard item.node.isDirectory, choice.directoryScope != .skipped else { return [] }
            let inner = Parent(
                path: parent.path + [entry.name], scope: choice.directoryScope,
                needsContent: parent.needsContent, selection: parent.selection, sizes: parent.sizes)
            return try Self.links(of: item, at: .init(), hashes: inner.hashes, in: inner)
        }
    }

    /// - Parameter hashes: Those of `parent` that the position covers.
    static func links(
        of item: UnixFSItem, at position: HAMTNode.Position, hashes: [UInt64]?, in parent: Parent
    ) throws -> [TreeLink] {
        let stored = try item.block.withUnsafeBytes {
            try DirectoryStep.links(of: item.node, item.cid, $0, at: position)
        }
        var links = stored.map { link -> TreeLink in
            switch link {
            case .entry(let entry):
                let choice = parent.selection.choice(
                    for: entry.name, mayBeDirectory: entry.cid.codec == .dagPB, in: parent.path,
                    parent.scope)
                return TreeLink(
                    cid: entry.cid, tsize: entry.tsize, target: .entry(entry, choice),
                    parent: parent)
            case .node(let cid, let position, let tsize):
                let target = Target.shard(position, hashes: hashes?.filter(position.covers))
                return TreeLink(cid: cid, tsize: tsize, target: target, parent: parent)
            }
        }
        if parent.needsContent, isWorthAnArchive(links, parent.sizes) {
            for index in links.indices { links[index].isInArchive = true }
        }
        return links
    }

    /// Whether the links are many and small, and nearly all of their blocks are needed.
    private static func isWorthAnArchive(_ links: [TreeLink], _ sizes: UnitSizes) -> Bool {
        guard links.count > 1, links.allSatisfy({ $0.tsize <= sizes.range }) else { return false }
        let needed = links.filter(\.isComplete)
        let byteCount = links.reduce(0) { $0 + $1.tsize }
        let unneededByteCount = byteCount - needed.reduce(0) { $0 + $1.tsize }
        let savedRequestCount = max(0, needed.count - concurrentRequestCount)
        return byteCount < sizes.smallEntry * needed.count
            && unneededByteCount <= TreeBatches.smallByteCount * UInt64(savedRequestCount)
    }
}
