import DatasetIndex
import Importer
import Multiformats
import NIOCore

/// Delivers the verified blocks of a DAG in depth-first order, reading batches ahead concurrently.
package final class BlockStream {
    private struct Batch {
        let task: Task<[PlannedBlock], any Error>
        let memory: ReadBudget.Reservation
    }

    private enum LastBlock {
        case inBatch(CID, byteCount: Int)
        case separate(ByteBuffer)
    }

    private static let batchByteCount = BatchSHA256.usualBatchByteCount
    /// The batch size when there is no memory for read-ahead.
    private static let smallBatchByteCount = 256 << 10
    /// Counts the gaps that coalescing reads, and limits the number of tiny blocks in a batch.
    private static let blockOverheadByteCount = CoalescedRanges.maximumGap
    private static let maximumBatchScale = 3
    private static let maximumWindow = 10
    /// Only links to empty parts of files are skipped, so more indicates a pathological DAG.
    private static let skipLimit = 4096

    private let dataset: DatasetReader
    private let planner: ReadPlanner
    private var planned: [PlannedBlock] = []
    private var batches: [Batch] = []
    /// Grows with each batch consumed, so that a stalled client holds little.
    private var window = 6
    /// The size of the last batch, as a multiple of `batchByteCount`. Larger batches are fewer.
    private var scale = 1
    private var current: HeldBatch?
    private var last: LastBlock?
    private var isAbandoned = false

    /// - Parameters:
    ///   - path: Blocks to deliver before `root`.
    ///   - rootBlock: The verified bytes of `root`.
    package init(
        path: [CID] = [], root: CID, rootBlock: ByteBuffer, scope: DAGWalk.Scope,
        listsDuplicates: Bool = true, in dataset: DatasetReader
    ) {
        // The seed is random so that the author of a DAG cannot provoke hash collisions.
        let walk = DAGWalk(
            blocksOnTheWay: path, terminal: root, scope: scope, listsDuplicates: listsDuplicates,
            scratch: dataset.reader.environment.storage.scratch,
            seed: UInt64.random(in: 0...UInt64.max))
        self.dataset = dataset
        planner = ReadPlanner(walk, known: (root, rootBlock), in: dataset)
    }

    deinit {
        for batch in batches { batch.task.cancel() }
    }

    /// The next block, or `nil` at the end. Throws when it reaches a block that is unreadable.
    package func next() async throws -> (cid: CID, byteCount: Int)? {
        guard let block = try await nextPlanned() else { return nil }
        let byteCount = try await bytes(of: block).readableBytes
        return (block.cid, byteCount)
    }

    /// Skips to the next occurrence of a block, for callers that walk the same DAG themselves.
    ///
    /// The result keeps its batch in memory. Use `piece` for bytes that wait for a client.
    package func take(_ cid: CID) async throws -> ByteBuffer {
        if !cid.isIdentity, !isAbandoned {
            for _ in 0..<Self.skipLimit {
                guard let block = try await nextPlanned() else { break }
                if block.cid == cid { return try await bytes(of: block) }
            }
            isAbandoned = true
        }
        return try await readSeparately(cid)
    }

    /// The block that `next` or `take` returned last. It is read again if its batch was evicted.
    package func lastBlock() async throws -> ByteBuffer {
        switch last {
        case nil: preconditionFailure("the stream has not returned a block")
        case .separate(let bytes): return bytes
        case .inBatch(let cid, let byteCount):
            if let bytes = current?.current { return bytes }
            releaseCurrent()
            let memory = try await dataset.reader.budget.reserve(byteCount)
            let bytes = try await dataset.block(cid)
            current = HeldBatch([PlannedBlock(cid: cid, bytes: bytes)], memory: memory)
            return bytes
        }
    }

    /// A range of the last block, or a copy of its beginning if the batch can be evicted.
    package func piece(_ range: Range<Int>) async throws -> ByteBuffer {
        var bytes = try await lastBlock()
        bytes.moveWriterIndex(to: bytes.readerIndex + range.upperBound)
        bytes.moveReaderIndex(forwardBy: range.lowerBound)
        guard current?.isRevocable == true else { return bytes }
        return bytes.withUnsafeReadableBytes {
            let piece = $0.prefix(BlockReader.smallestWriteByteCount)
            return ByteBuffer(bytes: UnsafeRawBufferPointer(rebasing: piece))
        }
    }

    private func readSeparately(_ cid: CID) async throws -> ByteBuffer {
        let bytes = try await dataset.block(cid)
        last = .separate(bytes)
        return bytes
    }

    private func bytes(of block: PlannedBlock) async throws -> ByteBuffer {
        let bytes: ByteBuffer
        if let fetched = block.bytes {
            bytes = fetched
            last = .inBatch(block.cid, byteCount: bytes.readableBytes)
        } else {
            // The block may have moved. Otherwise this finds out why it is unreadable.
            bytes = try await readSeparately(block.cid)
        }
        if block.isAssumedLeaf,
            try !bytes.withUnsafeReadableBytes({ try DAGLinks.links(of: block.cid, $0).isEmpty })
        {
            throw CorruptIndex("the skeleton lacks block \(block.cid)")
        }
        return bytes
    }

    private func nextPlanned() async throws -> PlannedBlock? {
        last = nil
        if let block = current?.next() { return block }
        releaseCurrent()
        try await startBatches()
        guard !batches.isEmpty else {
            try planner.end?.get()
            return nil
        }
        let batch = batches.removeFirst()
        let blocks = try await withTaskCancellationHandler {
            try await batch.task.value
        } onCancel: { [task = batch.task] in
            task.cancel()
        }
        window = min(window + 3, Self.maximumWindow)
        current = HeldBatch(blocks, memory: batch.memory)
        return blocks.first
    }

    /// The rest of an evicted batch is fetched next: no batch is started after a revocable one.
    private func releaseCurrent() {
        planned.insert(contentsOf: current?.remaining ?? [], at: 0)
        current = nil
    }

    private func startBatches() async throws {
        try Task.checkCancellation()
        let budget = dataset.reader.budget
        while batches.count < window / scale {
            if planned.isEmpty { planned = try await planner.plan() }
            if planned.isEmpty { return }
            scale = Self.batchScale(
                for: planned.lazy.map(\.byteCount), stripeWidth: dataset.hints.stripeWidth)
            let full = nextBatch(reaching: scale * Self.batchByteCount)
            if let memory = budget.reserveAhead(full.byteCount) {
                start(full.blockCount, memory: memory)
            } else if batches.isEmpty {
                let small = nextBatch(reaching: Self.smallBatchByteCount)
                return start(small.blockCount, memory: try await budget.reserve(small.byteCount))
            } else {
                return
            }
        }
    }

    /// The size of the batch that begins with these blocks, as a multiple of `batchByteCount`.
    static func batchScale(
        for blockByteCounts: some Sequence<Int>, stripeWidth: Int,
        laneCount: Int = BatchSHA256.laneCount
    ) -> Int {
        let hashed = BatchSHA256.batchByteCount(
            blockByteCount: blockByteCounts.prefix(laneCount).max() ?? 0, laneCount: laneCount)
        // A batch of a coded shard is split among k peers, and small requests cost more CPU per byte.
        return min(max(stripeWidth, hashed / batchByteCount), maximumBatchScale)
    }

    private func nextBatch(reaching limit: Int) -> (blockCount: Int, byteCount: Int) {
        let sizes = planned.lazy.map { $0.byteCount + Self.blockOverheadByteCount }.prefix(
            reaching: limit
        ) { $0 }
        return (sizes.count, sizes.reduce(0, +))
    }

    private func start(_ blockCount: Int, memory: ReadBudget.Reservation) {
        let blocks = Array(planned.prefix(blockCount))
        planned.removeFirst(blockCount)
        let source = dataset
        // Unstructured, because it outlives this call. `deinit` cancels it.
        let task = Task { @Sendable in try await BlockStream.fetch(blocks, from: source) }
        batches.append(Batch(task: task, memory: memory))
    }

    /// Blocks that fail are left without bytes, and are retried when the stream reaches them.
    private static func fetch(_ planned: [PlannedBlock], from dataset: DatasetReader) async throws
        -> [PlannedBlock]
    {
        var blocks = planned
        let missing = planned.indices.filter { planned[$0].bytes == nil }
        let located = missing.filter { planned[$0].location != nil }
        let outcomes = try await dataset.reader.shards.outcomes(
            of: located.compactMap { planned[$0].location })
        for case (let number, .success(let bytes)) in zip(located, outcomes) {
            blocks[number].bytes = bytes
        }
        for number in missing where planned[number].location == nil {
            blocks[number].bytes = try? await dataset.block(planned[number].cid)
        }
        return blocks
    }
}
