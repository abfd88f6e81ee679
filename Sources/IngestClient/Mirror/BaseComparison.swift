import Importer
import IngestAPI
import Multiformats

/// Finds what the destination's base has of a root, by descending only through the nodes that it
/// lacks. A small change therefore needs no list of the base's blocks.
struct BaseComparison {
    private struct Link: TreeStep {
        let cid: CID
        let tsize: UInt64?

        /// The comparison needs no raw leaf, but a small one saves the transfer a request.
        var isWorthReading: Bool {
            cid.codec != .raw || (tsize ?? .max) <= TreeBatches.smallByteCount
        }

        var needs: [BlockList.Item] { [BlockList.Item(cid)] }

        /// The next level waits for the lookups at the destination.
        func children(_ parts: [BlockList.Part]) -> [Link] { [] }
    }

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
        var level = [Link(cid: root, tsize: nil)]
        while !level.isEmpty {
            for start in stride(from: 0, to: level.count, by: BaseDocument.lookupLimit)
            where !blocks.isExhaustive {
                let cids = level[start...].prefix(BaseDocument.lookupLimit).map(\.cid)
                try await context.lookUp(cids, in: blocks)
            }
            let missing = try level.filter {
                try $0.isWorthReading && nodes[$0.cid] == nil && !blocks.contains($0.cid)
            }
            guard let links = try await read(missing, in: root) else {
                return blocks.isExhaustive ? blocks : try await context.baseBlocks(base)
            }
            level = links
        }
        return blocks
    }

    /// - Returns: The distinct links of the blocks; `nil` once too much has been read.
    private mutating func read(_ missing: [Link], in root: CID) async throws -> [Link]? {
        let batches = TreeBatches(DirectBlocks(source, in: [root]))
        var retries = context.retries
        var links: [Link] = []
        var seen: Set<CID> = []
        for pending in PendingStep.grouping(missing) {
            let cid = pending.step.cid
            let block: [UInt8]
            do {
                block = try await retries.run { try await batches.open(pending).parts[0].bytes }
            } catch let cause as ClientError {
                throw MirrorSourceError(cause: cause)
            }
            nodes[cid] = block
            nodeByteCount += block.count
            guard nodeByteCount <= Self.nodeByteLimit else { return nil }
            links += try Self.links(of: cid, block).filter { seen.insert($0.cid).inserted }
        }
        return links
    }

    private static func links(of cid: CID, _ block: [UInt8]) throws -> [Link] {
        guard cid.codec == .dagPB else {
            let cids = try block.withUnsafeBytes { try DAGLinks.links(of: cid, $0) }
            return cids.map { Link(cid: $0, tsize: nil) }
        }
        return try DagPBNode(decoding: block).links.map { Link(cid: $0.cid, tsize: $0.tsize) }
    }
}
