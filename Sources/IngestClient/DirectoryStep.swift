import Importer
import IngestAPI
import Multiformats

/// Lists one basic or sharded directory in stored order.
enum DirectoryStep: TreeStep {
    /// The directory's first block, or a part of a sharded directory.
    case node(CID, HAMTNode.Position, tsize: UInt64)
    case entry(DirectoryEntry)

    var needs: [BlockList.Item] {
        if case .node(let cid, _, _) = self { [BlockList.Item(cid)] } else { [] }
    }

    func children(_ parts: [BlockList.Part]) throws -> [DirectoryStep] {
        guard case .node(let cid, let position, _) = self else { return [] }
        return try Self.links(of: cid, parts[0].bytes, at: position)
    }

    /// The links of one block of a directory.
    ///
    /// - Throws: `DAGReadError`.
    static func links(of cid: CID, _ block: [UInt8], at position: HAMTNode.Position = .init())
        throws -> [DirectoryStep]
    {
        try block.withUnsafeBytes { bytes in
            try links(of: UnixFSNode.read(cid, bytes), cid, bytes, at: position)
        }
    }

    static func links(
        of node: UnixFSNode, _ cid: CID, _ block: UnsafeRawBufferPointer,
        at position: HAMTNode.Position
    ) throws -> [DirectoryStep] {
        if node.type == .directory, position.level == 0 {
            return node.links.map {
                .entry(DirectoryEntry(name: $0.name, cid: $0.cid, tsize: $0.tsize))
            }
        }
        guard node.type == .hamtShard else { throw DAGReadError.notADirectory(cid, node.type) }
        let slots = try HAMTNode.read(node, cid, block, at: position).slots
        return zip(slots, node.links).map { slot, link in
            switch slot {
            case .entry(let entry): .entry(entry)
            case .child(let child, let position): .node(child, position, tsize: link.tsize)
            }
        }
    }
}

extension TreeBatches {
    /// Visits the entries of a directory in stored order.
    func forEachEntry(of directory: CID, block: [UInt8], _ visit: (DirectoryEntry) throws -> Void)
        async throws
    {
        try await walk(
            DirectoryStep.links(of: directory, block),
            visit: { if case .entry(let entry) = $0 { try visit(entry) } })
    }
}
