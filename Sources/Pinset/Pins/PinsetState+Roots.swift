import Multiformats
import ShardPlanner

/// Visible roots and their ends.
extension PinsetState {
    mutating func unpin(_ root: CID) throws(Refusal) -> Outcome {
        .unpinned(try rules.hasClaims ? deleteClaims(on: root) : unpinUnclaimed(root))
    }

    mutating func expirePins(at time: LogTime) -> Outcome {
        .unpinned(rules.hasClaims ? expireClaims(at: time) : expireUnclaimedPins(at: time))
    }

    mutating func removeRoot(_ cid: CID, until end: LogTime) throws(Refusal) -> Outcome {
        try rules.hasClaims
            ? removeClaims(on: cid, until: end) : removeUnclaimedRoot(cid, until: end)
        return .done
    }

    mutating func restoreRoot(_ cid: CID) throws(Refusal) -> Outcome {
        try rules.hasClaims ? restoreClaims(on: cid) : restoreUnclaimedRoot(cid)
        return .done
    }

    mutating func updatePin(
        _ cid: CID, _ change: PinChange, by caller: PinCaller
    ) throws(Refusal) -> Outcome {
        guard rules.hasClaims else { return try updateUnclaimedPin(cid, change, by: caller) }
        try updateClaims(on: cid, change, by: caller)
        return .done
    }

    package var hasRemovedRoots: Bool { !removedRoots.isEmpty }

    package func isRestorable(_ root: CID) -> Bool { !removals(of: root).isEmpty }

    /// Uploads of a root that can be brought back; the one that stays longest is the last.
    func removals(of root: CID) -> [UploadID] {
        rootIndex.removals[root]?.map(\.key) ?? []
    }

    /// Saves a new or changed pin.
    mutating func setPin(_ pin: RootRecord) {
        _ = take(pin.root)
        rootTable.pin(pin)
        attachLayouts(of: pin, isPinned: true)
        refreshDerived(ofPinned: pin)
    }

    /// Makes a root invisible.
    mutating func take(_ cid: CID) -> RootRecord? {
        guard let root = rootTable.take(cid) else { return nil }
        effects.changes.add(root)
        updateOverheads(ofRoot: cid)
        for upload in root.uploads { updateIndexNeed(of: upload, root: nil) }
        return root
    }

    mutating func insertRemoved(_ removed: RemovedRoot) {
        rootTable.insertRemoved(removed)
        attachLayouts(of: removed.record, isPinned: false)
    }

    mutating func takeRemoved(_ upload: UploadID) -> RemovedRoot? {
        guard let removed = rootTable.takeRemoved(upload) else { return nil }
        effects.changes.add(removed.record)
        return removed
    }

    mutating func release(_ records: [RootRecord]) -> UnpinnedRoots {
        var removed = UnpinnedRoots(
            rootCount: records.count, droppedShardCount: 0, droppedByteCount: 0)
        for upload in records.flatMap(\.uploads) {
            let dropped = releaseManifest(upload)
            removed.droppedShardCount += dropped.shardCount
            removed.droppedByteCount += dropped.byteCount
        }
        return removed
    }

    /// Derives what depends on both a root and its attached layouts.
    mutating func refreshDerived(ofPinned root: RootRecord) {
        indexLeaves(ofClusterDAG: root.clusterDAG)
        updateOverheads(ofRoot: root.root)
        for upload in root.uploads { updateIndexNeed(of: upload, root: root.root) }
    }
}
