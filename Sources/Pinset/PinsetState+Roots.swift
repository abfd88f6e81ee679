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
        let expired = sortedRoots.filter { root in
            (roots[root]?.options.expireAt).map { $0 <= time } ?? false
        }
        let removed = removedRoots.filter { $1.end <= time }.keys.sorted()
        let (first, second) = (remove(expired), drop(removed))
        return .unpinned(
            UnpinnedRoots(
                rootCount: first.rootCount + second.rootCount,
                droppedShardCount: first.droppedShardCount + second.droppedShardCount,
                droppedByteCount: first.droppedByteCount + second.droppedByteCount))
    }

    mutating func removeRoot(_ cid: CID, until end: LogTime) throws(Refusal) -> Outcome {
        guard let root = take(cid) else { throw .notPinned(cid) }
        removedRoots[root.upload] = RemovedRoot(record: root, end: end)
        dirty.removedRoots.append(root.upload)
        return .done
    }

    mutating func restoreRoot(_ cid: CID) throws(Refusal) -> Outcome {
        let removals = removals(of: cid)
        if let pinned = roots[cid]?.options.expireAt {
            // It was added again meanwhile, maybe for less time than it was pinned for.
            let end = removals.reduce(pinned) { end, upload in
                UploadOptions.later(end, removedRoots[upload]?.record.options.expireAt)
            }
            roots[cid]?.options.expireAt = end
            dirty.roots.append(cid)
        }
        guard roots[cid] == nil else { return .done }
        guard let upload = removals.last,
            var root = removedRoots.removeValue(forKey: upload)?.record
        else { throw .notPinned(cid) }
        dirty.removedRoots.append(upload)
        // An end that has passed would take it away again at once.
        if let end = root.options.expireAt, end <= logTime { root.options.expireAt = nil }
        roots[cid] = root
        dirty.roots.append(cid)
        addRoot(cid, clusterDAG: root.clusterDAG)
        return .done
    }

    /// Uploads of a root that can be brought back; the one that stays longest is the last.
    private func removals(of root: CID) -> [UploadID] {
        removedRoots.filter { $1.record.root == root }
            .sorted { ($0.value.end, $0.key) < ($1.value.end, $1.key) }.map(\.key)
    }

    /// Makes a root invisible.
    private mutating func take(_ cid: CID) -> RootRecord? {
        guard let root = roots.removeValue(forKey: cid) else { return nil }
        dirty.roots.append(cid)
        sortedRoots.remove(at: sortedRoots.partitionPoint { $0 < cid })
        removeFromIndexes(root)
        return root
    }

    private mutating func remove(_ ended: [CID]) -> UnpinnedRoots {
        release(ended.compactMap { take($0) })
    }

    private mutating func drop(_ removed: [UploadID]) -> UnpinnedRoots {
        dirty.removedRoots += removed
        return release(removed.compactMap { removedRoots.removeValue(forKey: $0)?.record })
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

    mutating func addRoot(_ root: CID, clusterDAG: CID) {
        let index = sortedRoots.partitionPoint { $0 < root }
        if index == sortedRoots.count || sortedRoots[index] != root {
            sortedRoots.insert(root, at: index)
        }
        let others = rootsOfClusterDAG[clusterDAG] ?? []
        rootsOfClusterDAG[clusterDAG] = (others + [root]).sorted()
        indexLeaves(ofClusterDAG: clusterDAG)
        if let name = roots[root]?.options.name, !name.isEmpty {
            rootsByName[name, default: []].insert(root)
        }
    }

    mutating func removeFromIndexes(_ root: RootRecord) {
        let name = root.options.name
        rootsByName[name]?.remove(root.root)
        if rootsByName[name]?.isEmpty == true { rootsByName[name] = nil }
        let others = (rootsOfClusterDAG[root.clusterDAG] ?? []).filter { $0 != root.root }
        rootsOfClusterDAG[root.clusterDAG] = others.isEmpty ? nil : others
        if others.isEmpty { clusterDAGLeaves[root.clusterDAG] = nil }
    }
}
