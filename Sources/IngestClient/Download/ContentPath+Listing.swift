import Importer
import Multiformats

extension ContentPath {
    /// Reports the verified entries of a directory in stored order, or else the file itself.
    ///
    /// - Parameter visit: Receives a name, a CID and the cumulative size of the entry's blocks.
    package func list(
        _ client: ServiceClient, visit: ([UInt8], CID, UInt64) throws -> Void
    ) async throws {
        var blocks = BlockPrefetch(client, in: root)
        defer { blocks.cancel() }
        let terminal = try await terminal { try await blocks.block($0, soon: []) }
        let block = try await blocks.block(terminal, soon: [])
        let node = try block.withUnsafeBytes { try UnixFSNode(cid: terminal, block: $0) }
        guard node.isDirectory else {
            let byteCount = node.links.reduce(UInt64(block.count)) { $0 &+ $1.tsize }
            return try visit(names.last ?? [], terminal, byteCount)
        }
        var walk = DirectoryWalk(root: terminal)
        while true {
            switch try walk.next() {
            case .needBlock(let cid):
                let soon = walk.lookahead(BlockPrefetch.windowCount)
                let bytes = cid == terminal ? block : try await blocks.block(cid, soon: soon)
                try bytes.withUnsafeBytes { try walk.supply($0, for: cid) }
            case .entry(let entry):
                try visit(entry.name, entry.cid, entry.tsize)
            case .done:
                return
            }
        }
    }
}
