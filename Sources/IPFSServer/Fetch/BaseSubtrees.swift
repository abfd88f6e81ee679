import Importer
import Multiformats
import ShardReading
import Spill
import UploadService

/// Decides which links a fetch need not follow, because the base has everything below them.
///
/// A stack can list a dead node whose children are gone, so a node counts only if the base's root
/// reaches it. The search for it enters the subtrees that the fetch keeps last, and therefore
/// usually reads only the nodes that changed.
final class BaseSubtrees {
    private enum Mark: UInt64 {
        case reached, kept
    }

    private let base: UploadBase
    private let keys: CIDKeys
    private let marks: SpillTable
    /// Reached nodes whose links have not been read.
    private var frontier: CIDQueue
    /// Those of them that the fetch keeps.
    private var deferred: CIDQueue

    init(_ base: UploadBase, scratch: any ScratchSpace) throws {
        let seed = UInt64.random(in: 0...UInt64.max)
        self.base = base
        keys = CIDKeys(seed: seed)
        marks = SpillTable(scratch: scratch, memoryEntryLimit: 1 << 16, seed: seed)
        frontier = try CIDQueue(scratch: scratch)
        deferred = try CIDQueue(scratch: scratch)
        try reach(base.root)
    }

    /// The links that the base does not supply, in order. Earlier calls do not affect the result.
    func missing(among links: [CID]) async throws -> [CID] {
        let found = try await base.locate(links)
        var missing: [CID] = []
        var nodes: [CID] = []
        for (cid, block) in zip(links, found) {
            if let block, block.isLeaf || base.listsOnlyLiveBlocks { continue }
            missing.append(cid)
            if block != nil { nodes.append(cid) }
        }
        var kept: Set<CID> = []
        // Siblings are marked first, so that the search for one does not enter the others.
        for cid in nodes where try keep(cid) { kept.insert(cid) }
        for cid in nodes where !kept.contains(cid) {
            while try mark(of: cid) == nil, try await expand() {}
            if try keep(cid) { kept.insert(cid) }
        }
        return missing.filter { !kept.contains($0) }
    }

    /// - Returns: Whether the node has been reached.
    private func keep(_ cid: CID) throws -> Bool {
        guard try mark(of: cid) != nil else { return false }
        try marks.insert(key(of: cid), Mark.kept.rawValue)
        return true
    }

    /// - Returns: `false` once the root's whole DAG has been searched.
    private func expand() async throws -> Bool {
        var next = try frontier.pop()
        while let cid = next, try mark(of: cid) == .kept {
            try deferred.append(cid)
            next = try frontier.pop()
        }
        guard let cid = try next ?? deferred.pop() else { return false }
        var bytes = cid.identityData
        if bytes == nil, let block = try await base.locate([cid])[0], !block.isLeaf {
            bytes = try await base.bytes(of: block)
        }
        try bytes?.withUnsafeBytes { try DAGLinks.links(of: cid, $0) }.forEach(reach)
        return true
    }

    private func reach(_ cid: CID) throws {
        guard DAGLinks.canHold(cid.codec),
            try marks.insertIfAbsent(key(of: cid), Mark.reached.rawValue) == nil
        else { return }
        try frontier.append(cid)
    }

    private func key(of cid: CID) -> SpillKey { SpillKey(keys.key(of: cid.asV1)) }

    private func mark(of cid: CID) throws -> Mark? {
        try marks.lookup(key(of: cid)).flatMap(Mark.init)
    }
}
