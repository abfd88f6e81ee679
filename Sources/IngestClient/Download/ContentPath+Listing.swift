import Importer
import Multiformats

extension ContentPath {
    /// Reports the verified entries of a directory in stored order, or else the file itself.
    ///
    /// - Parameter visit: Receives a name, a CID and the cumulative size of the entry's blocks.
    package func list(
        _ client: ServiceClient, visit: ([UInt8], CID, UInt64) throws -> Void
    ) async throws {
        let blocks = BlockPrefetch(client, in: root)
        let terminal = try await terminal { try await blocks.block($0, soon: []) }
        let block = try await blocks.block(terminal, soon: [])
        let node = try block.withUnsafeBytes { try UnixFSNode(cid: terminal, block: $0) }
        guard node.isDirectory else {
            let byteCount = node.links.reduce(UInt64(block.count)) { $0 &+ $1.tsize }
            return try visit(names.last ?? [], terminal, byteCount)
        }
        try await blocks.forEachEntry(of: terminal, rootBlock: block) {
            try visit($0.name, $0.cid, $0.tsize)
        }
    }
}
