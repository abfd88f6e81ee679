import Importer
import Multiformats

/// Provides the blocks of trees and runs. It is never asked for an identity CID.
package protocol BlockSource: Sendable {
    /// The verified bytes of a block.
    func block(_ cid: CID) async throws -> [UInt8]

    /// The kind and size of what a directory links to. The default reads its block.
    func entry(_ link: DirectoryEntry) async throws -> TreeEntry

    /// Whether a read has failed because the block has no intact copy left. The default is `false`.
    func isLoss(_ error: any Error) -> Bool

    /// The blocks that are known to be a file's data without reading them. The default is none.
    func leaves(among cids: [CID]) async -> Set<CID>
}

extension BlockSource {
    package func isLoss(_ error: any Error) -> Bool { false }

    package func leaves(among cids: [CID]) async -> Set<CID> { [] }

    package func entry(_ link: DirectoryEntry) async throws -> TreeEntry {
        TreeEntry(cid: link.cid, block: try await block(link.cid))
    }
}

/// Receives new blocks, children before their parents. Equal blocks may be repeated.
package typealias BlockSink = (CID, [UInt8]) async throws -> Void
