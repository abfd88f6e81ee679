import Multiformats

/// The changes that turn one stored tree of attributes into another. Equal nodes are not read.
///
/// A row that differs replaces its whole subtree, because a change cannot erase only one row.
package struct RowDifference: ChangeSource {
    private enum Item: Sendable {
        case row(PathChange)
        /// With its greatest path, unless it is the root.
        case node(CID, last: EditPath?)
    }

    private let reader: TreeReader
    /// What remains of each tree, the next item last.
    private var new: [Item]
    private var old: [Item]
    /// The rows at and below this path are returned even if they are equal.
    private var replaced: EditPath?

    package init(of root: CID?, from base: CID?, reader: TreeReader) {
        self.reader = reader
        new = root.map { [.node($0, last: nil)] } ?? []
        old = base.map { [.node($0, last: nil)] } ?? []
    }

    package mutating func next() async throws -> PathChange? {
        while !new.isEmpty || !old.isEmpty {
            switch (new.last, old.last) {
            case (.node(let cid, _), .node(let other, _)) where cid == other && replaced == nil:
                new.removeLast()
                old.removeLast()
            case (.node(_, let last?), .node(let cid, let other))
            where other.map({ last < $0 }) ?? true:
                old = try await opening(cid, in: old)
            case (.node(let cid, _), _): new = try await opening(cid, in: new)
            case (_, .node(let cid, _)): old = try await opening(cid, in: old)
            default: if let change = takeRow() { return change }
            }
        }
        return nil
    }

    private func opening(_ cid: CID, in items: [Item]) async throws -> [Item] {
        let node = try await reader.runNode(cid)
        let inner =
            node.changes.map(Item.row) + node.children.map { Item.node($0.cid, last: $0.last) }
        return Array(items.dropLast()) + inner.reversed()
    }

    /// Consumes the least path of both trees.
    private mutating func takeRow() -> PathChange? {
        guard
            let path = [Self.row(ending: new), Self.row(ending: old)].compactMap({ $0?.path }).min()
        else { return nil }
        var row = Self.take(path, from: &new)
        let other = Self.take(path, from: &old)
        if replaced?.contains(path) == true { return row }
        replaced = row == other ? nil : path
        guard row != other else { return nil }
        row?.replaces = true
        return row ?? PathChange(path, .remove)
    }

    private static func row(ending items: [Item]) -> PathChange? {
        if case .row(let row) = items.last { row } else { nil }
    }

    private static func take(_ path: EditPath, from items: inout [Item]) -> PathChange? {
        guard let row = row(ending: items), row.path == path else { return nil }
        items.removeLast()
        return row
    }
}

extension RunNode {
    /// A leaf with the next rows of a source, of about 64 KiB; `nil` after the last row.
    package static func leaf(taking rows: inout some ChangeSource) async throws -> [UInt8]? {
        var (items, count) = ([UInt8](), 0)
        while items.count < 64 << 10, let row = try await rows.next() {
            row.encoded(linksFiles: false).append(to: &items)
            count += 1
        }
        return count == 0 ? nil : block(of: items, count: count, isLeaf: true)
    }
}
