import Multiformats
import ShardPlanner

/// Follows the sections of a shard: its blocks, the leaves of their list between them, and the list nodes that are
/// left behind the last block.
///
/// The list nodes are made anew from the blocks and compared with those that come: so the shard's CID proves every
/// block and their order.
struct ShardOrder {
    enum Section {
        /// A block of the data, and the leaf of the list that was complete before it.
        case block(leaf: ListNodeBlock?)
        case listNode
    }

    private let shard: CID
    /// Blocks of the data.
    private let blockCount: Int
    private var foundCount = 0
    private let list = ListNodeBuilder()
    /// List nodes that come next, in order.
    private var awaited: ArraySlice<ListNodeBlock> = []
    /// List nodes behind the last block, root last; empty before it.
    private(set) var last: [ListNodeBlock] = []

    init(shard: CID, blockCount: Int) {
        self.shard = shard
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
        guard foundCount < blockCount else {
            throw ShardContentError.tooManyBlocks(limit: blockCount)
        }
        let leaf = try list.append(cid)
        foundCount += 1
        if let leaf { awaited.append(leaf) }
        if foundCount == blockCount {
            last = list.finish().blocks
            awaited += last
        }
        return .block(leaf: leaf)
    }

    /// Says that no more will come.
    func finish() throws(ShardContentError) {
        guard foundCount == blockCount, let root = last.last?.cid else {
            throw .tooFewBlocks(found: foundCount, expected: blockCount)
        }
        guard awaited.isEmpty else { throw .listNodesMissing(count: awaited.count) }
        guard root == shard else { throw .differs(expected: shard, found: root) }
    }
}
