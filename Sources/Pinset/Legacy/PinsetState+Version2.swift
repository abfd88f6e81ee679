import Multiformats
import ShardPlanner

/// Rules that cluster version 3 replaces. They apply until it is active, and to replayed entries.
extension PinsetState {
    /// Whether `dropSurplus` may drop any of a file's copies.
    func hasSurplusInVersion2(_ file: ShardRecord) -> Bool {
        let holders = goodHolders(of: file)
        if holders.count > file.redundancy.targetStrength { return true }
        guard rules.dropsDisallowedFiles, let allowed = peersAllowed(for: file),
            allowed.count >= max(1, file.replicationMin)
        else { return false }
        return allowed.isStrictSubset(of: holders)
    }

    mutating func unpinUnclaimed(_ root: CID) throws(Refusal) -> UnpinnedRoots {
        if let pin = take(root) { return release([pin]) }
        let removed = removals(of: root).compactMap { takeRemoved($0)?.record }
        guard !removed.isEmpty else { throw .notPinned(root) }
        return release(removed)
    }

    mutating func expireUnclaimedPins(at time: LogTime) -> UnpinnedRoots {
        let expired = rootIndex.expiries.prefix { $0.time <= time }.map(\.key).sorted()
        let removed = rootIndex.removalEnds.prefix { $0.time <= time }.map(\.key).sorted()
        let first = release(expired.compactMap { take($0) })
        let second = release(removed.compactMap { takeRemoved($0)?.record })
        return UnpinnedRoots(
            rootCount: first.rootCount + second.rootCount,
            droppedShardCount: first.droppedShardCount + second.droppedShardCount,
            droppedByteCount: first.droppedByteCount + second.droppedByteCount)
    }

    mutating func removeUnclaimedRoot(_ cid: CID, until end: LogTime) throws(Refusal) {
        guard let root = take(cid) else { throw .notPinned(cid) }
        insertRemoved(RemovedRoot(record: root, end: end))
    }

    mutating func restoreUnclaimedRoot(_ cid: CID) throws(Refusal) {
        let removals = removals(of: cid)
        if var pin = roots[cid], let pinned = pin.options.expireAt {
            // It was added again meanwhile, maybe for less time than it was pinned for.
            let end = removals.reduce(pinned) { end, upload in
                UploadOptions.later(end, removedRoots[upload]?.record.options.expireAt)
            }
            pin.options.expireAt = end
            setPin(pin)
        }
        guard roots[cid] == nil else { return }
        guard let upload = removals.last,
            var root = takeRemoved(upload)?.record
        else { throw .notPinned(cid) }
        // An end that has passed would take it away again at once.
        if let end = root.options.expireAt, end <= logTime { root.options.expireAt = nil }
        setPin(root)
    }
}
