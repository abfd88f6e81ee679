import Multiformats
import NIOCore
import Pinset
import ShardPlanner

/// A shard as a peer sends it to another, but made of single blocks, wherever each is whole.
struct AssembledShard: AsyncSequence, Sendable {
    let description: ShardDescription
    /// Brings a block, verified.
    let loadBlock: @Sendable (CID) async throws -> ByteBuffer

    func makeAsyncIterator() -> Iterator { Iterator(shard: self) }

    struct Iterator: AsyncIteratorProtocol {
        let shard: AssembledShard
        /// Blocks that come next; `nil` before the header.
        private var blocks: ArraySlice<CID>?
        private let list = ListNodeBuilder()
        /// Nodes of the list that the blocks so far have made.
        private var nodes: ArraySlice<ListNodeBlock> = []

        fileprivate init(shard: AssembledShard) { self.shard = shard }

        /// The header, or the next section.
        mutating func next() async throws -> ByteBuffer? {
            guard blocks != nil else {
                blocks = try await shard.loadList()[...]
                return ByteBuffer(bytes: CARHeader(roots: [shard.description.cid]).encoded)
            }
            if let node = nodes.popFirst() {
                return Self.section(node.cid, ByteBuffer(bytes: node.bytes))
            }
            guard let cid = blocks?.popFirst() else { return nil }
            let block = try await shard.loadBlock(cid)
            if let leaf = try list.append(cid) { nodes.append(leaf) }
            if blocks?.isEmpty == true { nodes += list.finish().blocks }
            return Self.section(cid, block)
        }

        private static func section(_ cid: CID, _ block: ByteBuffer) -> ByteBuffer {
            let head = CARWriter.sectionHead(cid, blockByteCount: block.readableBytes)
            var section = ByteBuffer(bytes: head)
            section.writeImmutableBuffer(block)
            return section
        }
    }

    /// The blocks of the data in their order.
    private func loadList() async throws -> [CID] {
        let links = try ListNode.decode(Array(buffer: await loadBlock(description.cid)))
        guard description.depth > 1 else { return links }
        var all: [CID] = []
        for leaf in links { all += try ListNode.decode(Array(buffer: await loadBlock(leaf))) }
        return all
    }
}
