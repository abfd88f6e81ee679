import Multiformats
import ShardPlanner

/// Follows the sections of a shard: its blocks, the leaves of their list between them, and the list nodes that are
/// left behind the last block.
///
/// The list nodes are made anew from the blocks and compared with those that come: so the shard's CID proves every
/// block and their order.
struct ShardOrder {
    enum Section {
        case block
        case listNode
    }

    /// The number of data blocks; `nil` for a stream, which omits the closing list nodes.
    private let blockCount: Int?
    private var foundCount = 0
    private let list = ListNodeBuilder()
    /// List nodes that come next, in order.
    private var awaited: ArraySlice<ListNodeBlock> = []
    /// List nodes behind the last block, root last; empty before it.
    private var last: [ListNodeBlock] = []

    init(blockCount: Int?) {
        self.blockCount = blockCount
    }

    /// Takes the next section.
    mutating func take(_ cid: CID) throws -> Section {
        if let node = awaited.popFirst() {
            guard node.cid == cid else {
                throw ShardContentError.listNodeDiffers(expected: node.cid, found: cid)
            }
            return .listNode
        }
        if let blockCount, foundCount >= blockCount {
            throw ShardContentError.tooManyBlocks(limit: blockCount)
        }
        let leaf = try list.append(cid)
        foundCount += 1
        if let leaf { awaited.append(leaf) }
        if foundCount == blockCount {
            last = list.finish().blocks
            awaited += last
        }
        return .block
    }

    /// Checks that the sections form `shard`.
    ///
    /// - Returns: The closing list nodes that a stream omitted.
    func finish(as shard: CID) throws(ShardContentError) -> [ListNodeBlock] {
        let omitted = blockCount == nil && foundCount > 0 ? list.finish().blocks : []
        guard let root = (last + omitted).last?.cid else {
            throw .tooFewBlocks(found: foundCount, expected: blockCount ?? 1)
        }
        guard awaited.isEmpty else { throw .listNodesMissing(count: awaited.count) }
        guard root == shard else { throw .differs(expected: shard, found: root) }
        return omitted
    }
}
