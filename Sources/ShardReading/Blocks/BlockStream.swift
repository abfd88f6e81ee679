import DatasetIndex
import Hashing
import Importer
import Multiformats
import NIOCore

/// Delivers the verified blocks of a DAG in depth-first order, reading batches ahead concurrently.
package final class BlockStream {
    private enum LastBlock {
        case inBatch(CID, byteCount: Int)
        case separate(ByteBuffer)
    }

    /// Counts the gaps that coalescing reads, and limits the number of tiny blocks in a batch.
    private static let blockOverheadByteCount = CoalescedRanges.maximumGap
    /// Only links to empty parts of files are skipped, so more indicates a pathological DAG.
    private static let skipLimit = 4096

    private let dataset: DatasetReader
    private let planner: ReadPlanner
    private var planned: [PlannedBlock] = []
    private let readAhead: ReadAhead
    private var window: ReadWindow
    /// When the current batch arrived, and how long the stream had waited for it.
    private var arrival: (time: ContinuousClock.Instant, waiting: Duration, byteCount: Int)?
    private var stripe: (shard: CID, width: Int)?
    private var batchNumber = 0
    private var current: HeldBatch?
    /// The revocable memory of the previous batch, until the next one starts.
    private var spareMemory: ReadBudget.Reservation?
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
        let budget = dataset.reader.budget
        let environment = dataset.reader.environment
        let hasOneSource = environment.network == nil && environment.storage.disks.all.isEmpty
        readAhead = ReadAhead(budget: budget)
        window = ReadWindow(limit: hasOneSource ? budget.standaloneWindowLimit : budget.windowLimit)
    }

    /// Identifies the batch of the last block, if slices of it may wait for a client. They count
    /// against the budget only until the stream moves on to the next batch.
    package var sharedBatch: Int? {
        if case .inBatch = last, current?.isRevocable == false { batchNumber } else { nil }
    }

    package var isAtEndOfBatch: Bool { current?.isAtLastBlock ?? true }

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
        let start = ContinuousClock.now
        if let (time, waiting, byteCount) = arrival.take() {
            window.didSend(byteCount, waiting: waiting, sending: start - time)
        }
        planned.insert(contentsOf: readAhead.endSending(), at: 0)
        defer { readAhead.beginSending() }
        if current?.isRevocable == true { spareMemory = current?.memory }
        releaseCurrent()
        try await startBatches()
        guard let batch = readAhead.popFirst() else {
            try planner.end?.get()
            return nil
        }
        let blocks = try await wait(for: batch)
        let now = ContinuousClock.now
        arrival = (now, now - start, batch.memory.byteCount)
        current = HeldBatch(blocks, memory: batch.memory)
        // Otherwise the client would wait for it to be hashed.
        readAhead.nextTicket?.hurry()
        return blocks.first
    }

    private func wait(for batch: ReadAhead.Batch) async throws -> [PlannedBlock] {
        batch.ticket?.hurry()
        return try await withTaskCancellationHandler {
            try await batch.task.value
        } onCancel: {
            batch.task.cancel()
        }
    }

    /// The rest of an evicted batch is fetched next: no batch is started after a revocable one.
    private func releaseCurrent() {
        planned.insert(contentsOf: current?.remaining ?? [], at: 0)
        current = nil
        batchNumber += 1
    }

    private func startBatches() async throws {
        defer { spareMemory = nil }
        try Task.checkCancellation()
        let budget = dataset.reader.budget
        while true {
            if planned.isEmpty { planned = try await planner.plan() }
            if planned.isEmpty { return }
            if unstartedByteCount > ReadWindow.usualBatchByteCount { readAhead.claimShare() }
            let allowance = min(window.byteCount, budget.shareByteCount)
            let size = window.batchByteCount(
                allowance: allowance, stripeWidth: try await nextStripeWidth(),
                downloadCount: budget.downloadCount)
            guard readAhead.count > 0 else {
                guard try await startFirstBatch(reaching: size) else { return }
                continue
            }
            // The slack covers the blocks' overhead, and the count bounds batches of tiny blocks.
            let batch = nextBatch(reaching: size)
            guard readAhead.byteCount + size <= allowance + size / 8,
                readAhead.count < 2 * allowance / size,
                let memory = budget.reserveAhead(batch.byteCount)
            else { return }
            start(batch.blockCount, memory: memory)
        }
    }

    /// Starts the batch that is needed now, with a smaller size if memory is short.
    ///
    /// - Returns: Whether other batches may follow it.
    private func startFirstBatch(reaching limit: Int) async throws -> Bool {
        let budget = dataset.reader.budget
        let batch = nextBatch(reaching: limit)
        if let memory = budget.reserveAhead(batch.byteCount) {
            start(batch.blockCount, memory: memory)
            return true
        }
        if limit > ReadWindow.smallestBatchByteCount {
            return try await startFirstBatch(reaching: limit / 2)
        }
        if spareMemory?.isReusable(for: batch.byteCount) != true {
            // Waiting for memory while holding some could deadlock.
            spareMemory = nil
        }
        let memory =
            if let spareMemory { spareMemory } else { try await budget.reserve(batch.byteCount) }
        start(batch.blockCount, memory: memory)
        return false
    }

    /// That of the shard in which the next batch begins. It does not matter for a short read.
    private func nextStripeWidth() async throws -> Int {
        guard readAhead.hasShare, let shard = planned.lazy.compactMap(\.location).first?.shard
        else { return 1 }
        if let stripe, stripe.shard == shard { return stripe.width }
        let width = try await dataset.reader.shards.stripeWidth(of: shard)
        stripe = (shard, width)
        return width
    }

    /// `Int.max` until the walk is complete.
    private var unstartedByteCount: Int {
        planner.end == nil ? .max : planned.reduce(0) { $0 + $1.byteCount }
    }

    private func nextBatch(reaching limit: Int) -> (blockCount: Int, byteCount: Int) {
        let sizes = planned.lazy.map { $0.byteCount + Self.blockOverheadByteCount }.prefix(
            reaching: limit
        ) { $0 }
        return (sizes.count, sizes.reduce(0, +))
    }

    private func start(_ blockCount: Int, memory: ReadBudget.Reservation) {
        let blocks = Array(planned.prefix(blockCount))
        let ticket = readAhead.hasShare ? HashTicket(isBulk: true) : nil
        planned.removeFirst(blockCount)
        // Unstructured, because it outlives this call. `ReadAhead` cancels it.
        let task = Task { @Sendable [dataset] in
            defer { ticket?.withdraw() }
            return try await BlockStream.fetch(blocks, from: dataset, ticket: ticket)
        }
        readAhead.append(
            ReadAhead.Batch(blocks: blocks, task: task, ticket: ticket, memory: memory))
    }

    /// Blocks that fail are left without bytes, and are retried when the stream reaches them.
    private static func fetch(
        _ planned: [PlannedBlock], from dataset: DatasetReader, ticket: HashTicket?
    )
        async throws
        -> [PlannedBlock]
    {
        var blocks = planned
        let missing = planned.indices.filter { planned[$0].bytes == nil }
        let located = missing.filter { planned[$0].location != nil }
        let outcomes = try await dataset.reader.shards.outcomes(
            of: located.compactMap { planned[$0].location }, ticket: ticket)
        for case (let number, .success(let bytes)) in zip(located, outcomes) {
            blocks[number].bytes = bytes
        }
        for number in missing where planned[number].location == nil {
            blocks[number].bytes = try? await dataset.block(planned[number].cid)
        }
        return blocks
    }
}
