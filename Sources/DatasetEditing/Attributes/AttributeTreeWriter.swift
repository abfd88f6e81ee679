import Importer
import Multiformats

/// Applies changes to a stored tree of attributes, and writes only the nodes that they affect.
///
/// The tree has the format of a run. Its nodes end at paths that a hash selects, so equal rows
/// always give the same root, and no sequence of changes leaves small nodes behind.
package final class AttributeTreeWriter {
    package struct Summary: Equatable, Sendable {
        /// `nil` if no row is left.
        package var root: CID?
        package var writtenCount = 0
        /// The old nodes that the new tree does not link to.
        package var replacedCount = 0
        package var sharesNodes = false
        /// Whether a row of a written node has attributes.
        package var hasAttributes = false
    }

    private struct Level {
        var items: [UInt8] = []
        var itemCount = 0
        /// The last item of a branch.
        var lastChild: RunNode.Child?
        var lastPath = EditPath.root
    }

    /// A node has 64 items on average.
    private static let bitsPerLevel = 6
    private static let rankLimit = 4
    private static let nodeByteLimit = 32 << 10

    private let reader: TreeReader
    private let mayShareNodes: Bool
    private let emit: BlockSink
    private var changes: any ChangeSource
    private var head: PathChange?
    /// The old rows at and below this path are omitted.
    private var cleared: EditPath?
    /// The leaf first.
    private var levels = [Level()]
    private var summary = Summary()

    private init(
        _ changes: any ChangeSource, reader: TreeReader, mayShareNodes: Bool,
        emit: @escaping BlockSink
    ) {
        self.changes = changes
        self.reader = reader
        self.mayShareNodes = mayShareNodes
        self.emit = emit
    }

    /// - Parameter sharingNodes: If false, every node is emitted.
    /// - Throws: `unsorted`, or what reading and `emit` throw.
    package static func apply(
        _ changes: any ChangeSource, to root: CID?, reader: TreeReader, sharingNodes: Bool,
        emit: @escaping BlockSink
    ) async throws -> Summary {
        try await AttributeTreeWriter(
            changes, reader: reader, mayShareNodes: sharingNodes, emit: emit
        ).run(on: root)
    }

    private func run(on root: CID?) async throws -> Summary {
        head = try await changes.next()
        if let root { try await rewrite(root, height: height(of: root), isLast: true) }
        while let change = try await takeChange() { try await append(change) }
        summary.root = try await finish()
        return summary
    }

    // MARK: The old tree

    private func height(of root: CID) async throws -> Int {
        var (node, height) = (root, 0)
        while let first = try await reader.outline(node).children.first {
            (node, height) = (first, height + 1)
        }
        return height
    }

    /// - Parameter isLast: The node ends with the tree, not at a selected path, so it is never shared.
    private func rewrite(_ cid: CID, height: Int, isLast: Bool) async throws {
        let node = try await reader.runNode(cid)
        summary.replacedCount += 1
        for row in node.changes { try await merge(row) }
        for (index, child) in node.children.enumerated() {
            let endsTree = isLast && index == node.children.count - 1
            let isAffected = cleared != nil || head.map { $0.path <= child.last } == true
            let isAligned = levels.prefix(height).allSatisfy { $0.itemCount == 0 }
            if mayShareNodes, !endsTree, !isAffected, isAligned {
                summary.sharesNodes = true
                try await add(child, to: height)
            } else {
                try await rewrite(child.cid, height: height - 1, isLast: endsTree)
            }
        }
    }

    /// Writes the changes up to an old row, and what remains of that row.
    private func merge(_ row: PathChange) async throws {
        while let path = head?.path, path <= row.path, let change = try await takeChange() {
            guard path < row.path else {
                return try await append(change.following(isCleared(path) ? nil : row))
            }
            try await append(change)
        }
        guard !isCleared(row.path) else { return }
        cleared = nil
        try await append(row)
    }

    private func isCleared(_ path: EditPath) -> Bool { cleared?.contains(path) == true }

    private func takeChange() async throws -> PathChange? {
        guard let change = head else { return nil }
        head = try await changes.next()
        if let head, head.path <= change.path { throw EditError.unsorted(head.path) }
        if change.clears, !isCleared(change.path) { cleared = change.path }
        return change
    }

    // MARK: The new tree

    private func append(_ change: PathChange) async throws {
        guard !change.isEmptyRow, !change.path.isRoot else { return }
        var row = change
        row.replaces = false
        try row.checkStorable()
        if !row.attributes.isEmpty { summary.hasAttributes = true }
        try await add(row.encoded(linksFiles: false), endingAt: row.path, to: 0)
    }

    private func add(_ child: RunNode.Child, to level: Int) async throws {
        while levels.count <= level { levels.append(Level()) }
        levels[level].lastChild = child
        try await add(child.encoded, endingAt: child.last, to: level)
    }

    private func add(_ item: CBOR, endingAt path: EditPath, to level: Int) async throws {
        item.append(to: &levels[level].items)
        levels[level].itemCount += 1
        levels[level].lastPath = path
        let rank = HAMTNode.hash(path.key).trailingZeroBitCount / Self.bitsPerLevel
        let isFull = levels[level].items.count >= Self.nodeByteLimit && levels[level].itemCount > 1
        if isFull || min(rank, Self.rankLimit) > level { try await close(level) }
    }

    private func close(_ level: Int) async throws {
        let open = exchange(&levels[level], with: Level())
        let block = RunNode.block(of: open.items, count: open.itemCount, isLeaf: level == 0)
        let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .dagCBOR, block)
        try await emit(cid, block)
        summary.writtenCount += 1
        try await add(RunNode.Child(last: open.lastPath, cid: cid), to: level + 1)
    }

    private func finish() async throws -> CID? {
        while let level = levels.firstIndex(where: { $0.itemCount > 0 }) {
            let itemCount = levels.reduce(0) { $0 + $1.itemCount }
            if itemCount == 1, let only = levels[level].lastChild { return only.cid }
            try await close(level)
        }
        return nil
    }
}
