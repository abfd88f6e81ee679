import Importer
import IngestAPI
import Multiformats

/// Finds what the destination's base has of a root, by descending only through the nodes that it
/// lacks. A small change therefore needs no list of the base's blocks.
struct BaseComparison {
    /// Beyond this, the change is large enough to justify the list.
    private static let nodeByteLimit = 16 << 20

    let source: ServiceClient
    /// Of the destination.
    let context: UploadContext
    /// The blocks that were read from the source, so that the transfer need not read them again.
    private(set) var nodes: [CID: [UInt8]] = [:]
    private var nodeByteCount = 0

    init(from source: ServiceClient, to context: UploadContext) {
        self.source = source
        self.context = context
    }

    /// - Parameter base: A complete base.
    /// - Returns: `nil` if the upload proceeds without a base.
    mutating func blocks(of base: CID, in root: CID) async throws -> BaseBlocks? {
        let blocks = BaseBlocks(root: base, isComplete: true, scratch: context.workshop.scratch)
        blocks.isExhaustive = false
        var level = [root]
        while !level.isEmpty {
            for start in stride(from: 0, to: level.count, by: BaseDocument.lookupLimit) {
                let cids = Array(level[start...].prefix(BaseDocument.lookupLimit))
                try await context.lookUp(cids, in: blocks)
                if blocks.isExhaustive { return blocks }
            }
            let missing = try level.filter { try $0.codec != .raw && !blocks.contains($0) }
            guard let links = try await links(of: missing, in: root) else {
                return try await context.baseBlocks(base)
            }
            level = links
        }
        return blocks
    }

    /// `nil` once too much has been read.
    private mutating func links(of cids: [CID], in root: CID) async throws -> [CID]? {
        let prefetch = BlockPrefetch(source, in: root)
        var retries = context.retries
        var links: Set<CID> = []
        for (index, cid) in cids.enumerated() where nodes[cid] == nil {
            let soon = Array(cids[(index + 1)...].prefix(BlockPrefetch.windowCount))
            let block: [UInt8]
            do {
                block = try await retries.run { try await prefetch.block(cid, soon: soon) }
            } catch let cause as ClientError {
                throw MirrorSourceError(cause: cause)
            }
            nodes[cid] = block
            nodeByteCount += block.count
            guard nodeByteCount <= Self.nodeByteLimit else { return nil }
            links.formUnion(try block.withUnsafeBytes { try DAGLinks.links(of: cid, $0) })
        }
        return Array(links)
    }
}
