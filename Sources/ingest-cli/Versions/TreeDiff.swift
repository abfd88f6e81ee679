import Importer
import IngestAPI
import IngestClient
import Multiformats

/// Compares two UnixFS trees without loading the subtrees and HAMT branches that they share.
enum TreeDiff: TreeStep {
    struct Change: Equatable {
        let path: [[UInt8]]
        let isDirectory: Bool
        /// `nil` for an added entry.
        let old: CID?
        /// `nil` for a removed entry.
        let new: CID?
    }

    struct Link {
        let cid: CID
        let tsize: UInt64

        /// `nil` if its codec rules out a directory.
        var item: BlockList.Item? {
            cid.codec == .dagPB ? BlockList.Item(cid, tsize: tsize, ofLargeLeaf: .nothing) : nil
        }
    }

    typealias Links = [[UInt8]: Link]

    /// The links that one tree has at a position of a directory.
    struct Side {
        /// By name.
        var entries = Links()
        /// HAMT branches whose entries have yet to be added to `entries`.
        var branches: [CID] = []
    }

    /// The entries that the two trees have at a path.
    case entries(Link?, Link?, path: [[UInt8]])
    /// The HAMT branches that the two trees have at the same position of a directory.
    case branches(CID?, CID?, path: [[UInt8]])
    /// Entries can be paired only after the branches without a counterpart have been read.
    case unpaired(Side, Side, path: [[UInt8]])
    case change(Change)

    /// The most branches of a side that one step reads.
    private static let branchLimit = BlockList.itemLimit / 2

    static func compare(
        _ old: CID, _ new: CID, reading batches: TreeBatches, report: (Change) throws -> Void
    ) async throws {
        // An unknown size rules out no directory.
        let roots = steps(Link(cid: old, tsize: .max), Link(cid: new, tsize: .max), at: [])
        try await batches.walk(roots, visit: { if case .change(let one) = $0 { try report(one) } })
    }

    var needs: [BlockList.Item] {
        switch self {
        case .entries(let old, let new, _): [old, new].compactMap { $0?.item }
        case .branches(let old, let new, _): [old, new].compactMap { $0 }.map { .init($0) }
        case .unpaired(let old, let new, _):
            [old, new].flatMap { $0.branches.suffix(Self.branchLimit) }.map { .init($0) }
        case .change: []
        }
    }

    func children(_ parts: [BlockList.Part]) throws -> [TreeDiff] {
        var directories: [CID: UnixFSNode] = [:]
        for case (let item, .block(let block)) in zip(needs, parts) where item.cid.codec == .dagPB {
            let node = try UnixFSItem(item.cid, block).node
            if node.isDirectory { directories[item.cid] = node }
        }
        func directory(_ cid: CID?) -> UnixFSNode? { cid.flatMap { directories[$0] } }
        switch self {
        case .entries(let old, let new, let path):
            return Self.compare(
                (old?.cid, directory(old?.cid)), (new?.cid, directory(new?.cid)), at: path)
        case .branches(let old, let new, let path):
            return Self.compareNodes(directory(old), directory(new), at: path)
        case .unpaired(let old, let new, let path):
            return Self.steps(
                Self.collect(old, from: directories), Self.collect(new, from: directories), at: path
            )
        case .change: return []
        }
    }

    // MARK: Entries

    private static func steps(_ old: Link?, _ new: Link?, at path: [[UInt8]]) -> [TreeDiff] {
        guard old?.cid.asV1 != new?.cid.asV1 else { return [] }
        guard old?.item == nil, new?.item == nil else { return [.entries(old, new, path: path)] }
        return compare((old?.cid, nil), (new?.cid, nil), at: path)
    }

    private static func compare(
        _ old: (cid: CID?, directory: UnixFSNode?), _ new: (cid: CID?, directory: UnixFSNode?),
        at path: [[UInt8]]
    ) -> [TreeDiff] {
        let before = old.directory
        let after = new.directory
        if old.cid != nil, new.cid != nil, (before == nil) != (after == nil) {
            return compare(old, (nil, nil), at: path) + compare((nil, nil), new, at: path)
        }
        let isDirectory = before != nil || after != nil
        var found: [TreeDiff] = []
        if before == nil || after == nil || before?.mode != after?.mode
            || before?.mtime != after?.mtime
        {
            found.append(
                .change(Change(path: path, isDirectory: isDirectory, old: old.cid, new: new.cid)))
        }
        return isDirectory ? found + compareNodes(before, after, at: path) : found
    }

    // MARK: Directory nodes

    /// Compares two directory blocks, or two HAMT blocks at the same position.
    private static func compareNodes(_ old: UnixFSNode?, _ new: UnixFSNode?, at path: [[UInt8]])
        -> [TreeDiff]
    {
        let before = split(old)
        let after = split(new)
        var oldSide = Side(entries: before.entries)
        var newSide = Side(entries: after.entries)
        var pairs: [TreeDiff] = []
        for slot in differingKeys(before.branches, after.branches) {
            let left = before.branches[slot]?.cid
            let right = after.branches[slot]?.cid
            // A branch on one side may hold an entry that the other side has in this block.
            let isPaired = left != nil && right != nil && old?.fanout == new?.fanout
            if isPaired || old == nil || new == nil {
                pairs.append(.branches(left, right, path: path))
            } else {
                if let left { oldSide.branches.append(left) }
                if let right { newSide.branches.append(right) }
            }
        }
        return pairs + steps(oldSide, newSide, at: path)
    }

    private static func steps(_ old: Side, _ new: Side, at path: [[UInt8]]) -> [TreeDiff] {
        guard old.branches.isEmpty, new.branches.isEmpty else {
            return [.unpaired(old, new, path: path)]
        }
        return differingKeys(old.entries, new.entries).flatMap { name in
            steps(old.entries[name], new.entries[name], at: path + [name])
        }
    }

    /// Replaces the branches that a step has read with their links.
    private static func collect(_ side: Side, from nodes: [CID: UnixFSNode]) -> Side {
        var rest = Side(entries: side.entries, branches: side.branches.dropLast(branchLimit))
        for branch in side.branches.suffix(branchLimit) {
            let links = split(nodes[branch])
            rest.entries.merge(links.entries) { first, _ in first }
            rest.branches += links.branches.values.map(\.cid)
        }
        return rest
    }

    /// Entries by name, and HAMT branches by slot.
    private static func split(_ node: UnixFSNode?) -> (entries: Links, branches: Links) {
        var entries = Links()
        var branches = Links()
        for stored in node?.links ?? [] {
            let link = Link(cid: stored.cid, tsize: stored.tsize)
            if let name = node?.entryName(of: stored) {
                entries[name] = link
            } else {
                branches[stored.name] = link
            }
        }
        return (entries, branches)
    }

    private static func differingKeys(_ left: Links, _ right: Links) -> [[UInt8]] {
        Set(left.keys).union(right.keys).filter { left[$0]?.cid != right[$0]?.cid }
            .sorted { $0.lexicographicallyPrecedes($1) }
    }
}
