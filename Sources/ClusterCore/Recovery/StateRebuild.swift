import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Rebuilds the state of a standalone peer from its root records, its shard files and, if there is
/// one, a backup.
///
/// It reads no shard: a file that exists counts as intact until the next scrub.
package struct StateRebuild {
    package let state: PinsetState
    package let suspended: SuspendedDeletions
    package let conflicts: [RecoveryConflict]

    /// - Parameters:
    ///   - join: Describes the peer; its capacity must cover all shards.
    ///   - copies: The shard files on disk.
    /// - Throws: `RebuildError` if the state refuses a record.
    package init(
        _ join: PeerJoin, copies: [ShardCopyID], records: [StoredRootRecord],
        backup: PinsetState? = nil, at time: LogTime
    ) throws {
        let recovery = try PinRecovery(
            records: records, backup: backup, peer: join.peer, present: Set(copies.map(\.shard)),
            at: time)
        let sequence = records.map(\.file.sequence).filter { $0 != .beforeFirst }.max()
        let recorded = records.flatMap(\.file.shards).map(\.generation)
        var builder = StateBuilder(
            state: PinsetState(
                rebuildingAfter: sequence ?? .beforeFirst,
                version: recovery.catalog != nil ? 3 : sequence != nil ? 2 : 1,
                lastGeneration: (recorded + copies.map(\.generation)).max() ?? 0, backup: backup),
            join: join, time: time,
            generations: Dictionary(grouping: copies, by: \.shard).mapValues {
                $0.map(\.generation)
            })
        if let backup, builder.matches(backup, recovery, copies) {
            // Nothing on disk has changed, so the open uploads in the backup can resume too.
            builder.state = backup
        } else {
            try builder.build(recovery)
        }
        var suspended = SuspendedDeletions(in: &builder.state, at: time)
        suspended.roots.formUnion(recovery.elapsed)
        (state, self.suspended, conflicts) = (builder.state, suspended, recovery.conflicts)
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
    let time: LogTime
    /// The generations of each shard on disk.
    let generations: [CID: [Int]]

    func matches(_ backup: PinsetState, _ recovery: PinRecovery, _ copies: [ShardCopyID]) -> Bool {
        let (pins, claims) = (recovery.pins, recovery.catalog?.claims ?? [])
        let held = backup.holdings(of: join.peer).copies.map {
            ShardCopyID(shard: $0.shard, generation: $0.generation)
        }
        // The operator may fill an empty directory with shard files before starting the daemon.
        return (copies.isEmpty || Set(held) == Set(copies))
            && backup.members.map(\.peer) == [join.peer]
            && backup.appliedIndex == state.appliedIndex && backup.savedPins.count == pins.count
            && pins.allSatisfy { backup.savedPin(using: $0.record.upload) == $0 }
            && backup.clusterVersion == state.clusterVersion
            && claims.allSatisfy { backup.claim($0.id) == $0 }
            && backup.allDrafts.map(\.writes) == recovery.drafts.map(\.writes)
    }

    mutating func build(_ recovery: PinRecovery) throws {
        try apply(.joinPeer(join))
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
        for layer in stacked where !state.knows(layer) {
            try enter(layer, with: plain, from: recovery)
            layerRoots[layer] = recovery.files[layer]?.commit.root
        }
        for copy in state.holdings(of: join.peer).copies where generations[copy.shard] == nil {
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
        try apply(.openUpload(upload, options))
        try seal(recovery.files[upload]?.shards ?? [], of: upload)
    }

    /// Resets a policy from a cluster that one peer cannot satisfy.
    private func makeStandalone(_ options: inout UploadOptions) throws {
        if options.coordinator != join.peer
            || !isStandalone(options.policy.redundancy, on: options.policy.userAllocations)
        {
            options.coordinator = join.peer
            options.policy = try AllocationPolicy()
        }
    }

    private func makeStandalone(_ draft: inout Draft) throws {
        for (index, write) in draft.writes.enumerated()
        where !isStandalone(write.policy.redundancy, on: write.policy.userAllocations) {
            draft.writes[index].policy = try AllocationPolicy()
        }
        for index in draft.writes.indices {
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
        redundancy?.scheme == nil && redundancy?.minimumFactor ?? 1 <= 1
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
