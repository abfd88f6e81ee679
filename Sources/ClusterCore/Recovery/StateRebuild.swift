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
    /// The disks and data directories that the facts list and the inventory lacks.
    package let unseen: [ClusterFact.Holder]

    /// - Parameters:
    ///   - join: Describes the peer; its capacity must cover all shards.
    ///   - copies: Its shard files, unless there is an inventory.
    ///   - previous: The state that is being replaced, if its tokens are to stay valid.
    ///   - inventory: For a cluster or a daemon with disks, which keep their redundancy.
    ///   - beginsEpoch: False only for a daemon that is held below cluster version 4.
    /// - Throws: `RebuildError` if the state refuses a record.
    package init(
        _ join: PeerJoin, copies: [ShardCopyID] = [], records: [StoredRootRecord],
        facts table: FactTable = FactTable(), backup: PinsetState? = nil,
        previous: PinsetState? = nil, inventory: DiskInventory? = nil, beginsEpoch: Bool = false,
        at now: LogTime
    ) throws {
        // The daemon compares its clock with the cluster time, which must not come from that clock.
        let dated =
            records.compactMap { record in record.file.time.map { (record.file.sequence, $0) } }
            + (backup.map { [($0.appliedIndex, $0.logTime)] } ?? [])
        let clusterTime = table.isEmpty ? now : dated.max { $0.0 < $1.0 }?.1 ?? now
        let time = max(now, clusterTime)
        let facts = try RecoveredFacts(
            table, records: records.map(\.file), backup: backup, at: time)
        let present = inventory?.readable ?? Set(copies.map(\.shard))
        let recovery = try PinRecovery(
            records: records, backup: backup, peer: join.peer, present: present, facts: facts,
            needsCatalog: inventory != nil, at: time)
        let sequence = records.map(\.file.sequence).filter { $0 != .beforeFirst }.max()
        let recorded = records.flatMap(\.file.shards).map(\.generation)
        let usesCompression =
            recovery.pins.contains(where: \.record.options.compresses)
            || records.contains { $0.file.shards.contains(where: \.description.isCompressed) }
        var builder = StateBuilder(
            state: PinsetState(
                rebuildingAfter: sequence ?? .beforeFirst,
                version: inventory != nil || !facts.isEmpty || usesCompression
                    ? 4 : recovery.catalog != nil ? 3 : sequence != nil ? 2 : 1,
                lastGeneration: (recorded + copies.map(\.generation) + [
                    inventory?.lastGeneration ?? 0
                ]).max() ?? 0, backup: backup),
            join: join, inventory: inventory, time: clusterTime,
            generations: Dictionary(grouping: copies, by: \.shard).mapValues {
                $0.map(\.generation)
            })
        if let backup, builder.matches(backup, recovery, copies) {
            // Nothing on disk has changed, so the open uploads in the backup can resume too.
            builder.state = backup
        } else {
            try builder.addHolders()
            try builder.build(recovery)
            try builder.finish(former: facts.holders, at: now)
        }
        if let recorded = table[.cluster, 0], let cluster = facts.cluster {
            let newer = backup.flatMap { $0.appliedIndex > recorded.sequence ? $0 : nil }
            builder.state.resumeModesAndDrains(of: newer.map { ClusterFact($0) } ?? cluster)
        }
        // Without facts, nothing tells which of its tokens were revoked later.
        if let previous, !facts.isEmpty,
            previous.appliedIndex > backup?.appliedIndex ?? .beforeFirst
        {
            builder.state.keepTokens(of: previous)
        }
        if let recorded = table[.cluster, 0], let cluster = facts.cluster {
            let newer = [backup, previous].compactMap(\.self)
                .filter { $0.appliedIndex > recorded.sequence }
                .max { $0.appliedIndex < $1.appliedIndex }
            builder.state.resumeQuotas(of: newer.map { ClusterFact($0) } ?? cluster)
        }
        let unseen = (facts.cluster?.holders ?? []).filter { [state = builder.state] in
            inventory != nil && state.peer($0.id) == nil
        }
        self.unseen = unseen
        if beginsEpoch {
            let complete = backup?.appliedIndex ?? .beforeFirst
            // The clock's fact says nothing about the command at its position.
            let seen =
                records.map(\.file.sequence)
                + table.all.filter { $0.kind != .clock }.map(\.sequence) + [complete]
            var tail = facts.cluster?.tail ?? RecoveryTail()
            if !unseen.isEmpty, let horizon = seen.max() {
                tail.begin(before: horizon, complete: complete, with: facts.spans)
            }
            tail.note(seen: facts.spans)
            builder.state.beginEpoch(
                seen: seen + (facts.cluster?.horizons ?? []), tail: tail,
                deleted: Set(facts.deleted.keys), datasets: facts.datasets.map(\.saved))
        }
        var suspended = SuspendedDeletions(in: &builder.state, at: time)
        suspended.roots.formUnion(recovery.elapsed)
        (state, self.suspended, conflicts) = (builder.state, suspended, recovery.conflicts)
        missing = Set(builder.state.shards(limit: .max).map(\.description.cid)).subtracting(present)
    }

    /// Every data shard that a rebuild from these sources may need.
    package static func shards(
        namedBy records: [StoredRootRecord], backup: PinsetState?
    ) -> [CID: ShardDescription] {
        var shards: [CID: ShardDescription] = [:]
        for shard in backup?.shards(limit: .max) ?? [] {
            shards[shard.description.cid] = shard.description
        }
        for shard in records.lazy.flatMap(\.file.shards) {
            shards[shard.description.cid] = shard.description
        }
        return shards
    }
}

/// Enters recovered pins and their shards into an empty state.
private struct StateBuilder {
    var state: PinsetState
    let join: PeerJoin
    let inventory: DiskInventory?
    let time: LogTime
    /// The generations of each shard on disk.
    let generations: [CID: [Int]]

