import Logging
import Multiformats
import NIOCore
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// Gives shards new copies when peers are lost or drained, moves copies from full peers to empty ones when it is
/// asked to, and ends uploads whose coordinator is lost.
///
/// Every peer looks after the shards of which it has the first live copy, and after those whose earlier holders got
/// nowhere. A copy is made as an upload of that one shard which ends without a root: so it is reserved, verified,
/// receipted and counted as any other, and what goes wrong half-way is cleaned up as with any other. Of what two holders
/// copy at once, the second copy is dropped when it is sealed. A copy too many, which a peer that comes back may bring
/// and a move makes, ends once another holder has read its own.
package final class Repairer: Sendable {
    /// Time between two looks for peers that are lost.
    private static let interval = Duration.seconds(1)
    /// Most shards taken from one scan.
    private static let batchCount = 16
    /// Retry delay when the target peer was unreachable: it may only have restarted.
    private static let awayPause = Duration.seconds(10)

    private let peer: LocalPeer
    private let scrubber: Scrubber
    private let client: any PeerNetwork
    private let bytesPerSecond: Int?
    /// Time until a peer that a copy did not reach is tried again while there are others.
    private static let missPause = Duration.seconds(600)
    /// Time until it is tried again to put a shard together that has blocks without a whole copy.
    private static let mendingPause = Duration.seconds(3600)

    private let loadBlock: @Sendable (CID) async throws -> ByteBuffer
    /// Peers that a copy did not reach, and when.
    private let missed = Mutex<[PeerID: ContinuousClock.Instant]>([:])

    /// - Parameters:
    ///   - bytesPerSecond: The movement budget of this peer, at least 1; `nil` when it makes no copies.
    ///   - loadBlock: Brings a block, verified, from whichever peer has it whole.
    package init(
        peer: LocalPeer, scrubber: Scrubber, client: any PeerNetwork, bytesPerSecond: Int?,
        loadBlock: @escaping @Sendable (CID) async throws -> ByteBuffer
    ) {
        precondition(bytesPerSecond ?? 1 >= 1, "without a budget nothing is copied")
        self.peer = peer
        self.scrubber = scrubber
        self.client = client
        self.bytesPerSecond = bytesPerSecond
        self.loadBlock = loadBlock
    }

    /// Looks until the task is cancelled.
    package func run() async throws {
        var failed: [CID: ContinuousClock.Instant] = [:]
        var beyondMending: [CID: ContinuousClock.Instant] = [:]
        var arrived: [CopyMove] = []
        // By this peer's own clock: clocks of others, which the state has, may be wrong.
        var absent: [PeerID: (status: PeerStatus, since: ContinuousClock.Instant)] = [:]
        var known: Set<PeerID> = []
        var turns = RepairTurns()
        let began = ContinuousClock.now
        var nextLook = began + peer.settings.timers.repair
        while true {
            try await Task.sleep(for: min(Self.interval, peer.settings.timers.repair))
            let down = try await peer.driver.read { state in
                state.members.filter { $0.status != .up }.map { ($0.peer, $0.status) }
            }
            let now = ContinuousClock.now
            // One that was back in between is down since another moment, by whoever has told of it.
            absent = Dictionary(
                uniqueKeysWithValues: down.map { peer, status in
                    let known = absent[peer].flatMap { $0.status == status ? $0.since : nil }
                    return (peer, (status, known ?? now))
                })
            let lost = Set(absent.filter { now - $0.value.since >= peer.settings.gracePeriod }.keys)
            guard now >= nextLook || !lost.isSubset(of: known) else { continue }
            nextLook = now + peer.settings.timers.repair
            known = lost
            beyondMending = beyondMending.filter { now - $0.value < Self.mendingPause }
            do {
                try await endUploads(ofLost: lost)
                if let bytesPerSecond {
                    let left = try await peer.driver.read { [id = peer.id] state in
                        state.shardsLeftToOthers(by: id, lost: lost)
                    }
                    let overdue = turns.overdue(
                        left, at: now - began, turn: peer.settings.timers.repairTakeover)
                    let mayBeMore = try await copyShards(
                        lost: lost, overdue: overdue, failed: &failed,
                        bytesPerSecond: bytesPerSecond)
                    if mayBeMore { nextLook = now }
                    try await takeBackCopies(lost: lost, &failed, bytesPerSecond)
                    try await mendShards(
                        lost: lost, overdue: overdue, &beyondMending, bytesPerSecond)
                    // Only who makes copies gives up those that are in their way.
                    try await dropDamaged(lost: lost)
                    try await dropSurplus()
                    try await moveCopies(
                        lost: lost, arrived: &arrived, failed: &failed,
                        bytesPerSecond: bytesPerSecond)
                }
            } catch let error as CancellationError {
                throw error
            } catch {
                peer.log.warning(
                    "repair pass failed; will retry", metadata: ["error": "\(error)"])
            }
        }
    }

    /// One peer does it for all: what a lost coordinator reserved is of no more use.
    private func endUploads(ofLost lost: Set<PeerID>) async throws {
        guard !lost.isEmpty else { return }
        // One at a time, and by all that is in the log: this peer may have been cut off for longer than the other.
        while let upload = try await peer.driver.read(
            .linearizable,
            { [id = peer.id] state -> UploadID? in
                guard state.firstPeerUp == id else { return nil }
                return state.allOpenUploads.first {
                    let coordinator = $0.options.coordinator
                    return lost.contains(coordinator) && state.peer(coordinator)?.status != .up
                }?.id
            })
        {
            try await peer.driver.perform(
                .abortUpload(upload, reason: "the peer that took it is lost"))
        }
    }

    /// - Parameter failed: Shards that could not be copied, and when.
    /// - Returns: Whether there were more of them than are taken at once.
    private func copyShards(
        lost: Set<PeerID>, overdue: Set<CID>, failed: inout [CID: ContinuousClock.Instant],
        bytesPerSecond: Int
    ) async throws -> Bool {
        let now = ContinuousClock.now
        failed = failed.filter { now - $0.value < peer.settings.timers.repairRetry }
        let skipped = Set(failed.keys)
        let shards = try await peer.driver.read { [id = peer.id] state in
            state.shardsToCopy(
                from: id, lost: lost, overdue: overdue, skipping: skipped, limit: Self.batchCount)
        }
        for shard in shards {
            let able = try await peer.driver.read { state in
                state.peersForMissingCopy(of: shard.description.cid, lost: lost)
            }
            let targets = promising(among: able)
            // Room may have gone to the shards before, and another holder may have made the copy.
            guard !targets.isEmpty else { continue }
            let policy = try AllocationPolicy(userAllocations: targets)
            _ = try await copy(shard, policy, &failed, bytesPerSecond)
        }
        return shards.count == Self.batchCount
    }

    /// Lets copies count again that this peer had when it was removed, and that their shards lack.
    ///
    /// - Parameter failed: Shards for which that was not possible, and when.
    private func takeBackCopies(
        lost: Set<PeerID>, _ failed: inout [CID: ContinuousClock.Instant], _ bytesPerSecond: Int
    ) async throws {
        let kept = Set(peer.reconciler.keptCopies.map(\.shard)).subtracting(failed.keys)
        guard !kept.isEmpty else { return }
        let shards = try await peer.driver.read { [id = peer.id] state in
            state.shardsToTakeBack(kept, on: id, lost: lost, limit: Self.batchCount)
        }
        let policy = try AllocationPolicy(userAllocations: [peer.id])
        for shard in shards {
            _ = try await copy(shard, policy, &failed, bytesPerSecond)
        }
    }

    /// Puts shards together again of which every copy is damaged, from the blocks that are whole in any.
    ///
    /// - Parameter failed: Shards for which that was not possible, and when.
    private func mendShards(
        lost: Set<PeerID>, overdue: Set<CID>, _ failed: inout [CID: ContinuousClock.Instant],
        _ bytesPerSecond: Int
    ) async throws {
        let skipped = Set(failed.keys)
        let shards = try await peer.driver.read { [id = peer.id] state in
            state.shardsToMend(
                by: id, lost: lost, overdue: overdue, skipping: skipped, limit: Self.batchCount)
        }
        let policy = try AllocationPolicy(userAllocations: [peer.id])
        for shard in shards {
            _ = try await copy(shard, policy, &failed, bytesPerSecond)
        }
    }

    /// Makes a copy and then pauses, so that its bytes are spread over their time.
    ///
    /// - Returns: `false` when it failed: the others must not wait for this one.
    private func copy(
        _ shard: ShardRecord, _ policy: AllocationPolicy,
        _ failed: inout [CID: ContinuousClock.Instant], _ bytesPerSecond: Int
    ) async throws -> Bool {
        do {
            try await copy(shard, policy: policy)
        } catch let error as CancellationError {
            throw error
        } catch {
            let wasAway = (error as? PeerError)?.isPassing == true
            failed[shard.description.cid] =
                .now
                - (wasAway ? max(.zero, peer.settings.timers.repairRetry - Self.awayPause) : .zero)
            peer.log.warning(
                "shard replication failed; will retry",
                metadata: ["shard": "\(shard.description.cid)", "error": "\(error)"])
            return false
        }
        let seconds = Double(shard.description.fileByteCount) / Double(bytesPerSecond)
        try await Task.sleep(for: .seconds(seconds))
        return true
    }

    /// Makes the next moves for changed allocations or rebalancing. The copy that a shard has too many then ends as any
    /// other does.
    ///
    /// - Parameter arrived: Moves whose copies are made, while those that they are to replace may still be there.
    private func moveCopies(
        lost: Set<PeerID>, arrived: inout [CopyMove],
        failed: inout [CID: ContinuousClock.Instant], bytesPerSecond: Int
    ) async throws {
        for _ in 0..<Self.batchCount {
            let (made, skipped) = (arrived, Set(failed.keys))
            let (leaving, next) = try await peer.driver.read {
                [id = peer.id] state -> ([CopyMove], (CopyMove, ShardRecord)?) in
                let leaving = made.filter { state.isLeaving($0) }
                let relocation = state.relocation(by: id, skipping: skipped)
                guard relocation != nil || state.modes.contains(.balancing),
                    state.shardsToCopy(from: id, lost: lost, skipping: skipped, limit: 1).isEmpty,
                    let move = relocation
                        ?? state.moveToMake(by: id, after: leaving, skipping: skipped),
                    let shard = state.shard(move.shard)
                else { return (leaving, nil) }
                return (leaving, (move, shard))
            }
            arrived = leaving
            guard let (move, shard) = next else { return }
            let policy = try AllocationPolicy(
                replicationMax: max(shard.replicationMax, shard.copies.count) + 1,
                userAllocations: [move.to])
            if try await copy(shard, policy, &failed, bytesPerSecond) { arrived.append(move) }
        }
    }

    /// Ends damaged copies that are of no more use.
    private func dropDamaged(lost: Set<PeerID>) async throws {
        try await drop("removed a corrupt replica", Command.dropDamaged) { state, id in
            state.damagedCopies(toDropBy: id, lost: lost, limit: Self.batchCount)
        }
    }

    /// Ends copies that their shards can do without.
    private func dropSurplus() async throws {
        try await drop("removed a surplus replica", Command.dropSurplus) {
            state, id in
            state.surplusCopies(toDropBy: id, limit: Self.batchCount)
        }
    }

    /// Until its own copy was read whole, a peer ends no other one.
    private func drop(
        _ message: Logger.Message, _ command: (PeerID, CID, Int) -> Command,
        _ find: @escaping @Sendable (PinsetState, PeerID) -> [PeerCopy]
    ) async throws {
        let found = try await peer.driver.read { [id = peer.id] state in
            find(state, id).map {
                (copy: $0, own: state.shard($0.shard)?.copy(on: id)?.generation ?? 0)
            }
        }
        for (copy, own) in found {
            let own = ShardCopyID(shard: copy.shard, generation: own)
            do {
                guard case .whole = try await scrubber.inspect(own) else { continue }
            } catch let error as PosixIO.IOError {
                peer.log.warning(
                    "cannot verify the local replica; postponing replica removal",
                    metadata: ["shard": "\(copy.shard)", "error": "\(error)"])
                continue
            }
            try await peer.driver.perform(command(copy.peer, copy.shard, copy.generation))
            peer.log.notice(
                message, metadata: ["shard": "\(copy.shard)", "peer": "\(copy.peer)"])
        }
    }

    /// Peers that no copy has missed a moment ago, where there are some: the emptiest one, which is asked
    /// first, may be the one that cannot take any.
    private func promising(among able: [PeerID]) -> [PeerID] {
        let missed = missed.withLock { missed in
            let now = ContinuousClock.now
            missed = missed.filter { now - $0.value < Self.missPause }
            return Set(missed.keys)
        }
        let promising = able.filter { !missed.contains($0) && !client.isSilent($0) }
        return promising.isEmpty ? able : promising
    }

    /// - Parameter policy: With it the shard wants another copy, on one of the peers that it allows. On this one it
    ///   is made of blocks from all others, since there is no whole one.
    private func copy(_ shard: ShardRecord, policy: AllocationPolicy) async throws {
        let upload = UploadID.random()
        peer.claims.uploadBegins(upload)
        // Whatever is still open then is aborted.
        defer { peer.claims.uploadEnded(upload) }
        let description = shard.description
        try await peer.driver.perform(
            .openUpload(
                upload,
                UploadOptions(
                    name: "copy of \(description.cid)",
                    policy: policy,
                    shardLimitByteCount: nil, coordinator: peer.id)))
        let outcome = try await peer.driver.perform(
            .reserveShard(upload, number: 0, byteCount: description.fileByteCount))
        guard case .reserved(let reserved) = outcome, let chosen = reserved.peers.first
        else { preconditionFailure("a reservation has a peer") }
        let receipt =
            chosen == peer.id
            ? try await assemble(description, upload, reserved)
            : try await send(shard, upload, reserved, to: chosen)
        let end = try await peer.driver.settle(
            .sealShard(upload, number: 0, description, receipts: [receipt]))
        try await peer.driver.perform(.abortUpload(upload, reason: UploadRecord.copyIsMade))
        // Another holder may have been faster.
        if case .sealed(let sealed) = end, sealed.surplus.contains(chosen) { return }
        peer.log.notice(
            "created a replica",
            metadata: ["shard": "\(description.cid)", "peer": "\(chosen)"])
    }

    private func assemble(
        _ shard: ShardDescription, _ upload: UploadID, _ reserved: ReservedShard
    ) async throws -> Receipt {
        // The newest first: no file here has the name that it gets.
        let kept = peer.reconciler.keptCopies.filter { $0.shard == shard.cid }
            .sorted { $0.generation > $1.generation }
        for copy in kept {
            if let receipt = try await takeBack(copy, shard, upload) { return receipt }
        }
        let request = ShardIntake.Request(
            upload: upload, number: 0, shard: shard.cid, blockCount: shard.blockCount,
            allocationVersion: reserved.allocationVersion, minimumIndex: .beforeFirst)
        let receipt = try await ShardIntake(peer: peer).take(
            request, body: AssembledShard(description: shard, loadBlock: loadBlock))
        return try receipt.verified(shard: shard.cid, upload: upload, number: 0, from: peer.id)
    }

    /// Signs for a file that is here already, once it was read whole.
    ///
    /// - Returns: `nil` when it is damaged, or gone.
    private func takeBack(
        _ kept: ShardCopyID, _ shard: ShardDescription, _ upload: UploadID
    ) async throws -> Receipt? {
        let (store, workers) = (peer.storage.store, peer.storage.workers)
        do {
            guard let inspection = try await workers.run({ try store.inspect(kept, shard) }) else {
                return nil
            }
            while try await workers.run({ try inspection.advance() }) > 0 {}
        } catch let error as ShardFileError {
            peer.log.warning(
                "cannot reuse a corrupt shard file", metadata: ["error": "\(error)"])
            return nil
        }
        let generation = max(kept.generation, try await peer.claims.generation(ofShard: shard.cid))
        let copy = try await workers.run { try store.renew(kept, generation: generation) }
        peer.reconciler.noteRenewal(of: kept, as: copy)
        peer.claims.leave(copy, of: upload, number: 0)
        return Receipt(
            peer: peer.id, storageID: peer.settings.storageID, generation: copy.generation,
            fileByteCount: shard.fileByteCount)
    }

    private func send(
        _ shard: ShardRecord, _ upload: UploadID, _ reserved: ReservedShard, to chosen: PeerID
    ) async throws -> Receipt {
        let description = shard.description
        guard let own = shard.copy(on: peer.id) else {
            preconditionFailure("a shard is copied by a peer that has it")
        }
        let (target, index) = try await peer.driver.read { state in
            (state.peer(chosen), state.appliedIndex)
        }
        guard let target else { throw RepairError.targetIsGone(chosen) }
        let copy = ShardCopyID(shard: description.cid, generation: own.generation)
        do {
            let file = try await peer.storage.workers.run { [store = peer.storage.store] in
                try store.file(of: copy)
            }
            guard let file else { throw RepairError.noFile(description.cid) }
            return try await client.put(
                OutgoingShard(upload: upload, number: 0, description: description, file: file),
                allocationVersion: reserved.allocationVersion, minimumIndex: index, on: target)
        } catch let error as CancellationError {
            throw error
        } catch {
            if let error = error as? PeerError, error.isOfPeer {
                missed.withLock { $0[chosen] = .now }
            } else {
                // The file here may be why. If it is, the next holder makes the copy.
                peer.storage.store.noteSuspicion(of: copy)
            }
            throw error
        }
    }
}

/// Why a shard got no new copy.
private enum RepairError: Error, CustomStringConvertible {
    case targetIsGone(PeerID)
    case noFile(CID)

    var description: String {
        switch self {
        case .targetIsGone(let peer): "peer \(peer) was removed during the repair"
        case .noFile(let shard):
            "shard \(shard) is missing from this peer's disk; run ingest-cli scrub"
        }
    }
}
