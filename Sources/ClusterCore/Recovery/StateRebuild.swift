import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Rebuilds the state of a standalone peer from its root records, its shard files and, if there is
/// one, a backup.
///
/// It reads no shard: a file that exists counts as intact until the next scrub.
package struct StateRebuild {
    package private(set) var state: PinsetState
    /// Roots whose expiry or restore period had elapsed and was discarded.
    package let elapsed: Set<CID>
    private let join: PeerJoin
    private let time: LogTime
    /// The generations of each shard on disk.
    private let generations: [CID: [Int]]

    /// - Parameters:
    ///   - join: Describes the peer; its capacity must cover all shards.
    ///   - copies: The shard files on disk.
    /// - Throws: `RebuildError` if the state refuses a record.
    package init(
        _ join: PeerJoin, copies: [ShardCopyID], records: [StoredRootRecord],
        backup: PinsetState? = nil, at time: LogTime
    ) throws {
        self.join = join
        self.time = time
        generations = Dictionary(grouping: copies, by: \.shard).mapValues { $0.map(\.generation) }
        let recovery = try PinRecovery(
            records: records, backup: backup, peer: join.peer, present: Set(copies.map(\.shard)),
            at: time)
        elapsed = recovery.elapsed
        let sequence = records.compactMap { $0.file.sequenced?.sequence }.max()
        let recorded = records.flatMap(\.file.shards).map(\.generation)
        state = PinsetState(
            rebuildingAfter: sequence ?? .beforeFirst, version: sequence == nil ? 1 : 2,
            lastGeneration: (recorded + copies.map(\.generation)).max() ?? 0, backup: backup)
        if let backup, matches(backup, recovery.pins, copies) {
            // Nothing on disk has changed, so the open uploads in the backup can resume too.
            state = backup
        } else {
            try build(recovery)
        }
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

    private func matches(_ backup: PinsetState, _ pins: [SavedPin], _ copies: [ShardCopyID]) -> Bool
    {
        let held = backup.holdings(of: join.peer).copies.map {
            ShardCopyID(shard: $0.shard, generation: $0.generation)
        }
        // The operator may fill an empty directory with shard files before starting the daemon.
        return (copies.isEmpty || Set(held) == Set(copies))
            && backup.members.map(\.peer) == [join.peer]
            && backup.appliedIndex == state.appliedIndex && backup.savedPins.count == pins.count
            && pins.allSatisfy { backup.savedPin(using: $0.record.upload) == $0 }
    }

    private mutating func build(_ recovery: PinRecovery) throws {
        try apply(.joinPeer(join))
        let pins = try recovery.pins.map(standalone)
        for pin in pins {
            for upload in pin.record.uploads {
                var options = pin.record.options
                options.expectedByteCount = nil
                try apply(.openUpload(upload, options))
                try seal(recovery.files[upload]?.shards ?? [], of: upload)
            }
        }
        for copy in state.holdings(of: join.peer).copies where generations[copy.shard] == nil {
            try apply(.markDamaged(join.peer, shard: copy.shard, generation: copy.generation))
        }
        for pin in pins { try state.install(pin) }
    }

    /// Resets a policy from a cluster that one peer cannot satisfy.
    private func standalone(_ saved: SavedPin) throws -> SavedPin {
        var pin = saved
        let options = pin.record.options
        if options.coordinator != join.peer || options.policy.replicationMin > 1
            || options.policy.userAllocations.contains(where: { $0 != join.peer })
        {
            pin.record.options.coordinator = join.peer
            pin.record.options.policy = try AllocationPolicy()
        }
        return pin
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