    func matches(_ backup: PinsetState, _ recovery: PinRecovery, _ copies: [ShardCopyID]) -> Bool {
        let (pins, claims) = (recovery.pins, recovery.catalog?.claims ?? [])
        return hasSameFiles(as: backup, copies)
            && backup.members.map(\.peer) == [join.peer]
            && backup.appliedIndex == state.appliedIndex && backup.savedPins.count == pins.count
            && pins.allSatisfy { backup.savedPin(using: $0.record.upload) == $0 }
            && backup.clusterVersion == state.clusterVersion
            && claims.allSatisfy { backup.claim($0.id) == $0 }
            && (recovery.catalog?.datasets ?? []).allSatisfy { backup.dataset($0.id) == $0 }
            && backup.allDrafts.map(\.writes) == recovery.drafts.map(\.writes)
    }

    private func hasSameFiles(as backup: PinsetState, _ copies: [ShardCopyID]) -> Bool {
        func held(by holder: PeerID) -> Set<ShardCopyID> {
            Set(
                backup.holdings(of: holder).copies.map {
                    ShardCopyID(shard: $0.shard, generation: $0.generation)
                })
        }
        guard let inventory else {
            // The operator may fill an empty directory with shard files before starting the daemon.
            return copies.isEmpty || held(by: join.peer) == Set(copies)
        }
        let disks = Set(inventory.holders).subtracting([join.peer])
        return Set(backup.holders.map(\.peer)).subtracting([join.peer]) == disks
            && disks.union([join.peer]).allSatisfy {
                held(by: $0) == inventory.copies(on: $0)
            }
    }

    mutating func addHolders() throws {
        for command in inventory?.membership ?? [.joinPeer(join)] { try apply(command) }
    }

    /// Gives the allocations of lost data directories to the daemons that have their disks now, and
    /// marks the other daemons as down until they join.
    mutating func finish(former: [ClusterFact.Holder], at now: LogTime) throws {
        guard inventory != nil else { return }
        var successors: [PeerID: PeerID] = [:]
        for holder in former {
            // An unseen server or disk may still turn up.
            successors[holder.id] = successors[holder.id] ?? holder.id
            successors[holder.owner] =
                state.peer(holder.id)?.owner ?? successors[holder.owner] ?? holder.owner
        }
        for record in state.members + state.holders { successors[record.peer] = record.peer }
        state.reassignAllocations { successors[$0] }
        for member in state.members where member.peer != join.peer {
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
            coordinator: join.peer)
        var layerRoots: [UploadID: CID] = [:]
        let attributes = recovery.catalog?.claims.flatMap(\.attributeLayers) ?? []
        for layer in stacked + attributes where !state.knows(layer) {
            try enter(layer, with: plain, from: recovery)
            layerRoots[layer] = recovery.files[layer]?.commit.root
        }
        for copy in state.holdings(of: join.peer).copies
        where inventory == nil && generations[copy.shard] == nil {
            try apply(.markDamaged(join.peer, shard: copy.shard, generation: copy.generation))
        }
        guard var catalog = recovery.catalog else {
            for pin in pins { try state.install(pin) }
            return
        }
        for index in catalog.claims.indices { try makeStandalone(&catalog.claims[index].options) }
        for index in catalog.datasets.indices { makeStandalone(&catalog.datasets[index].policy) }
        try state.install(pins.map(\.record), with: catalog, drafts: drafts, layerRoots: layerRoots)
    }

    /// Opens an upload and seals the recorded shards.
    private mutating func enter(
        _ upload: UploadID, with given: UploadOptions, from recovery: PinRecovery
    ) throws {
        var options = given
        options.expectedByteCount = nil
        // Too few disks may be left for the policy. The pin or the draft supplies it later.
        if inventory != nil { options.policy = try AllocationPolicy() }
        try apply(.openUpload(upload, options))
        let shards = recovery.files[upload]?.shards ?? []
        guard let inventory else { return try seal(shards, of: upload) }
        for shard in shards.map(\.description) {
            try state.install(shard, found: inventory.files(of: shard), in: upload)
        }
    }

    /// Resets a policy from a cluster that one peer cannot satisfy. Policies stay with an inventory.
    private func makeStandalone(_ options: inout UploadOptions) throws {
        if options.coordinator != join.peer, inventory == nil {
            options.policy = try AllocationPolicy()
        }
        options.coordinator = join.peer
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
        inventory != nil
            || redundancy?.scheme == nil && redundancy?.minimumFactor ?? 1 <= 1
                && allocations.allSatisfy { $0 == join.peer }
    }

    private mutating func seal(_ shards: [RootRecordFile.Shard], of upload: UploadID) throws {
        for (number, shard) in shards.enumerated() {
            let description = shard.description
            // The shard may have been stored again since it was recorded.
            let found = generations[description.cid] ?? []
            let generation =
                found.contains(shard.generation)
                ? shard.generation : found.max() ?? shard.generation
            let receipt = Receipt(
                peer: join.peer, storageID: join.storageID, generation: generation,
                fileByteCount: description.fileByteCount)
            try apply(.reserveShard(upload, number: number, byteCount: description.fileByteCount))
            try apply(.sealShard(upload, number: number, description, receipts: [receipt]))
        }
    }

    private mutating func apply(_ command: Command) throws {
        let index = state.appliedIndex.rawValue + 1
        let (outcome, _) = state.apply(
            command, requestID: RequestID(proposerIndex: state.appliedIndex, high: 0, low: index),
            logTime: time, logIndex: LogIndex(rawValue: index))
        if let refusal = outcome.refusal { throw RebuildError.refused(refusal) }
    }
}
