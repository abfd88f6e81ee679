import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Stands in for the importer: feeds a client's blocks to a writer and computes their root.
final class SimulatedSession: Adapter {
    struct Plan {
        var commit: CommitMachine.Plan
        /// The blocks of the base that need not be stored again.
        var reusable = BlockIndex()
        /// The blocks in the sealed shards of the upload that this one continues.
        var inherited = BlockIndex()
    }

    unowned let daemon: SimulatedDaemon
    let writer: SimulatedWriter
    private(set) var blocks: [Block] = []
    private let plan: Plan

    init(_ plan: Plan, in daemon: SimulatedDaemon) {
        self.daemon = daemon
        self.plan = plan
        writer = SimulatedWriter(plan.commit, in: daemon)
    }

    func append(_ new: [Block], isReplay: Bool = false) async throws {
        blocks += new
        for block in new where plan.reusable[block] == nil && plan.inherited[block] == nil {
            try await writer.append(block, isReplay: isReplay)
        }
    }

    func checkpoint() async throws {
        if world.mistake != .acknowledgesBeforeSync { try await writer.files.synchronize() }
        let saved = world.mistake == .dropsJournalRecord ? Array(blocks.dropLast()) : blocks
        let write = tasks.spawn { [self] () async throws -> Void in
            try await daemon.disk("write the journal", needsSpace: true)
            peer.disk.journals[writer.upload]?.blocks = saved
        }
        if world.mistake != .acknowledgesBeforeJournal { try await tasks.wait(for: write).get() }
        world.provokeCrash(of: peer, percent: 8)
    }

    func commit() async throws -> CID {
        try await writer.seal()
        let reused = plan.reusable.filter { blocks.contains($0.key) }
        let isStack = sharesLayers(keptByteCount: reused.keys.byteCount)
        let adopted = plan.inherited.filter { blocks.contains($0.key) && reused[$0.key] == nil }
        let listed = Set(adopted.values).sorted()
        let ofBase = isStack ? [] : Set(reused.values).subtracting(listed).sorted()
        try await writer.request(.reuse(listed + ofBase))
        // Building the index can fail, for example without scratch space.
        if !writer.machine.shards.isEmpty, !world.mishap(50) {
            let index = writer.index.merging(adopted) { new, _ in new }
                .merging(isStack ? [:] : reused) { new, _ in new }
            try await attempt { try await daemon.publish(index, for: writer.upload) }
        }
        var content = CommitMachine.Content(
            root: Content.cid(.dagPB, blocks.map(\.value)), contentByteCount: blocks.byteCount,
            storedByteCount: writer.storedByteCount + adopted.keys.byteCount)
        content.reusedByteCount = reused.keys.byteCount
        if isStack { content.composition = Composition(sharesLayers: true) }
        try await writer.request(.commit(content))
        return content.root
    }

    private func sharesLayers(keptByteCount: Int) -> Bool {
        let options = plan.commit.options
        guard let base = options.base else { return false }
        return peer.state.sharesLayers(of: base, with: options, keptByteCount: keptByteCount)
            && peer.state.unusableShards(ofLayout: base).isEmpty
            && peer.state.holder(base)?.policy == options.policy
    }
}
