import AsyncSupport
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
    private struct Replacement {
        let upload: UploadID
        let isLayer: Bool
        /// `ReachableBlocks.revivedCount` when its index was built.
        let revivedCount: Int
    }

    private static let batchByteCount = 2 << 20
    /// How long a round waits for edits in progress, or for the deletion of earlier shards.
    private static let waitLimit = Duration.seconds(3)
    /// During uploads to any peer and reads through this one, a join is this many times slower.
    private static let deference = 2

    let reachable: ReachableBlocks
    private let peer: CommitEnvironment
    private let reader: BlockReader
    private let budget: RepairBudget
    private let blocks: BlockRelocation
    private let uploads: RewriteDriver
    /// By the layout that each replaces.
    private var replacements: [UploadID: Replacement] = [:]
    private var pauses: [UploadID] = []
    /// The shards that the round examines or rewrites.
    private var shards: [CID]
    private var written: [CID] = []
    private var relocated: IndexReader?
    private var isJoin = false

    /// - Parameter reachable: The walks of an earlier round, which this one need not repeat.
    init(
        shards: [CID], reachable: ReachableBlocks?, in environment: CommitEnvironment,
        reader: BlockReader, budget: RepairBudget
    ) {
        self.reachable = reachable ?? ReachableBlocks(scratch: environment.storage.scratch)
        self.reader = reader
        self.budget = budget
        self.shards = shards
        peer = environment
        uploads = RewriteDriver(environment)
        blocks = BlockRelocation(shards: shards, scratch: environment.storage.scratch)
    }

    /// - Throws: `CompactionError.outdated` for any failure that a concurrent change explains.
    func perform(_ action: CompactionMachine.Action) async throws -> CompactionMachine.Event {
        do {
            return try await run(action)
        } catch {
            throw try await isOutdated(action, by: error) ? CompactionError.outdated : error
        }
    }

    private func isOutdated(_ action: CompactionMachine.Action, by error: any Error) async throws
        -> Bool
    {
        if RewriteDriver.isLostRace(error) { return true }
        return try await peer.driver.read { [shards] state in
            switch action {
            case .relocate(let layout), .stage(let layout, _, _): !state.isLasting(layout.upload)
            case .measure, .rewrite: shards.contains { state.shard($0) == nil }
            default: false
            }
        }
    }

    private func run(_ action: CompactionMachine.Action) async throws -> CompactionMachine.Event {
        switch action {
        case .measure(_, let layouts, _): return .measured(try await measure(layouts))
        case .rewrite(let shards, let options):
            return .rewritten(try await rewrite(shards, options))
        case .relocate(let layout): return .relocated(try await relocate(layout))
        case .stage(let layout, let options, let shards):
            return .staged(try await stage(layout, options, shards: shards))
        case .pauseEdits(let uploads, let shards):
            try await pauseEdits(with: uploads, keeping: shards)
            return .paused
        case .recheck(let layouts, let obsolete):
            return .rechecked(discarded: try await recheck(layouts, obsolete: obsolete))
        case .settle(let command):
            try await uploads.complete(replacements.values.map(\.upload), with: command)
            await uploads.abort(pauses, reason: "edits may resume")
        case .recordRoots(let roots): for root in roots { try await peer.recorder.record(root) }
        case .endRound(let isSwitched):
            await uploads.abort(
                reason: isSwitched ? "compaction is complete" : "compaction was interrupted")
        }
        return .done
    }

    private func measure(_ layouts: [CompactionMachine.Layout]) async throws -> [CompactionMachine
        .Usage]
    {
        isJoin = layouts.contains(where: \.isJoin)
        // Blocks that a later walk finds would be live without having been copied.
        try await reachable.add(layouts.flatMap(\.walkedStacks), from: peer.driver, reader: reader)
        var pending = layouts[...]
        while let layout = pending.popFirst() {
            let live = try await walk(layout)
            do {
                let index = try await loadIndex(of: layout)
                try await peer.storage.workers.run { [blocks] in
                    try blocks.markLive(index, of: layout, within: live)
                }
            } catch {
                // The successor of a layer that was merged meanwhile lists its blocks.
                let current = try await peer.driver.read { [shards, isJoin] in
                    $0.layouts(using: shards, isJoin: isJoin)
                }
                guard !current.contains(where: { $0.upload == layout.upload }) else { throw error }
                pending = current.filter { !blocks.marked.contains($0.upload) }[...]
                try await reachable.add(
                    pending.flatMap(\.walkedStacks), from: peer.driver, reader: reader)
            }
        }
        return blocks.usages
    }

    private func rewrite(_ shards: [CID], _ options: UploadOptions) async throws -> [CID] {
        self.shards = shards
        // On a full peer, the previous round has filled the reserve until its shards are deleted.
        try await peer.driver.wait(atMost: Self.waitLimit) { state in
            state.holders.allSatisfy {
                $0.droppingByteCount == 0 || $0.status != .up
                    || $0.freeByteCount >= options.expectedByteCount ?? 0
            }
        }
        // It holds the new shards until the replacements reference them.
        let writer = try await uploads.open(options)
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
            try blocks.beginMove(of: block.cid)
            try await writer.append(block.cid, buffer.readableBytesView) { [blocks] extent, _ in
                try blocks.recordMove(of: block.cid, to: extent)
            }
        }
        let byteCount = batch.reduce(0) { $0 + $1.byteCount }
        try await budget.spend(try await yieldsToClients() ? byteCount * Self.deference : byteCount)
    }

    private func yieldsToClients() async throws -> Bool {
        guard isJoin else { return false }
        if !peer.storage.store.rootsBeingRead.isEmpty { return true }
        return try await peer.driver.read(.applied) { state in
            state.allOpenUploads.contains {
                $0.options.purpose == .content && state.isProgressing($0)
            }
        }
    }

    private func relocate(_ layout: CompactionMachine.Layout) async throws -> Set<CID> {
        let live = try await walk(layout)
        let old = try await loadIndex(of: layout)
        let recorder = IndexRecorder(storage: peer.storage)
        try await peer.storage.workers.run { [blocks, rewritten = Set(shards), written] in
            try blocks.relocate(
                old, of: layout, within: live, rewritten: rewritten, written: written,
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
        let writer = try await uploads.open(options)
        let upload = writer.plan.upload
        do {
            try await writer.reuse(shards)
            if !shards.isEmpty { try await IndexPublisher(peer).publish(index, for: upload) }
        } catch {
            await uploads.abort([upload], reason: "\(error)")
            throw error
        }
        replacements[layout.upload] = Replacement(
            upload: upload, isLayer: !layout.stacks.isEmpty, revivedCount: reachable.revivedCount)
        return LayoutSwitch(
            upload: upload, clusterDAG: try ListNode.root(of: shards),
            shardCount: shards.count, liveByteCount: layout.liveByteCount)
    }

    private func pauseEdits(with options: [UploadOptions], keeping shards: [CID]) async throws {
        for pause in options { pauses.append(try await uploads.open(pause).plan.upload) }
        let own = Set(replacements.values.map(\.upload))
        try await peer.driver.wait(atMost: Self.waitLimit) {
            $0.uploads(keeping: shards, besides: own).isEmpty
        }
    }

    private func recheck(_ layouts: [CompactionMachine.Layout], obsolete: Set<UploadID>)
        async throws -> Set<UploadID>
    {
        try await reachable.add(layouts.flatMap(\.walkedStacks), from: peer.driver, reader: reader)
        let discarded = obsolete.union(
            replacements.filter { $1.isLayer && $1.revivedCount < reachable.revivedCount }.keys)
        let outdated = discarded.compactMap { replacements.removeValue(forKey: $0)?.upload }
        await uploads.abort(outdated, reason: "the versions have changed")
        return discarded
    }

    /// - Returns: `nil` if every listed block is live.
    private func walk(_ layout: CompactionMachine.Layout) async throws -> ReachableBlocks? {
        guard !layout.walkedStacks.isEmpty else { return nil }
        try await reachable.add(layout.walkedStacks, from: peer.driver, reader: reader)
        return reachable
    }

    private func loadIndex(of layout: CompactionMachine.Layout) async throws -> IndexReader {
        let index = try await reader.indexes.load(root: layout.root, layout: layout.upload)
        try await budget.spend(index.byteCount)
        return index
    }
}

extension ReplicatedState {
    /// Returns when the state satisfies a condition, or after `limit` if it does not.
    func wait(atMost limit: Duration, until condition: @escaping @Sendable (PinsetState) -> Bool)
        async throws
    {
        let deadline = ContinuousClock.now + limit
        try await Backoff(first: .milliseconds(5), limit: .milliseconds(100)).wait {
            try await read(condition) || ContinuousClock.now >= deadline
        }
    }
}
