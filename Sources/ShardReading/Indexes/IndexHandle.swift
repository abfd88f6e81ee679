import DatasetIndex
import Importer
import Multiformats
import NIOCore
import PosixIO
import ShardPlanner

/// The result of an index lookup.
struct IndexedBlock: Sendable {
    let location: LocatedBlock
    let entry: IndexEntry

    /// Whether the block is known to be neither a directory nor a symlink, and to have no links.
    var isLeaf: Bool {
        let codec = location.cid.codec
        return codec == .dagPB ? entry.codec == .dagPB && !entry.hasNode : !DAGLinks.canHold(codec)
    }
}

/// An index that is open for lookups, wherever its bytes are.
struct IndexHandle: Sendable {
    enum Storage: Sendable {
        case stored(StoredIndex, IndexPageCache)
        case derived(DerivedIndex, WorkerPool)
    }

    /// Bounds the pages that one query pins.
    private static let batchLimit = 256

    let root: CID
    let layout: UploadID
    let storage: Storage

    /// Why some blocks of the dataset are not listed, if that is the case.
    var gap: (any Error)? {
        if case .derived(let index, _) = storage { index.gap } else { nil }
    }

    func locate(_ cids: [CID]) async throws -> [IndexedBlock?] {
        try await run(cids) { index, cid -> IndexedBlock? in
            guard let entry = try index.entry(for: cid) else { return nil }
            let location = LocatedBlock(
                cid: cid, shard: try index.shard(entry.extent.shard), offset: entry.extent.offset,
                byteCount: entry.extent.byteCount)
            return IndexedBlock(location: location, entry: entry)
        }
    }

    /// Reads blocks that the skeleton has, and verifies them against their CIDs.
    func nodes(_ blocks: [IndexedBlock]) async throws -> [ByteBuffer] {
        try await run(blocks) { index, block in
            let cid = block.location.cid
            guard let node = try index.node(of: block.entry),
                try node.withUnsafeBytes({ try BlockVerifier().verify(cid, $0) })
            else { throw CorruptIndex("its copy of block \(cid) does not match the CID") }
            return ByteBuffer(bytes: node)
        }
    }

    private func run<Input: Sendable, Output: Sendable>(
        _ inputs: [Input], _ query: @escaping @Sendable (IndexReader, Input) throws -> Output
    ) async throws -> [Output] {
        var outputs: [Output] = []
        for start in stride(from: 0, to: inputs.count, by: Self.batchLimit) {
            let batch = Array(inputs[start...].prefix(Self.batchLimit))
            switch storage {
            case .stored(let index, let cache):
                outputs += try await cache.run(batch, on: index, query)
            case .derived(let index, let workers):
                outputs += try await workers.run { try batch.map { try query(index.reader, $0) } }
            }
        }
        return outputs
    }
}
