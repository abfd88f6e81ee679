import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Decides which local files a peer deletes, keeps and serves.
///
/// Change sets only select what to examine. Every decision is derived from the state, and startup
/// examines everything, so a crash at any point loses no work.
package struct ReconcileWorkflow: Sendable {
    let peer: PeerID
    private let auditSliceCount: Int
    /// Generations of unlisted files whose shards lack replicas, mostly from before this peer was
    /// removed from the cluster.
    var kept: [CID: Set<Int>] = [:]
    /// During a recovery, files stay unless a user has deleted their data with `--now`. Request a
    /// full check after clearing it.
    var holdsFiles = false
    private var hasStarted = false
    private var dirtyShards: Set<CID> = []
    private var dirtyRecords: Set<UploadID> = []
    private var dirtyFiles: Set<ShardCopyID> = []
    private var needsFullCheck = true
    /// Drops that have begun and are not confirmed yet.
    private var dropping: Set<DroppedShard> = []
    private var postponedShards: Set<CID> = []
    private var postponedRecords: Set<UploadID> = []
    private var postponedFiles: Set<ShardCopyID> = []
    private var isFullCheckPostponed = false
    /// Takes effect at the next check, so that it covers what the current one postpones.
    private var isRetryDue = false
    private var auditCursor: CID?

    /// - Parameter auditSliceCount: Holdings examined per `audit` event.
    package init(peer: PeerID, auditSliceCount: Int = 256) {
        self.peer = peer
        self.auditSliceCount = auditSliceCount
    }

    /// Unlisted files that repair may adopt.
    package var keptCopies: Set<ShardCopyID> { Set(kept.keys.flatMap { keptCopies(of: $0) }) }

    /// Shards and files that await a decision, a deletion or a retry.
    package var backlog: Int {
        dirtyShards.count + dropping.count + postponedShards.count + postponedFiles.count
    }

    /// The changes that concern a disk's files, or `nil` if there are none.
    ///
    /// - Parameter listed: The changed shards that the state lists on this disk.
    package func part(of changes: ChangeSet, listed: Set<CID>, in state: PinsetState) -> ChangeSet?
    {
        var part = changes
        part.shards = listed.union(kept.keys.filter(changes.shards.contains))
        if state.peer(peer)?.droppingByteCount != 0 {
            part.shards.formUnion(
                changes.shards.filter { state.pendingDrop(of: $0, on: peer) != nil })
        }
        return part.shards.isEmpty && (kept.isEmpty || !changes.membership) ? nil : part
    }

    /// Whether readers may be served from a local file.
    package static func isPublishable(
        _ copy: ShardCopyID, on peer: PeerID, in state: PinsetState
    ) -> Bool {
        state.shard(copy.shard)?.copy(on: peer)?.generation == copy.generation
            && state.isNeededByRoot(copy.shard)
    }

    /// Whether an upload is neither open nor used by a pin, a stack or a draft.
    package static func isRecordUnused(_ upload: UploadID, in state: PinsetState) -> Bool {
        state.upload(upload)?.isWritable != true && !state.needsRecord(upload)
    }

    package mutating func step(_ event: Event, in state: PinsetState) -> [Action] {
        switch event {
        case .started(let files, let claimed, let time, let isStateNew):
            hasStarted = true
            return sweep(files, claimed: claimed, at: time, isStateNew: isStateNew, in: state)
        case .check(let activity):
            let files = hasStarted ? checkFiles(activity, in: state) : []
            return files + checkUploads(activity, in: state)
        case .released(let copy, let lastClaim, let others):
            return release(copy, lastClaim: lastClaim, others: others, in: state)
        case .dropped(let drop): return [.confirm(drop)]
        case .confirmed(let drop): dropping.remove(drop)
        case .changed(let changes): note(changes)
        case .retry: isRetryDue = true
        case .audit: audit(state)
        case .postponed(let action): postpone(action)
        case .renamed(let copy, let renamed):
            if kept[copy.shard]?.remove(copy.generation) != nil {
                kept[copy.shard]?.insert(renamed.generation)
            }
        }
        return []
    }

    // MARK: Selecting work

    mutating func note(_ changes: ChangeSet?) {
        guard let changes else {
            needsFullCheck = true
            return
        }
        dirtyShards.formUnion(changes.shards)
        dirtyRecords.formUnion(changes.layouts)
        dirtyRecords.formUnion(changes.endedUploads)
        dirtyRecords.formUnion(changes.endedClaimRecords)
        if changes.membership { dirtyShards.formUnion(kept.keys) }
    }

    private mutating func postpone(_ action: Action) {
        switch action {
        case .drop(let drop, _), .confirm(let drop):
            dropping.remove(drop)
            postponedShards.insert(drop.shard)
        case .remove(let copy, _), .reassess(let copy): postponedFiles.insert(copy)
        case .publish(let copies): postponedShards.formUnion(copies.map(\.shard))
        case .removeRecords(let uploads): postponedRecords.formUnion(uploads)
        case .publishAll, .removeUnusedRecords: isFullCheckPostponed = true
        // Every check derives these again.
        case .propose, .releaseUpload: break
        // Their failure stops the startup.
        case .suspect, .rename, .reportKept, .removeUnknown, .setAside: break
        }
    }

    private mutating func retry() {
        dirtyShards.formUnion(postponedShards)
        dirtyRecords.formUnion(postponedRecords)
        dirtyFiles.formUnion(postponedFiles)
        needsFullCheck = needsFullCheck || isFullCheckPostponed
        (postponedShards, postponedRecords, postponedFiles) = ([], [], [])
        isFullCheckPostponed = false
        isRetryDue = false
    }

    private mutating func audit(_ state: PinsetState) {
        isRetryDue = true
        let slice = state.copies(on: peer, after: auditCursor, limit: auditSliceCount)
        dirtyShards.formUnion(slice.map(\.shard))
        auditCursor = slice.count < auditSliceCount ? nil : slice.last?.shard
        if auditCursor == nil { needsFullCheck = true }
    }

    // MARK: Checks

    private mutating func checkFiles(_ activity: Activity, in state: PinsetState) -> [Action] {
        if isRetryDue { retry() }
        let isFull = needsFullCheck
        if isFull {
            dirtyShards.formUnion(state.pendingDrops(of: peer).map(\.shard))
            dirtyShards.formUnion(kept.keys)
        }
        let shards = dirtyShards.sorted()
        for shard in shards
        where !holdsFiles && kept[shard] != nil && !state.lacksCopy(of: shard, on: peer) {
            dirtyFiles.formUnion(keptCopies(of: shard))
            kept[shard] = nil
        }
        let drops = beginDrops(among: shards, reads: activity.rootsBeingRead, in: state)
        // A root's new shards must be findable and recorded before its previous ones are deleted.
        var actions = isFull || !drops.isEmpty ? [.publishAll] : publication(of: shards, in: state)
        // Records belong to the daemon. A disk attends to them only for the sake of its drops.
        if state.peer(peer)?.isMember != false || !drops.isEmpty {
            actions += isFull ? [.removeUnusedRecords] : recordRemoval(in: state)
        }
        actions += drops
        actions += dirtyFiles.inFileOrder.map { Action.reassess($0) }
        (dirtyShards, dirtyRecords, dirtyFiles) = ([], [], [])
        needsFullCheck = false
        return actions
    }

    private mutating func beginDrops(
        among shards: [CID], reads: Set<CID>, in state: PinsetState
    ) -> [Action] {
        let pinned = reads.filter { state.root($0) != nil }
        var actions: [Action] = []
        for shard in shards {
            guard let pending = state.pendingDrop(of: shard, on: peer),
                !holdsFiles || state.isErasure(pending.generation)
            else { continue }
            let drop = DroppedShard(shard: shard, generation: pending.generation)
            guard dropping.insert(drop).inserted else { continue }
            postponedShards.remove(shard)
            // A read of a pinned root cannot depend on a shard that no root uses.
            actions.append(.drop(drop, ignoringReadsOf: state.isNeededByRoot(shard) ? [] : pinned))
        }
        return actions
    }

    private func publication(of shards: [CID], in state: PinsetState) -> [Action] {
        let copies = shards.compactMap { shard -> ShardCopyID? in
            guard let copy = state.shard(shard)?.copy(on: peer), state.isNeededByRoot(shard)
            else { return nil }
            return ShardCopyID(shard: shard, generation: copy.generation)
        }
        return copies.isEmpty ? [] : [.publish(copies)]
    }

    private func recordRemoval(in state: PinsetState) -> [Action] {
        let unused = dirtyRecords.filter { Self.isRecordUnused($0, in: state) }
        return unused.isEmpty ? [] : [.removeRecords(unused.sorted())]
    }

    private func checkUploads(_ activity: Activity, in state: PinsetState) -> [Action] {
        let ended = activity.receivedUploads.filter { state.upload($0)?.isWritable != true }
        // A daemon also aborts the repairs of its disks, which may be offline.
        let orphans = state.allOpenUploads.filter { upload in
            let coordinator = upload.options.coordinator
            return (coordinator == peer || state.peer(coordinator)?.owner == peer)
                && upload.isWritable && !activity.liveUploads.contains(upload.id)
        }
        let reason = "the daemon stopped, or lost the log, during the upload"
        return ended.sorted().map { Action.releaseUpload($0) }
            + orphans.map { Action.propose($0.abandonment(reason: reason)) }
    }

    // MARK: Unclaimed files

    private mutating func release(
        _ copy: ShardCopyID, lastClaim: UInt64, others: [ShardCopyID: UInt64], in state: PinsetState
    ) -> [Action] {
        // The files of a removed peer are assessed when it rejoins.
        guard state.peer(peer) != nil else { return [] }
        // A listed file supersedes the other generations of its shard.
        let isListed = state.shard(copy.shard)?.copy(on: peer)?.generation == copy.generation
        let unlisted = isListed ? others : [copy: lastClaim]
        var actions: [Action] = []
        for (file, claim) in unlisted.sorted(by: { $0.key.generation < $1.key.generation }) {
            if state.isDropPending(of: file.shard, on: peer, above: file.generation) {
                // The drop deletes it, after the reads that have it open.
                dirtyShards.insert(file.shard)
            } else if holdsFiles || mayBeNeeded(file, in: state) {
                kept[file.shard, default: []].insert(file.generation)
            } else {
                actions.append(.remove(file, lastClaim: claim))
            }
        }
        return actions
    }

    private func mayBeNeeded(_ file: ShardCopyID, in state: PinsetState) -> Bool {
        kept[file.shard]?.contains(file.generation) == true
            ? state.lacksCopy(of: file.shard, on: peer) : state.lacksGoodCopy(file.shard)
    }

    private func keptCopies(of shard: CID) -> [ShardCopyID] {
        (kept[shard] ?? []).map { ShardCopyID(shard: shard, generation: $0) }
    }
}
