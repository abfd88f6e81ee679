import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Rebuilds a state from the root records, facts and shard files on the disks and, if there is one,
/// a backup.
///
/// It reads no shard: a file that exists counts as intact until the next scrub.
package struct StateRebuild {
    package let state: PinsetState
    package let suspended: SuspendedDeletions
    package let conflicts: [RecoveryConflict]
    /// The state's shards that have no readable file.
    package let missing: Set<CID>
    /// The disks and data directories that the facts list and no survey has.
    package let unseen: [ClusterFact.Holder]
    /// Whether all records are of cluster version 1, which wrote none for a removal.
    package let hasUnsequencedRecords: Bool

    /// - Parameters:
    ///   - surveys: That of the recovering server first.
    ///   - previous: The state that is being replaced, if its tokens are to stay valid. Those in
    ///     the surveys always do.
    ///   - version: The cluster version of the state, unless the backup has a later one.
    /// - Throws: `RebuildError` if the state refuses a record.
    package init(
        _ surveys: [ServerSurvey], backup: PinsetState? = nil, previous: PinsetState? = nil,
        version: Int = ClusterVersion.newest, at now: LogTime
    ) throws {
        let (own, inventory) = (surveys[0], DiskInventory(surveys))
        let evidence = try RecordedHistory(surveys, backup: backup, at: now)
        let (records, time) = (evidence.records, max(now, evidence.clusterTime))
        var builder = StateBuilder(
            state: PinsetState(
                rebuildingAfter: .beforeFirst, version: ClusterVersion.newest, lastGeneration: 0,
                backup: nil),
            own: own, inventory: inventory, time: evidence.clusterTime)
        try builder.addHolders()
        let copies = try evidence.copies(on: builder.state.spread, at: time)
        let merge = copies.map {
            RecordMerge($0, at: evidence.clusterTime, strength: evidence.strength(in: inventory))
        }
        let present = Set(inventory.strengths.keys)
        let recovery = try PinRecovery(
            records: records, backup: backup, peer: own.peer, present: present, merge: merge,
            // The disks that it has not seen may have any ID of an earlier epoch.
            lastID: merge == nil ? 0 : Int(LogIndex(firstOf: evidence.nextEpoch).rawValue),
            at: time)

        let generations =
            records.flatMap(\.file.shards).map(\.generation) + [inventory.lastGeneration]
        builder.state = PinsetState(
            rebuildingAfter: records.map(\.file.sequence).max() ?? .beforeFirst,
            version: version,
            lastGeneration: generations.max() ?? 0, backup: backup)
        hasUnsequencedRecords = !records.isEmpty && records.allSatisfy { $0.file.time == nil }
        let (cluster, seen) = (copies?.clusters.last, Set(inventory.holders))
        let isUnseen = { (holder: ClusterFact.Holder) in
            !own.isOnlyHolder && !seen.contains(holder.id)
        }
        unseen = (cluster?.value.holders ?? []).filter(isUnseen)
        if let backup, builder.matches(backup, recovery) {
            // Nothing on disk has changed, so the open uploads in the backup can resume too.
            builder.state = backup
        } else {
            try builder.addHolders()
            try builder.build(recovery)
            try builder.finish(former: copies?.clusters.flatMap(\.value.holders) ?? [], at: now)
            try IndexRecovery(
                records: records.map(\.file) + recovery.files.values,
                parts: surveys.flatMap(\.indexParts)
            ).attach(in: &builder.state, from: inventory, expectsLateDisks: !own.isOnlyHolder)
        }
        var state = builder.state
        if let cluster { state.resumeModesAndDrains(of: cluster.value) }
        let readable = ([previous] + surveys.map(\.tokens)).compactMap(\.self).sorted {
            $0.appliedIndex < $1.appliedIndex
        }
        // Without facts, nothing tells which of their tokens were revoked later.
        if let previous = readable.last, let copies {
            for other in readable where other.appliedIndex > backup?.appliedIndex ?? .beforeFirst {
                state.keepTokens(of: other)
            }
            let limited = ClusterFact(previous).limited
            let isNewer = previous.appliedIndex > cluster?.position ?? .beforeFirst
            let dated = (copies.quotas + limited).filter { $0.quotaPosition != nil }
            state.resumeQuotas(of: (isNewer ? limited : copies.quotas) + dated)
        } else if let copies, cluster != nil {
            state.resumeQuotas(of: copies.quotas)
        }
        state.beginEpoch(
            evidence.nextEpoch,
            covering: evidence.coverage(of: copies, merge?.spans ?? [], isUnseen: isUnseen),
            knownID: 0, deleted: merge?.deleted ?? [], ends: copies?.writes.lastEnds ?? [:])
        suspended = SuspendedDeletions(in: &state, at: time)
        var reported: Set<RecoveryConflict> = []
        (self.state, conflicts) = (
            state, recovery.conflicts.filter { reported.insert($0).inserted }
        )
        missing = Set(state.shards(limit: .max).map(\.description.cid)).subtracting(present)
    }
}

