import Multiformats
import ShardPlanner

/// Queries and offline changes for recovery.
extension PinsetState {
    /// The bytes on all peers that only removed, restorable pins hold. Fragment padding is omitted.
    package var removedByteCount: Int {
        let groups = placements.unpinnedGroups.filter {
            $0.placement.kind == .data && $0.placement.isCommitted && !$0.placement.isInOpenUpload
        }
        return groups.reduce(into: 0) { sum, group in
            guard group.uses.keys.contains(where: { !roots(ofLayer: $0, limit: 1).isEmpty }) else {
                return
            }
            let size = group.total.fileByteCount
            for _ in group.placement.replicas { sum.addClamping(size) }
            for coding in group.placement.codings {
                for _ in coding.fragments.joined() {
                    sum.addClamping(size / coding.scheme.dataCount)
                }
            }
        }
    }

    /// Removes every trace of the open uploads, and of the layouts that no pin has, outside the log.
    ///
    /// An upload that was open during a backup may have committed since. Aborting it would delete its
    /// shards and root record, whereas peers set aside the files that the state does not know.
    ///
    /// - Returns: The uploads of clients among them.
    package mutating func forgetOpenUploads() throws(Refusal) -> [UploadRecord] {
        let (open, forgotten) = (allOpenUploads, openUploads.union(detached))
        let (earlierDrops, earlierMembers) = (drops, allRecords)
        releaseBudget = .max
        for upload in open { try abortUpload(upload.id, reason: "") }
        _ = releaseShards()
        regroup()
        drops = earlierDrops
        for member in earlierMembers {
            updatePeer(member.peer) { $0.droppingByteCount = member.droppingByteCount }
        }
        for id in forgotten { uploads[id] = nil }
        endedUploads.removeAll(where: forgotten.contains)
        _ = effects.drain()
        return open.filter { $0.options.purpose == .content }
    }

    /// Turns off the retention rules that would remove a version now, outside the log.
    ///
    /// A recovered state may lack later tags and changes to the rules, and may have revived versions.
    ///
    /// - Returns: The affected datasets with their previous rules.
    package mutating func suspendRetention() -> [Dataset] {
        let affected = datasetsWithRetention.compactMap { dataset($0) }.filter {
            !retentionVerdicts(for: $0.id, $0.policy.retention, offline: []).allSatisfy(\.isKept)
        }
        for var dataset in affected {
            dataset.policy.retention = Retention()
            catalog.save(dataset)
        }
        return affected
    }

    /// Pins the roots whose expiry or restore period has elapsed permanently, outside the log.
    ///
    /// A state from a backup does not know whether a deadline was extended later, and would delete
    /// the data as soon as it is used.
    ///
    /// - Returns: The affected roots, ascending.
    package mutating func discardDeadlines(elapsedAt time: LogTime) -> [CID] {
        let due = catalog.deadlines.prefix { $0.time <= time }.compactMap { claim($0.key) }
        restore(due)
        for var claim in due.compactMap({ claim($0.id) }) {
            if claim.options.expireAt.map({ $0 <= time }) == true { claim.options.expireAt = nil }
            catalog.save(claim)
        }
        settle(due)
        var revived = Set(due.map(\.root))
        // Of several removals of one root, the last is restored.
        for removal in Array(rootIndex.removalEnds.prefix { $0.time <= time }).reversed() {
            guard let root = removedRoots[removal.key]?.record.root, roots[root] == nil,
                let pin = takeRemoved(removal.key)?.record
            else { continue }
            setPin(pin)
            revived.insert(root)
        }
        for expiry in Array(rootIndex.expiries.prefix { $0.time <= time }) {
            guard var pin = roots[expiry.key] else { continue }
            pin.options.expireAt = nil
            setPin(pin)
            revived.insert(pin.root)
        }
        _ = effects.drain()
        return revived.sorted()
    }
}
