import Importer
import IngestClient
import Multiformats

/// Compares two UnixFS trees without loading the subtrees and HAMT branches that they share.
struct TreeDiff {
    struct Change: Equatable {
        let path: [[UInt8]]
        let isDirectory: Bool
        /// `nil` for an added entry.
        let old: CID?
        /// `nil` for a removed entry.
        let new: CID?
    }

    private typealias Entries = [[UInt8]: CID]

    /// Returns a verified block. The second argument lists blocks that are needed soon.
    let load: (CID, [CID]) async throws -> [UInt8]
    let report: (Change) throws -> Void

    func compare(
        _ old: CID?, _ new: CID?, at path: [[UInt8]] = [], soon: [CID] = []
    ) async throws {
        guard old?.asV1 != new?.asV1 else { return }
        try Task.checkCancellation()
        let before = try await directory(old, soon: soon)
        let after = try await directory(new, soon: soon)
        if old != nil, new != nil, (before == nil) != (after == nil) {
            try await compare(old, nil, at: path)
            return try await compare(nil, new, at: path)
        }
        let isDirectory = before != nil || after != nil
        if before == nil || after == nil || before?.mode != after?.mode
            || before?.mtime != after?.mtime
        {
            try report(Change(path: path, isDirectory: isDirectory, old: old, new: new))
        }
        if isDirectory { try await compareNodes(before, after, at: path) }
    }

    /// Compares two directory blocks, or two HAMT blocks at the same position.
    private func compareNodes(_ old: UnixFSNode?, _ new: UnixFSNode?, at path: [[UInt8]])
        async throws
    {
        var (before, after) = (Self.split(old), Self.split(new))
        if old == nil || new == nil || old?.fanout == new?.fanout {
            for slot in Self.differingKeys(before.branches, after.branches) {
                let (left, right) = (before.branches[slot], after.branches[slot])
                // A branch on one side may hold an entry that the other side has in this block.
                guard old == nil || new == nil || left != nil && right != nil else { continue }
                let leftNode = try await directory(left, soon: right.map { [$0] } ?? [])
                try await compareNodes(leftNode, directory(right, soon: []), at: path)
                (before.branches[slot], after.branches[slot]) = (nil, nil)
            }
        }
        for slot in Self.differingKeys(before.branches, after.branches) {
            try await collect(before.branches[slot], into: &before.entries)
            try await collect(after.branches[slot], into: &after.entries)
        }
        let names = Self.differingKeys(before.entries, after.entries)
        for (index, name) in names.enumerated() {
            let next = names[index...].prefix(BlockPrefetch.windowCount / 2)
            let soon =
                next.compactMap { after.entries[$0] }
                + next.dropFirst().compactMap { before.entries[$0] }
            try await compare(
                before.entries[name], after.entries[name], at: path + [name],
                soon: soon.filter { $0.codec == .dagPB })
        }
    }

    private func collect(_ branch: CID?, into entries: inout Entries) async throws {
        let parts = Self.split(try await directory(branch, soon: []))
        entries.merge(parts.entries) { first, _ in first }
        for inner in parts.branches.values { try await collect(inner, into: &entries) }
    }

    /// `nil` for anything but a directory block.
    private func directory(_ cid: CID?, soon: [CID]) async throws -> UnixFSNode? {
        guard let cid, cid.codec == .dagPB else { return nil }
        let node = try UnixFSItem(cid, await load(cid, soon)).node
        return node.isDirectory ? node : nil
    }

    /// Entries by name, and HAMT branches by slot.
    private static func split(_ node: UnixFSNode?) -> (entries: Entries, branches: Entries) {
        var (entries, branches) = (Entries(), Entries())
        for link in node?.links ?? [] {
            if let name = node?.entryName(of: link) {
                entries[name] = link.cid
            } else {
                branches[link.name] = link.cid
            }
        }
        return (entries, branches)
    }

    private static func differingKeys(_ left: Entries, _ right: Entries) -> [[UInt8]] {
        Set(left.keys).union(right.keys).filter { left[$0] != right[$0] }
            .sorted { $0.lexicographicallyPrecedes($1) }
    }
}