/// Enters recovered pins and their shards into an empty state.
private struct StateBuilder {
    var state: PinsetState
    let own: ServerSurvey
    let inventory: DiskInventory
    let time: LogTime

    func matches(_ backup: PinsetState, _ recovery: PinRecovery) -> Bool {
        let (pins, catalog) = (recovery.pins, recovery.catalog)
        guard hasSameFiles(as: backup), backup.members.map(\.peer) == [own.peer],
            backup.appliedIndex == state.appliedIndex
        else { return false }
        guard backup.rules.hasClaims else {
            return Set(backup.savedPins.flatMap(\.record.uploads))
                == Set(pins.flatMap(\.record.uploads))
        }
        return backup.savedPins.count == pins.count
            && pins.allSatisfy { backup.savedPin(using: $0.record.upload) == $0 }
            && catalog.claims.allSatisfy { backup.claim($0.id) == $0 }
            && catalog.datasets.allSatisfy { backup.dataset($0.id) == $0 }
            && backup.allDrafts.map(\.writes) == recovery.drafts.map(\.writes)
    }

    private func hasSameFiles(as backup: PinsetState) -> Bool {
        // The operator may fill an empty directory with shard files before starting the daemon.
        if own.isOnlyHolder, inventory.strengths.isEmpty { return true }
        return Set(backup.holders.map(\.peer) + [own.peer]) == Set(inventory.holders)
            && inventory.holders.allSatisfy { holder in
                let held = backup.holdings(of: holder).copies.map {
                    ShardCopyID(shard: $0.shard, generation: $0.generation)
                }
                return Set(held) == inventory.copies(on: holder)
            }
    }

    mutating func addHolders() throws {
        for command in inventory.membership { try apply(command) }
    }

    /// Gives the allocations of lost data directories to the daemons that have their disks now, and
    /// marks the other daemons as down until they join.
    mutating func finish(former: [ClusterFact.Holder], at now: LogTime) throws {
        if own.isOnlyHolder { return }
        var successors: [PeerID: PeerID] = [:]
        for holder in former {
            // An unseen server or disk may still turn up.
            successors[holder.id] = successors[holder.id] ?? holder.id
            successors[holder.owner] =
                state.peer(holder.id)?.owner ?? successors[holder.owner] ?? holder.owner
        }
        for record in state.members + state.holders { successors[record.peer] = record.peer }
        state.reassignAllocations { successors[$0] }
        for member in state.members where member.peer != own.peer {
            try apply(.setPeerStatus(member.peer, .down(since: now)))
        }
    }

