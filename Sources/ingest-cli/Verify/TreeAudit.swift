import FileImport
import Importer
import IngestClient
import Multiformats
import Spill

/// Walks a DAG block by block, continues past unreadable blocks and names the paths they affect.
struct TreeAudit {
    enum Purpose {
        case verifyAll
        /// Finds the paths of the faults in the report, and skips all other leaves.
        case nameKnownFaults
    }

    private struct Link {
        let cid: CID
        let path: [[UInt8]]
        let isLeaf: Bool
    }

    private enum Step {
        case visit(Link)
        /// The subtree is intact if `faultCount` has not grown since it was entered.
        case leave(SpillKey, faultCount: Int)
    }

    /// A file node with a link is larger than its content by more than this many bytes.
    private static let leafOverheadLimit: UInt64 = 24
    private static let (visited, intact): (UInt64, UInt64) = (0, 1)

    private let purpose: Purpose
    private let keys: CIDKeys
    private let seen: SpillTable
    private let blocks: BlockPrefetch
    private var stack: [Step]
    private var faultCount = 0
    /// A lost block may have had links, so the blocks below it were not checked.
    private(set) var isTruncated = false

    init(_ purpose: Purpose, of root: CID, scope: ShardScope = .all, _ client: ServiceClient) {
        let seed = UInt64.random(in: 0...UInt64.max)
        self.purpose = purpose
        stack = [.visit(Link(cid: root, path: [], isLeaf: root.codec == .raw))]
        keys = CIDKeys(seed: seed)
        seen = SpillTable(scratch: ImportWorkshop.makeScratch(), seed: seed)
        blocks = BlockPrefetch(client, in: root, scope: scope)
    }

    mutating func run(_ report: inout VerifyReport) async throws {
        while let step = stack.popLast() {
            try Task.checkCancellation()
            switch step {
            case .visit(let link): try await visit(link, &report)
            case .leave(let key, let before):
                if before == faultCount { try seen.insert(key, Self.intact) }
            }
        }
    }

    private mutating func visit(_ link: Link, _ report: inout VerifyReport) async throws {
        let key = SpillKey(keys.key(of: link.cid.asV1))
        let state = try seen.insertIfAbsent(key, Self.visited)
        guard state != Self.intact else { return }
        let before = faultCount
        if let known = report.faults[link.cid] {
            try note(known, at: link, &report)
            // Another replica than the one that was checked may still provide the links.
            if purpose == .verifyAll { return }
        }
        guard isRead(link) else { return }
        let block: [UInt8]
        do {
            let soon = upcoming()
            block = try await blocks.block(link.cid, soon: soon)
        } catch {
            let fault = try report.record(error, for: link.cid)
            return try note(fault, at: link, &report)
        }
        if purpose == .verifyAll, state == nil, !link.cid.isIdentity {
            report.blocks += 1
            report.bytes += block.count
        }
        let links = try block.withUnsafeBytes { try Self.links(of: link, $0) }
        stack.append(.leave(key, faultCount: before))
        stack += links.reversed().map(Step.visit)
    }

    private mutating func note(_ fault: BlockFault, at link: Link, _ report: inout VerifyReport)
        throws
    {
        faultCount += 1
        if !link.isLeaf, fault != .unavailable { isTruncated = true }
        try report.record(UnreadablePath(link.path, fault))
    }

    private func isRead(_ link: Link) -> Bool { purpose == .verifyAll || !link.isLeaf }

    private func upcoming() -> [CID] {
        stack.suffix(BlockPrefetch.windowCount).reversed().compactMap { step in
            if case .visit(let link) = step, isRead(link) { link.cid } else { nil }
        }
    }

    private static func links(of parent: Link, _ block: UnsafeRawBufferPointer) throws -> [Link] {
        // Links of other formats than UnixFS have no names.
        guard let node = try? UnixFSNode(cid: parent.cid, block: block) else {
            return try DAGLinks.links(of: parent.cid, block).map {
                Link(cid: $0, path: parent.path, isLeaf: $0.codec == .raw)
            }
        }
        return node.links.enumerated().map { (index, link) -> Link in
            let name = node.entryName(of: link)
            let isFramed =
                node.isFile
                && link.tsize &- UInt64(node.blockByteCounts[index]) <= leafOverheadLimit
            return Link(
                cid: link.cid, path: name.map { parent.path + [$0] } ?? parent.path,
                isLeaf: link.cid.codec == .raw || isFramed)
        }
    }
}
