import Multiformats
import Pinset
import ShardPlanner

/// Adjacent writes of a draft that should become one (RFC 0025).
package struct DraftMerge: Equatable, Sendable {
    private static let tiers = SizeTiers(fanIn: 8, itemLimit: 64)
    /// A merge lists every block of a file again, so this many bytes cost as much as one change.
    private static let byteCountPerChange = 256 << 10
    /// What a change usually takes in a run and in the framing of a shard.
    package static let changeByteCount = 256
    private static let smallShardByteCount = 4 << 20
    /// Holds any node of a run. With its framing, such a shard is still stored as replicas.
    private static let replicatedShardByteCount = ErasureScheme.smallestShardByteCount * 3 / 4
    /// Milliseconds without a write after which an internal draft is merged whole.
    private static let idleTime: UInt64 = 30_000
    private static let smallDraftChangeCount = 4096
    /// Milliseconds without a write after which a draft is no longer busy.
    private static let quietTime: UInt64 = 1000
    private static let busyWriteCount = 32

    package let draft: DraftID
    /// Oldest first.
    package let writes: [DraftWrite]
    /// Nothing lies beneath the writes, so their removals have no further effect.
    package let dropsRemovals: Bool
    private let isWholeDraft: Bool
    private var compresses = false
    private var shardLimitByteCount: Int?
    /// Live blocks are copied out of shards up to this size. Larger shards are listed again.
    package private(set) var copiedShardByteCount: Int

    /// - Parameter byteLimit: A merge that would write more copies no file.
    private init(_ writes: ArraySlice<DraftWrite>, of draft: Draft, byteLimit: Int) {
        self.draft = draft.id
        self.writes = Array(writes)
        dropsRemovals = draft.isInternal && writes.startIndex == 0
        isWholeDraft = writes.count == draft.writes.count
        shardLimitByteCount = writes.last?.shardLimitByteCount
        copiedShardByteCount = min(Self.smallShardByteCount, (shardLimitByteCount ?? .max) / 2)
        if expectedByteCount > byteLimit { copiedShardByteCount = 0 }
    }

    /// Makes the merge write only the list of changes, in shards that are too small for a code.
    private mutating func keepShardsSmall() {
        shardLimitByteCount = min(shardLimitByteCount ?? .max, Self.replicatedShardByteCount)
        copiedShardByteCount = 0
    }

    /// The merges that are due and can run concurrently, the cheapest first.
    ///
    /// Writes that a merge would weaken wait for the end of the outage. Those that are made during
    /// it can always be merged with each other, so the draft does not fill up.
    ///
    /// - Parameter excluded: Writes that the caller is merging, or has failed to merge.
    package static func due(
        in drafts: [Draft], of state: PinsetState, at now: LogTime,
        excluding excluded: Set<UploadID> = []
    ) -> [DraftMerge] {
        let candidates = drafts.filter { $0.writes.count >= tiers.fanIn || isIdle($0, at: now) }
        guard !candidates.isEmpty else { return [] }
        let busy = excluded.union(writesInUse(in: state))
        // A join names the layers that it is replacing, not their writes.
        let fixedLayers = busy.union(state.layersWithUnreadableShards)
        let byteLimit = state.rewriteByteLimit
        let merges = candidates.flatMap { draft -> [DraftMerge] in
            let restrictions = Dictionary(
                uniqueKeysWithValues: draft.writes.map { ($0.id, state.mergeRestriction(of: $0)) })
            let segments = draft.writes.split {
                busy.contains($0.id) || !state.mayMerge($0) || restrictions[$0.id] == .postponed
                    || !fixedLayers.isDisjoint(with: $0.layers)
            }
            let isWhole = segments.first?.count == draft.writes.count && isIdle(draft, at: now)
            let groups = isWhole ? [draft.writes.prefix(tiers.itemLimit)] : segments.flatMap(groups)
            return groups.map {
                var merge = DraftMerge($0, of: draft, byteLimit: byteLimit)
                merge.compresses = $0.contains { state.hasCompressedShards(inLayout: $0.id) }
                if $0.contains(where: { restrictions[$0.id] == .smallShards }) {
                    merge.keepShardsSmall()
                }
                return merge
            }
        }
        return merges.sorted { $0.weight < $1.weight }
    }

    /// Whether the draft is being written to and has few writes from the first of these on. A later
    /// merge then covers more writes with the same commands, and copies their files only once.
    package func isPremature(in state: PinsetState, at now: LogTime) -> Bool {
        guard let current = state.draft(draft),
            let start = current.writes.firstIndex(where: { $0.id == writes[0].id })
        else { return false }
        return current.writes.count - start < Self.busyWriteCount
            && now.millisecondsSinceEpoch < current.updatedAt.millisecondsSinceEpoch
                + Self.quietTime
    }

    /// The upload that writes the merged run.
    package func options(coordinator: PeerID) -> UploadOptions {
        var options = UploadOptions(
            name: "", policy: .combining(writes.map(\.policy)),
            shardLimitByteCount: shardLimitByteCount, coordinator: coordinator,
            expectedByteCount: expectedByteCount)
        options.purpose = .compaction
        options.compresses = compresses
        options.sources = writes.map(\.id)
        return options
    }

    /// The command that removes the draft instead, if the merge has left no change in it.
    package func discard(ifEmpty changeCount: Int) -> Command? {
        guard changeCount == 0, isWholeDraft, dropsRemovals else { return nil }
        return .catalog(.discardDraft(draft, ifSequence: writes.last?.sequence))
    }

    private var weight: Int { writes.reduce(0) { $0 + Self.weight(of: $1) } }

    private var expectedByteCount: Int {
        writes.reduce(0) {
            $0 + min($1.byteCount, copiedShardByteCount) + $1.changeCount * Self.changeByteCount
        }
    }

    private static func weight(of write: DraftWrite) -> Int {
        max(1, write.changeCount + write.byteCount / byteCountPerChange)
    }

    private static func groups(in writes: ArraySlice<DraftWrite>) -> [ArraySlice<DraftWrite>] {
        tiers.groups(ofSizes: writes.map(weight)).map {
            writes.dropFirst($0.lowerBound).prefix($0.count)
        }
    }

    /// An internal draft is never committed, so only a merge frees what was removed from it.
    private static func isIdle(_ draft: Draft, at now: LogTime) -> Bool {
        guard draft.isInternal, draft.writes.count > 1,
            now.millisecondsSinceEpoch >= draft.updatedAt.millisecondsSinceEpoch + idleTime
        else { return false }
        let total = draft.writes.reduce(0) { $0 + $1.changeCount }
        return total <= max(smallDraftChangeCount, 3 * (total - draft.writes[0].changeCount))
    }

    /// The sources of commits, and of merges whose peer is up.
    private static func writesInUse(in state: PinsetState) -> [UploadID] {
        state.allOpenUploads.map(\.options).filter { options in
            options.request?.commitsDraft == true
                || options.purpose == .compaction
                    && state.peer(options.coordinator)?.status == .up
        }.flatMap(\.sources)
    }
}

extension PinsetState {
    /// A late disk may show that a write from before a pending recovery has ended, and a merged write
    /// cannot be divided again.
    func mayMerge(_ write: DraftWrite) -> Bool {
        !isRecoveryPending || write.firstSequence > LogIndex(firstOf: appliedIndex.epoch).rawValue
    }
}
