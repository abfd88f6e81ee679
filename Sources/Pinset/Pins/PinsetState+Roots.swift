import Multiformats
import ShardPlanner

/// Visible roots and their ends.
extension PinsetState {
    mutating func unpin(_ root: CID) throws(Refusal) -> Outcome {
        if roots[root] != nil { return .unpinned(remove([root])) }
        let removed = removals(of: root)
        guard !removed.isEmpty else { throw .notPinned(root) }
        return .unpinned(drop(removed))
    }

    mutating func expirePins(at time: LogTime) -> Outcome {
        let expired = rootIndex.expiries.prefix { $0.time <= time }.map(\.key).sorted()
        let removed = rootIndex.removalEnds.prefix { $0.time <= time }.map(\.key).sorted()
        let (first, second) = (remove(expired), drop(removed))
        return .unpinned(
            UnpinnedRoots(
                rootCount: first.rootCount + second.rootCount,
                droppedShardCount: first.droppedShardCount + second.droppedShardCount,
                droppedByteCount: first.droppedByteCount + second.droppedByteCount))
    }

    mutating func removeRoot(_ cid: CID, until end: LogTime) throws(Refusal) -> Outcome {
        guard let root = take(cid) else { throw .notPinned(cid) }
        insertRemoved(RemovedRoot(record: root, end: end))
        return .done
    }

    mutating func restoreRoot(_ cid: CID) throws(Refusal) -> Outcome {
        let removals = removals(of: cid)
        if var pin = roots[cid], let pinned = pin.options.expireAt {
            // It was added again meanwhile, maybe for less time than it was pinned for.
            let end = removals.reduce(pinned) { end, upload in
                UploadOptions.later(end, removedRoots[upload]?.record.options.expireAt)
            }
            pin.options.expireAt = end
            setPin(pin)
        }
        guard roots[cid] == nil else { return .done }
        guard let upload = removals.last,
            var root = takeRemoved(upload)?.record
        else { throw .notPinned(cid) }
        // An end that has passed would take it away again at once.
        if let end = root.options.expireAt, end <= logTime { root.options.expireAt = nil }
        setPin(root)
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
        roots[pin.root] = pin
        dirty.roots.append(pin.root)
        addToIndexes(pin)
        attachLayouts(of: pin, isPinned: true)
    }

    /// Makes a root invisible.
    private mutating func take(_ cid: CID) -> RootRecord? {
        guard let root = roots.removeValue(forKey: cid) else { return nil }
        dirty.roots.append(cid)
        effects.changes.add(root)
        removeFromIndexes(root)
        return root
    }

    mutating func insertRemoved(_ removed: RemovedRoot) {
        removedRoots[removed.record.upload] = removed
        dirty.removedRoots.append(removed.record.upload)
        rootIndex.insert(removed)
        attachLayouts(of: removed.record, isPinned: false)
    }

    mutating func takeRemoved(_ upload: UploadID) -> RemovedRoot? {
        guard let removed = removedRoots.removeValue(forKey: upload) else { return nil }
        dirty.removedRoots.append(upload)
        effects.changes.add(removed.record)
        rootIndex.remove(removed)
        return removed
    }

    private mutating func remove(_ ended: [CID]) -> UnpinnedRoots {
        release(ended.compactMap { take($0) })
    }

    private mutating func drop(_ removed: [UploadID]) -> UnpinnedRoots {
        release(removed.compactMap { takeRemoved($0)?.record })
    }

    private mutating func release(_ records: [RootRecord]) -> UnpinnedRoots {
        var removed = UnpinnedRoots(
            rootCount: records.count, droppedShardCount: 0, droppedByteCount: 0)
        for upload in records.flatMap(\.uploads) {
            let dropped = releaseManifest(upload)
            removed.droppedShardCount += dropped.shardCount
            removed.droppedByteCount += dropped.byteCount
        }
        return removed
    }

    mutating func addToIndexes(_ root: RootRecord) {
        rootIndex.insert(root, shardCount: distinctShardCount(of: root))
        let others = rootsOfClusterDAG[root.clusterDAG] ?? []
        rootsOfClusterDAG[root.clusterDAG] = (others + [root.root]).sorted()
        indexLeaves(ofClusterDAG: root.clusterDAG)
        updateOverheads(ofRoot: root.root)
        for upload in root.uploads { updateIndexNeed(of: upload, root: root.root) }
    }

    private func distinctShardCount(of root: RootRecord) -> Int {
        let layouts = root.permanentLayouts
        if layouts.count == 1 { return manifests[root.upload]?.entries.count ?? 0 }
        return Set(layouts.flatMap { shardCIDs(ofUpload: $0.upload) }).count
    }

    private mutating func removeFromIndexes(_ root: RootRecord) {
        rootIndex.remove(root, shardCount: distinctShardCount(of: root))
        updateOverheads(ofRoot: root.root)
        for upload in root.uploads { unindexedLayouts.remove(upload) }
        let others = (rootsOfClusterDAG[root.clusterDAG] ?? []).filter { $0 != root.root }
        rootsOfClusterDAG[root.clusterDAG] = others.isEmpty ? nil : others
        if others.isEmpty { clusterDAGLeaves[root.clusterDAG] = nil }
    }
}
