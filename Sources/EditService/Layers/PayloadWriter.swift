import ClusterCore
import ImportPipeline
import Importer
import Multiformats
import Pinset
import ShardReading
import Spill

/// Collects blocks in memory, and moves them to an upload of their own if they exceed
/// `Payload.memoryByteLimit`.
///
/// One task uses it, and ends it with `complete` or `abort`.
package final class PayloadWriter: BlockSink {
    /// What a block in memory takes besides its bytes.
    private static let overheadByteCount = 128

    let plan: CommitMachine.Plan
    private let peer: CommitEnvironment
    private let reader: BlockReader
    private var blocks: [Block] = []
    private var byteCount = 0
    private var builder: LayerBuilder?

    package init(_ plan: CommitMachine.Plan, peer: CommitEnvironment, reader: BlockReader) {
        self.plan = plan
        self.peer = peer
        self.reader = reader
    }

    package func put(_ cid: CID, _ block: BlockBytes) async throws {
        byteCount += block.byteCount + Self.overheadByteCount
        guard builder == nil, byteCount <= Payload.memoryByteLimit else {
            return try await layer().append(cid, block)
        }
        let bytes = Array(block.prefix) + block.payload + block.suffix
        blocks.append(Block(cid: cid, bytes: bytes))
    }

    package func append(_ cid: CID, _ bytes: [UInt8]) async throws {
        byteCount += bytes.count + Self.overheadByteCount
        guard builder == nil, byteCount <= Payload.memoryByteLimit else {
            return try await layer().append(cid, bytes)
        }
        blocks.append(Block(cid: cid, bytes: bytes))
    }

    /// Reads a DAG and appends its blocks.
    package func copy(_ root: CID, from source: DatasetReader) async throws {
        var walk = DAGWalk(
            terminal: root, scope: .all, listsDuplicates: false, scratch: peer.storage.scratch,
            seed: UInt64.random(in: 0...UInt64.max))
        while let (cid, isSection, mustSupply) = try walk.next().block {
            let bytes = Array(try await source.block(cid).readableBytesView)
            if mustSupply { try bytes.withUnsafeBytes { try walk.supply($0, for: cid) } }
            if isSection { try await append(cid, bytes) }
        }
    }

    package func entryDone(_ entry: ImportedEntry) {}

    /// Opens the upload now, e.g. to borrow shards from the sources of its plan.
    package func layer() async throws -> LayerBuilder {
        if let builder { return builder }
        let opened = LayerBuilder(plan, peer: peer, reader: reader)
        try await opened.open()
        builder = opened
        for block in blocks { try await opened.append(block.cid, block.bytes) }
        blocks = []
        return opened
    }

    package func finish(root: CID) async throws -> Payload {
        guard let builder else { return .blocks(blocks) }
        return .upload(try await builder.seal(root: root))
    }

    /// Call it once an edit or a draft write has taken the payload.
    package func complete() async { await builder?.completeAbsorbed() }

    package func abort(reason: String) async { await builder?.abort(reason: reason) }

    /// Calls `complete` or `abort` according to the outcome of the code that uses the payload.
    package func ending<Result>(_ body: () async throws -> Result) async throws -> Result {
        do {
            let result = try await body()
            await complete()
            return result
        } catch {
            await abort(reason: "\(error)")
            throw error
        }
    }
}
