import DatasetIndex
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardReading
import ShardStorage

/// Performs the actions of one round of a `CompactionMachine`. One task uses it.
final class CompactionRound {
    private static let batchByteCount = 2 << 20

    let reachable: ReachableBlocks
    private let peer: CommitEnvironment
    private let reader: BlockReader
    private let budget: RepairBudget
    private let blocks: BlockRelocation
    /// Holds the new shards until the replacements reference them.
    private var carrier: ShardedWriter?
    private var replacements: [ShardedWriter] = []
    private var rewritten: Set<CID> = []
    private var written: [CID] = []
    private var relocated: IndexReader?

    /// - Parameter reachable: The walks of an earlier round, which this one need not repeat.
    init(
        shards: [CID], reachable: ReachableBlocks?, in environment: CommitEnvironment,
        reader: BlockReader, budget: RepairBudget
    ) {
        self.reachable = reachable ?? ReachableBlocks(scratch: environment.storage.scratch)
        self.reader = reader
        self.budget = budget
        peer = environment
        blocks = BlockRelocation(shards: shards, scratch: environment.storage.scratch)
    }

    func perform(_ action: CompactionMachine.Action) async throws -> CompactionMachine.Event {
        switch action {
        case .measure(_, let layouts, _): return .measured(try await measure(layouts))
        case .rewrite(let shards, let options):
            return .rewritten(try await rewrite(shards, options))
        case .relocate(let layout): return .relocated(try await relocate(layout))
        case .stage(let layout, let options, let shards):
            return .staged(try await stage(layout, options, shards: shards))
        case .settle(let command): try await peer.driver.settle(command)
        case .recordRoots(let roots): for root in roots { try await peer.recorder.record(root) }
        case .endRound(let isSwitched): await end(isSwitched: isSwitched)
        }
        return .done
    }

    private func measure(_ layouts: [CompactionMachine.Layout]) async throws -> [CompactionMachine
        .Usage]
    {
        // Blocks that a later walk finds would be live without having been copied.
        try await reachable.add(layouts.flatMap(\.stacks), from: peer.driver, reader: reader)
        for layout in layouts {
            let (live, index) = (try await walk(layout), try await loadIndex(of: layout))
            try await peer.storage.workers.run { [blocks] in
                try blocks.markLive(index, of: layout, within: live)
            }
        }
        return blocks.usages
    }

    private func rewrite(_ shards: [CID], _ options: UploadOptions) async throws -> [CID] {
        let writer = try await open(options)
        carrier = writer
        for shard in shards where blocks.hasLiveBlocks(shard) {
            var batch: [LocatedBlock] = []
            var byteCount = 0
            try await reader.shards.scan(shard) { scanned in
                for block in scanned.map(\.location) where try blocks.isLive(block) {
                    batch.append(block)
                    byteCount += block.byteCount
                    guard byteCount >= Self.batchByteCount else { continue }
                    try await transfer(batch, to: writer)
                    (batch, byteCount) = ([], 0)
                }
            }
            try await transfer(batch, to: writer)
        }
        rewritten = Set(shards)
        written = try await writer.seal()
        // Readers must find the new replicas as soon as the switch drops the old ones.
        let replicas = written.flatMap { peer.storage.store.copies(of: $0) }
        await writer.driver.cleanUp([.makeReadable(replicas)])
        return written
    }

    private func transfer(_ batch: [LocatedBlock], to writer: ShardedWriter) async throws {
        guard !batch.isEmpty else { return }
        try Task.checkCancellation()
        let buffers = try await reader.shards.blocks(batch)
        for (block, buffer) in zip(batch, buffers) where try !blocks.isMoved(block.cid) {
            let extent = try await writer.append(block.cid, buffer.readableBytesView)
            try blocks.recordMove(of: block.cid, to: extent)
        }
        try await budget.spend(batch.reduce(0) { $0 + $1.byteCount })
    }

    private func relocate(_ layout: CompactionMachine.Layout) async throws -> Set<CID> {
        let (live, old) = (try await walk(layout), try await loadIndex(of: layout))
        let recorder = IndexRecorder(storage: peer.storage)
        try await peer.storage.workers.run { [blocks, rewritten, written] in
            try blocks.relocate(
                old, of: layout.root, within: live, rewritten: rewritten, written: written,
                into: recorder)
        }
        let index = try await recorder.finish(root: layout.root, newShards: [])
        relocated = index
        return Set(try index.shards())
    }

    private func stage(
        _ layout: CompactionMachine.Layout, _ options: UploadOptions, shards: [CID]
    ) async throws -> LayoutSwitch {
        guard let index = relocated else { preconditionFailure("`relocate` precedes `stage`") }
        let writer = try await open(options)
        replacements.append(writer)
        try await writer.reuse(shards)
        if !shards.isEmpty {
            try await IndexPublisher(peer).publish(index, for: writer.plan.upload)
        }
        return LayoutSwitch(
            upload: writer.plan.upload, clusterDAG: try ListNode.root(of: shards),
            shardCount: shards.count, liveByteCount: layout.liveByteCount)
    }

    private func end(isSwitched: Bool) async {
        let reason = isSwitched ? "compaction is complete" : "compaction was interrupted"
        for writer in replacements {
            if isSwitched {
                await writer.driver.cleanUp(CommitMachine.completion)
            } else {
                await writer.abort(reason: reason)
            }
        }
        await carrier?.abort(reason: reason)
    }

    private func open(_ options: UploadOptions) async throws -> ShardedWriter {
        let plan = CommitMachine.Plan(upload: .random(), options: options)
        let writer = ShardedWriter(plan, in: peer, log: peer.log)
        try await writer.open()
        return writer
    }

    /// - Returns: `nil` for a flat layout.
    private func walk(_ layout: CompactionMachine.Layout) async throws -> ReachableBlocks? {
        guard !layout.stacks.isEmpty else { return nil }
        try await reachable.add(layout.stacks, from: peer.driver, reader: reader)
        return reachable
    }

    private func loadIndex(of layout: CompactionMachine.Layout) async throws -> IndexReader {
        let index = try await reader.indexes.load(root: layout.root, layout: layout.upload)
        try await budget.spend(index.byteCount)
        return index
    }
}
