import Importer
import Multiformats
import NIOCore
import PosixIO

/// Remembers which blocks a root is known to reach, from the links of those that were served.
///
/// Clients request a DAG from the top, so a confined reader rarely has to walk it for that proof.
struct LinkedBlocks: Sendable {
    private struct Key: Hashable {
        let root: CID
        let block: CID
    }

    private static let entryByteCount = 256

    private let known = SharedCache<Key, Bool>(
        capacity: MemoryBudget.current.scaled(8 << 20) / entryByteCount)

    /// The codec is part of the comparison: a file's content can look like a node with any links.
    func contains(_ cid: CID, below root: CID) -> Bool {
        cid.asV1 == root.asV1 || known[Key(root: root, block: cid.asV1)] != nil
    }

    /// - Parameter cid: A block that the root reaches.
    func addLinks(of cid: CID, _ block: ByteBuffer, below root: CID) {
        // Nothing can be read through a block whose links cannot be parsed.
        let links = try? block.withUnsafeReadableBytes { try DAGLinks.links(of: cid, $0) }
        for link in links ?? [] { known.insert(true, for: Key(root: root, block: link.asV1)) }
    }
}
