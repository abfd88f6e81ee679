import Importer
import IngestAPI
import Multiformats

/// An entry of a recursive listing.
package struct TreeEntry: Equatable, Sendable {
    package enum Kind: UInt8, Sendable {
        case file, directory, symlink
        /// Unreadable, or not UnixFS.
        case unknown
    }

    package let path: [[UInt8]]
    package let kind: Kind
    package let cid: CID
    /// The length of a file's content or of a symlink's target; 0 for a directory.
    package let byteCount: Int
}

extension Download {
    /// Reports all entries below a directory, sorted by path, or else the file itself as `name`.
    ///
    /// The size of a single-block file is taken from its link or its first bytes, and not verified.
    ///
    /// - Parameter recursive: Otherwise, subdirectories are not entered, and an entry that cannot be
    ///   read is reported as `unknown`.
    package func listTree(
        name: [UInt8], recursive: Bool = true, _ visit: (TreeEntry) throws -> Void
    ) async throws {
        guard item.node.isDirectory else { return try visit(TreeEntry(item, at: [name])) }
        let log = PathLog()
        func add(_ found: TreeEntry) throws {
            var payload = [found.kind.rawValue]
            payload.append(found.cid)
            payload.appendNumber(UInt64(found.byteCount))
            try log.add(found.path, payload)
        }
        let links = try DirectoryStep.links(of: item.cid, item.block)
        try await TreeBatches(streams.supply).walk(
            ListingStep.steps(for: links, in: [], isRecursive: recursive)
        ) { step, error in
            guard !recursive, case .entry(let entry, let directory, _, _) = step,
                BlockFault(error) != nil || error is UnsupportedContent
            else { throw error }
            try add(
                TreeEntry(
                    path: directory + [entry.name], kind: .unknown, cid: entry.cid, byteCount: 0))
        } visit: {
            if case .found(let entry) = $0 { try add(entry) }
        }
        try log.replay { path, cursor in
            guard let kind = TreeEntry.Kind(rawValue: try cursor.byte()) else {
                throw ByteCursorError()
            }
            try visit(
                TreeEntry(path: path, kind: kind, cid: cursor.cid(), byteCount: cursor.count()))
        }
    }
}

extension TreeEntry {
    fileprivate init(_ item: UnixFSItem, at path: [[UInt8]]) {
        let node = item.node
        let (kind, byteCount): (Kind, Int) =
            node.isDirectory
            ? (.directory, 0)
            : node.type == .symlink ? (.symlink, node.payload.count) : (.file, node.fileByteCount)
        self.init(path: path, kind: kind, cid: item.cid, byteCount: byteCount)
    }
}

/// Finds the types and sizes of the entries of a tree.
private enum ListingStep: TreeStep {
    /// A part of a sharded directory.
    case shard(DirectoryStep, directory: [[UInt8]], isRecursive: Bool)
    case entry(DirectoryEntry, directory: [[UInt8]], isRecursive: Bool, BlockList.LeafExtent)
    case found(TreeEntry)

    static func steps(for links: [DirectoryStep], in directory: [[UInt8]], isRecursive: Bool)
        -> [ListingStep]
    {
        links.map { link -> ListingStep in
            guard case .entry(let entry) = link else {
                return .shard(link, directory: directory, isRecursive: isRecursive)
            }
            guard entry.cid.codec != .dagPB else {
                return .entry(entry, directory: directory, isRecursive: isRecursive, .prefix)
            }
            return .found(
                TreeEntry(
                    path: directory + [entry.name], kind: .file, cid: entry.cid,
                    byteCount: Int(clamping: entry.tsize)))
        }
    }

    var needs: [BlockList.Item] {
        switch self {
        case .shard(let node, _, _): node.needs
        case .entry(let entry, _, _, let extent):
            [BlockList.Item(entry.cid, tsize: entry.tsize, ofLargeLeaf: extent)]
        case .found: []
        }
    }

    func children(_ parts: [BlockList.Part]) throws -> [ListingStep] {
        switch self {
        case .shard(let node, let directory, let isRecursive):
            return Self.steps(
                for: try node.children(parts), in: directory, isRecursive: isRecursive)
        case .entry(let entry, let directory, let isRecursive, _):
            return try Self.describe(entry, parts[0], in: directory, isRecursive: isRecursive)
        case .found: return []
        }
    }

    private static func describe(
        _ entry: DirectoryEntry, _ part: BlockList.Part, in directory: [[UInt8]], isRecursive: Bool
    ) throws -> [ListingStep] {
        let path = directory + [entry.name]
        switch part {
        case .leaf(let prefix):
            guard let leaf = UnixFSNode.describeLeaf(prefix: prefix) else {
                return [.entry(entry, directory: directory, isRecursive: isRecursive, .complete)]
            }
            let kind: TreeEntry.Kind = leaf.isSymlink ? .symlink : .file
            let found = TreeEntry(path: path, kind: kind, cid: entry.cid, byteCount: leaf.byteCount)
            return [.found(found)]
        case .block(let block):
            let item = try UnixFSItem(entry.cid, block)
            let found = ListingStep.found(TreeEntry(item, at: path))
            guard isRecursive, item.node.isDirectory else { return [found] }
            let links = try DirectoryStep.links(of: item.cid, block)
            return [found] + steps(for: links, in: path, isRecursive: true)
        }
    }
}
