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
        guard item.node.isDirectory else { return try visit(Self.describe(item, at: [name])) }
        let log = PathLog()
        let traversal = TreeTraversal(streams: streams, selection: EntrySelection())
        try await list(item, at: [], recursive: recursive, traversal, log)
        try log.replay { path, cursor in
            guard let kind = TreeEntry.Kind(rawValue: try cursor.byte()) else {
                throw ByteCursorError()
            }
            try visit(
                TreeEntry(path: path, kind: kind, cid: cursor.cid(), byteCount: cursor.count()))
        }
    }

    private func list(
        _ directory: UnixFSItem, at path: [[UInt8]], recursive: Bool, _ traversal: TreeTraversal,
        _ log: PathLog
    ) async throws {
        let visit = TreeTraversal.Visit(path: path, scope: .complete) { entry, _ in
            let link = entry.link
            let found: TreeEntry
            if link.cid.codec != .dagPB {
                found = TreeEntry(
                    path: entry.path, kind: .file, cid: link.cid,
                    byteCount: Int(clamping: link.tsize))
            } else if link.tsize > 4096, let leaf = await streams.describeLeaf(link) {
                found = TreeEntry(
                    path: entry.path, kind: leaf.isSymlink ? .symlink : .file, cid: link.cid,
                    byteCount: leaf.byteCount)
            } else {
                do {
                    let item = try await traversal.item(link.cid, nil)
                    if recursive, item.node.isDirectory {
                        try await list(item, at: entry.path, recursive: true, traversal, log)
                    }
                    found = Self.describe(item, at: entry.path)
                } catch
                    where !recursive && (BlockFault(error) != nil || error is UnsupportedContent)
                {
                    found = TreeEntry(path: entry.path, kind: .unknown, cid: link.cid, byteCount: 0)
                }
            }
            var payload = [found.kind.rawValue]
            payload.append(found.cid)
            payload.appendNumber(UInt64(found.byteCount))
            try log.add(found.path, payload)
        }
        try await traversal.visit(directory, nil, visit)
    }

    private static func describe(_ item: UnixFSItem, at path: [[UInt8]]) -> TreeEntry {
        let node = item.node
        let (kind, byteCount): (TreeEntry.Kind, Int) =
            node.isDirectory
            ? (.directory, 0)
            : node.type == .symlink ? (.symlink, node.payload.count) : (.file, node.fileByteCount)
        return TreeEntry(path: path, kind: kind, cid: item.cid, byteCount: byteCount)
    }
}