    mutating func build(_ recovery: PinRecovery) throws {
        var pins = recovery.pins
        for index in pins.indices { try makeStandalone(&pins[index].record.options) }
        var drafts = recovery.drafts
        for index in drafts.indices { try makeStandalone(&drafts[index]) }
        let stacked =
            pins.flatMap(\.record.layouts).flatMap(\.layers)
            + drafts.flatMap(\.writes).flatMap(\.layers)
        for pin in pins {
            for layout in pin.record.layouts where layout.layers.isEmpty {
                try enter(layout.upload, with: pin.record.options, from: recovery)
            }
        }
        let plain = UploadOptions(
            name: "", policy: try AllocationPolicy(), shardLimitByteCount: nil,
            coordinator: own.peer)
        var layerRoots: [UploadID: CID] = [:]
        let attributes = recovery.catalog.claims.flatMap(\.attributeLayers)
        for layer in stacked + attributes where !state.knows(layer) {
            try enter(layer, with: plain, from: recovery)
            layerRoots[layer] = recovery.files[layer]?.commit.root
        }
        for copy in own.isOnlyHolder ? state.holdings(of: own.peer).copies : []
        where inventory.strengths[copy.shard] == nil {
            try apply(.markDamaged(own.peer, shard: copy.shard, generation: copy.generation))
        }
        var catalog = recovery.catalog
        for index in catalog.claims.indices { try makeStandalone(&catalog.claims[index].options) }
        for index in catalog.datasets.indices { makeStandalone(&catalog.datasets[index].policy) }
        try state.install(pins.map(\.record), with: catalog, drafts: drafts, layerRoots: layerRoots)
    }

    /// Opens an upload and enters the recorded shards with their files.
    private mutating func enter(
        _ upload: UploadID, with given: UploadOptions, from recovery: PinRecovery
    ) throws {
        var options = given
        options.expectedByteCount = nil
        // Too few disks may be left for the policy. The pin or the draft supplies it later.
        options.policy = try AllocationPolicy()
        try apply(.openUpload(upload, options))
        for shard in recovery.files[upload]?.shards ?? [] {
            var found = inventory.files(of: shard.description)
            if own.isOnlyHolder, found.replicas.isEmpty {
                // It is listed as damaged, so that the scrubber accepts the file if it turns up.
                found.replicas = [
                    Receipt(
                        peer: own.peer, storageID: own.holders[0].storageID,
                        generation: shard.generation,
                        fileByteCount: shard.description.fileByteCount)
                ]
            }
            try state.install(shard.description, found: found, in: upload)
        }
    }

    /// Resets a policy from a cluster that a single holder cannot satisfy.
    private func makeStandalone(_ options: inout UploadOptions) throws {
        if options.coordinator != own.peer, own.isOnlyHolder {
            options.policy = try AllocationPolicy()
        }
        options.coordinator = own.peer
        try makeStandalone(&options.policy)
    }

    private func makeStandalone(_ policy: inout AllocationPolicy) throws {
        guard !isStandalone(policy.redundancy, on: policy.userAllocations) else { return }
        policy = try AllocationPolicy()
    }

    private func makeStandalone(_ draft: inout Draft) throws {
        for index in draft.writes.indices {
            try makeStandalone(&draft.writes[index].policy)
            guard var deferred = draft.writes[index].deferred else { continue }
            makeStandalone(&deferred)
            draft.writes[index].deferred = deferred
        }
    }

    private func makeStandalone(_ policy: inout DatasetPolicy) {
        if !isStandalone(policy.redundancy, on: policy.allocations) {
            (policy.redundancy, policy.allocations) = (nil, [])
        }
    }

    private func isStandalone(_ redundancy: Redundancy?, on allocations: [PeerID]) -> Bool {
        !own.isOnlyHolder
            || redundancy?.scheme == nil && redundancy?.minimumFactor ?? 1 <= 1
                && allocations.allSatisfy { $0 == own.peer }
    }

    private mutating func apply(_ command: Command) throws {
        let index = state.appliedIndex.rawValue + 1
        let (outcome, _) = state.apply(
            command, requestID: RequestID(proposerIndex: state.appliedIndex, high: 0, low: index),
            logTime: time, logIndex: LogIndex(rawValue: index))
        if let refusal = outcome.refusal { throw RebuildError.refused(refusal) }
    }
}
