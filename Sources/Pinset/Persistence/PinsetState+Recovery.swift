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
    package mutating func forgetOpenUploads() -> [UploadRecord] {
        let (open, forgotten) = (allOpenUploads, openUploads.union(detached))
        let (earlierDrops, earlierMembers) = (dropTable, allRecords)
        releaseBudget = .max
        for upload in open { discardUpload(upload.id, reason: "") }
        _ = releaseShards()
        regroup()
        dropTable.revert(to: earlierDrops)
        for (member, earlier) in zip(allRecords, earlierMembers) {
            let byteCount = member.droppingByteCount - earlier.droppingByteCount
            holderTable.confirmDrop(byteCount: byteCount, on: member.peer)
        }
        uploadTable.forget(forgotten)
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

    /// Makes the pins whose expiry has elapsed permanent, outside the log.
    ///
    /// A state from a backup does not know whether an expiry was extended later, and would delete
    /// the data as soon as it is used.
    ///
    /// - Returns: The affected claims, and the affected roots of a state without claims.
    package mutating func discardExpiries(elapsedAt time: LogTime) -> (
        claims: Set<ClaimID>, roots: Set<CID>
    ) {
        let due = claims(dueAt: time).filter(\.isLive)
        for var claim in due {
            claim.options.expireAt = nil
            catalog.save(claim)
        }
        settle(due)
        let pins = rootIndex.expiries.prefix { $0.time <= time }.compactMap { roots[$0.key] }
        for var pin in pins {
            pin.options.expireAt = nil
            setPin(pin)
        }
        _ = effects.drain()
        return (Set(due.map(\.id)), Set(pins.map(\.root)))
    }

    /// Gives the removed pins whose undo window has ended a new one, outside the log. The lost state
    /// may have restored them, and their owners could not do so during the outage.
    ///
    /// - Returns: Whether there was one.
    @discardableResult
    package mutating func renewUndoWindows(elapsedAt time: LogTime) -> Bool {
        let due = claims(dueAt: time).filter { !$0.isLive && !$0.isErased }
        for var claim in due {
            claim.renewUndoWindow(elapsedAt: time)
            catalog.save(claim)
        }
        settle(due)
        let unclaimed =
            rules.hasClaims ? [] : Array(rootIndex.removalEnds.prefix { $0.time <= time })
        for var removed in unclaimed.compactMap({ takeRemoved($0.key) }) {
            removed.end = time.renewedUndoEnd
            insertRemoved(removed)
        }
        _ = effects.drain()
        return !due.isEmpty || !unclaimed.isEmpty
    }

    private func claims(dueAt time: LogTime) -> [Claim] {
        catalog.deadlines.prefix { $0.time <= time }.compactMap { claim($0.key) }
    }
}

extension Claim {
    package mutating func renewUndoWindow(elapsedAt time: LogTime) {
        if let end = removal?.until, end <= time, !isErased { removal?.until = time.renewedUndoEnd }
    }
}

extension LogTime {
    /// The end of an undo window that a recovery opens at this time: 24 hours later.
    package var renewedUndoEnd: LogTime {
        LogTime(millisecondsSinceEpoch: millisecondsSinceEpoch + 86_400_000)
    }
}
