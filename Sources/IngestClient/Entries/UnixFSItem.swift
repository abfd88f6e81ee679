import Importer
import Multiformats

/// A file, directory or symlink with its first block.
package struct UnixFSItem: Sendable {
    package let cid: CID
    package let block: [UInt8]
    package let node: UnixFSNode
    /// Set for a directory node that arrived in a batch. They share requests with the links of its
    /// neighbours.
    var groupedLinks: [PendingStep<TreeLink>]?

    /// - Throws: `UnsupportedContent` if the block is not UnixFS.
    package init(_ cid: CID, _ block: [UInt8]) throws {
        self.cid = cid
        self.block = block
        do {
            node = try block.withUnsafeBytes { try UnixFSNode(cid: cid, block: $0) }
        } catch {
            throw UnsupportedContent(
                "\(cid) is not a file or directory: \(error); download it with --format car")
        }
    }

    var metadata: EntryMetadata { EntryMetadata(mode: node.mode, mtime: node.mtime) }

    /// The length of all its blocks, as far as its links can be believed.
    package var cumulativeByteCount: Int {
        node.links.reduce(block.count) { $0 + Int(min($1.tsize, UInt64(Int.max - $0))) }
    }

    /// - Throws: `UnsupportedContent` for the one other kind that is no file or directory.
    func symlinkTarget() throws -> [UInt8] {
        guard node.type == .symlink else {
            throw UnsupportedContent(
                "\(cid) is a UnixFS metadata node and cannot be saved as a file")
        }
        return Array(block[node.payload])
    }
}

/// A block that no file system entry can represent.
struct UnsupportedContent: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}
