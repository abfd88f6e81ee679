import Importer
import Multiformats
import NIOCore
import ShardReading

/// What a request's path names, with its verified top block.
struct Content: Sendable {
    let cid: CID
    let block: ByteBuffer
    let dataset: DatasetReader

    func blocks(_ scope: DAGWalk.Scope) -> BlockStream {
        BlockStream(root: cid, rootBlock: block, scope: scope, in: dataset)
    }
}
