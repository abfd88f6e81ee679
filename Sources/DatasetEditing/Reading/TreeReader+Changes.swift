import Importer
import Multiformats

extension TreeReader {
    /// Visits the files and symlinks of `root` that `previous` lacks at the same path, in no
    /// particular order. Equal subtrees and equal parts of HAMTs are skipped.
    ///
    /// - Throws: `TooManyPaths`.
    package func forEachChangedFile(
        in root: CID, since previous: CID?, visit: (EditPath, TreeEntry) async throws -> Void
    ) async throws {
        var old: TreeEntry?
        if let previous { old = try await entry(previous) }
        var pending = [Comparison(path: .root, new: try await entry(root), old: old)]
        let counter = PathCounter(self)
        while let next = pending.popLast() {
            guard let (node, oldNode) = try await nodes(of: next) else { continue }
            try counter.beginListing(next.shards?.0.cid ?? next.new.cid).count(node.entries.count)
            for shard in node.shards {
                let oldShard = oldNode?.shards.first { $0.position == shard.position }
                guard oldShard?.cid != shard.cid else { continue }
                var part = next
                part.shards = (shard, oldShard)
                pending.append(part)
            }
            for link in node.entries where link.isPathComponent {
                let oldLink = try await self.link(named: link.name, in: next.old)
                guard oldLink?.cid != link.cid else { continue }
                var child = Comparison(path: next.path.child(link.name), new: try await entry(link))
                guard child.new.isDirectory else {
                    try await visit(child.path, child.new)
                    continue
                }
                if let oldLink { child.old = try await entry(oldLink) }
                pending.append(child)
            }
        }
    }

    package func target(ofSymlink cid: CID) async throws -> [UInt8] {
        try await block(cid).withUnsafeBytes {
            Array($0[try UnixFSNode(cid: cid, block: $0).payload])
        }
    }

    private func nodes(of comparison: Comparison) async throws -> (DirectoryNode, DirectoryNode?)? {
        guard let (shard, oldShard) = comparison.shards else {
            let old = try await directory(of: comparison.old)
            return try await directory(of: comparison.new).map { ($0, old) }
        }
        var old: DirectoryNode?
        if let oldShard { old = try await directory(oldShard) }
        let node = try await directory(shard)
        return (node, old)
    }
}

/// A directory in two trees, or the same part of its HAMT in both.
private struct Comparison {
    let path: EditPath
    let new: TreeEntry
    var old: TreeEntry?
    var shards: (DirectoryNode.Shard, DirectoryNode.Shard?)?
}
