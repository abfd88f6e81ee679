import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Delivers one shard to its allocated peers, replaces peers that fail, and seals it.
///
/// It works in rounds: store the missing files, then either reallocate or propose the receipts.
/// Without a spool, the first round completes the streams, and later rounds rebuild from their files.
package struct DeliveryMachine: Sendable {
    private enum Phase {
        case storing, reserving, avoidingUnreachable, replacingFailed, sealing
    }

    private static let roundLimit = 13

    private let upload: UploadID
    private let number: Int
    private let shard: ShardDescription
    private let fragments: [ShardDescription]
    private let format: FragmentFormat
    private let coordinator: PeerID
    private let sequel: FinalSeal.Sequel
    /// The files from which the others can be rebuilt; `nil` for a shard with a spool.
    private let neededSourceCount: Int?
    /// Each stream gets one attempt. Later attempts read the spool or `sources`.
    private var streams: Set<Target>
    /// A holder keeps its file until the upload ends, even if its receipt becomes useless.
    private var sources: [PeerID: Source] = [:]
    private var phase = Phase.storing
    private var roundCount = 0
    private var targets: [Target] = []
    private var pending: [PeerID: Target] = [:]
    private var receipts: [Target: Receipt] = [:]
    private var failed: Set<PeerID> = []
    /// The holders of daemons that have failed. Trying them one by one would exhaust the rounds.
    private var suspected: Set<PeerID> = []
    private var roundFailedOwners: Set<PeerID> = []
    private var roundRespondingOwners: Set<PeerID> = []
    private var roundLostPeer = false
    private var roundLostStream = false
    private var hasRetriedFailedPeers = false
    private var hasRetriedSeal = false

    /// - Parameters:
    ///   - fragments: All k+m fragments by number; empty if the shard is stored as replicas.
    ///   - streams: The targets that received the shard while it was written.
    ///   - neededSourceCount: Set if the shard has no spool: the files that can rebuild the others.
    ///   - sequel: What the command that seals it does besides.
    package init(
        upload: UploadID, number: Int, shard: ShardDescription, fragments: [ShardDescription] = [],
        format: FragmentFormat, coordinator: PeerID, streams: [Target] = [],
        neededSourceCount: Int? = nil, sequel: FinalSeal.Sequel = FinalSeal.Sequel()
    ) {
        self.upload = upload
        self.number = number
        self.shard = shard
        self.fragments = fragments
        self.format = format
        self.coordinator = coordinator
        self.sequel = sequel
        self.neededSourceCount = neededSourceCount
        self.streams = Set(streams)
    }

    /// The targets that should receive a shard while it is written.
    package static func streamTargets(
        of reservation: Reservation, coordinator: PeerID, in state: PinsetState,
        unreachable: Set<PeerID> = []
    ) -> [Target] {
        allTargets(of: reservation).filter {
            $0 != Target(peer: coordinator) && !unreachable.contains($0.peer)
        }
    }

    /// - Parameter unreachable: Holders whose last request timed out.
    package mutating func step(
        _ event: Event, in state: PinsetState, unreachable: Set<PeerID> = []
    ) -> [Action] {
        switch event {
        case .start: break
        case .applied: if phase == .sealing { return [.finish] }
        case .stored(let receipt):
            guard let target = pending.removeValue(forKey: receipt.peer) else { return [] }
            streams.remove(target)
            receipts[target] = receipt
            sources[target.peer] = Source(
                target: target,
                file: ShardCopyID(shard: file(of: target).cid, generation: receipt.generation))
            roundRespondingOwners.formUnion(state.owners(of: [target.peer]))
            if let actions = continueRound(in: state) { return actions }
        case .sendFailed(let peer), .peerFailed(let peer):
            guard let target = pending.removeValue(forKey: peer) else { return [] }
            if case .peerFailed = event, !streams.contains(target) {
                roundFailedOwners.formUnion(state.owners(of: [peer]))
            }
            recordFailure(of: target)
            if let actions = continueRound(in: state) { return actions }
        case .rebuildFailed(_, let cause):
            return [.fail(.undeliverable(.notRebuilt(number: number, cause: cause)))]
        case .refused(let refusal):
            if let actions = recover(from: refusal, in: state) { return actions }
        }
        return beginRound(in: state, unreachable: unreachable)
    }

    // MARK: Rounds

    private mutating func beginRound(in state: PinsetState, unreachable: Set<PeerID>) -> [Action] {
        guard roundCount < Self.roundLimit else {
            return [.fail(.undeliverable(.noRest(number: number, rounds: roundCount)))]
        }
        roundCount += 1
        guard let reservation = state.reservation(upload, number: number) else { return aborted }
        if let neededSourceCount {
            // A reallocation would make holders refuse files that may be needed.
            guard streams.isEmpty else {
                targets = Self.allTargets(of: reservation)
                return store(streams.sorted { $0.peer < $1.peer }, reservation, in: state)
            }
            guard sources.count >= neededSourceCount else {
                let error = ShardDeliveryError.tooFewFiles(
                    number: number, storedCount: sources.count, neededCount: neededSourceCount)
                return [.fail(.undeliverable(error))]
            }
        }
        guard !reservation.peers.isEmpty else {
            // The reservation was released while this peer counted as down. The holders that have
            // refused the shard since then have not failed.
            (phase, failed, suspected) = (.reserving, [], [])
            return reallocate(excluding: [])
        }
        targets = Self.allTargets(of: reservation)
        if fragments.isEmpty, let scheme = state.upload(upload)?.options.policy.erasure {
            // The shard was reserved as fragments but turned out too small for coding.
            let avoided = excludedHolders.union(unreachable)
            let peers =
                reservation.peers.filter { !avoided.contains($0) }
                + reservation.peers.filter { avoided.contains($0) }
            targets = peers.prefix(scheme.parityCount + 1).map { Target(peer: $0) }
        }
        guard missingTargets(in: state).contains(where: { unreachable.contains($0.peer) }) else {
            return storeMissingFiles(in: state)
        }
        // Exclude all unreachable peers, or two of them would keep replacing each other.
        phase = .avoidingUnreachable
        return reallocate(excluding: unreachable.subtracting(receipts.keys.map(\.peer)))
    }

    private mutating func storeMissingFiles(in state: PinsetState) -> [Action] {
        guard let reservation = state.reservation(upload, number: number) else { return aborted }
        let missing = missingTargets(in: state)
        return missing.isEmpty ? seal() : store(missing, reservation, in: state)
    }

    private mutating func store(
        _ missing: [Target], _ reservation: Reservation, in state: PinsetState
    ) -> [Action] {
        phase = .storing
        roundLostPeer = false
        roundLostStream = false
        (roundFailedOwners, roundRespondingOwners) = ([], [])
        for target in missing { pending[target.peer] = target }
        let readable = hasSpool ? [] : sources.values.sorted { $0.target.peer < $1.target.peer }
        return missing.map { target in
            if target == Target(peer: coordinator), hasSpool { return .install }
            return .send(
                Send(
                    target: target, file: file(of: target), usesStream: streams.contains(target),
                    sources: readable, allocationVersion: reservation.allocationVersion,
                    minimumIndex: state.appliedIndex))
        }
    }

    private var hasSpool: Bool { neededSourceCount == nil }

    /// A stream also ends when the client pauses, so its failure does not count against the peer.
    private mutating func recordFailure(of target: Target) {
        if streams.remove(target) != nil {
            roundLostStream = true
        } else {
            roundLostPeer = true
            failed.insert(target.peer)
        }
    }

    /// - Returns: `nil` to begin another round.
    private mutating func continueRound(in state: PinsetState) -> [Action]? {
        guard pending.isEmpty else { return [] }
        guard phase == .storing, state.reservation(upload, number: number)?.peers != [] else {
            return nil
        }
        if roundLostPeer {
            suspected.formUnion(
                state.withDisks(roundFailedOwners.subtracting(roundRespondingOwners)))
            phase = .replacingFailed
            return reallocate(excluding: [])
        }
        return missingTargets(in: state).isEmpty ? seal() : nil
    }

    /// - Returns: `nil` to begin another round.
    private mutating func recover(from refusal: Refusal, in state: PinsetState) -> [Action]? {
        let own = Target(peer: coordinator)
        switch (phase, refusal) {
        case (.avoidingUnreachable, .noSpace): return storeMissingFiles(in: state)
        case (.replacingFailed, .noSpace) where roundLostStream: break
        case (.replacingFailed, .noSpace) where !receipts.isEmpty: return seal()
        case (.replacingFailed, .noSpace) where !hasRetriedFailedPeers:
            // The only candidates may just have paused for longer than the connect timeout.
            hasRetriedFailedPeers = true
            (failed, suspected) = ([], [])
        case (.sealing, .receiptOutdated(coordinator, _, let dropped))
        where receipts[own] != nil && hasSpool:
            // The same shard was unpinned meanwhile, so this file is a new replica of it.
            pending[coordinator] = own
            return [.renew(generation: dropped)]
        case (.sealing, .receiptOutdated(let peer, _, _)),
            (.sealing, .receiptFromStranger(let peer)):
            receipts = receipts.filter { $0.key.peer != peer }
        case (.sealing, .tooFewReceipts) where !hasRetriedSeal:
            // A small shard of a coded upload has reserved peers that it has not tried yet.
            hasRetriedSeal = true
        default: return [.fail(.refused(refusal))]
        }
        return nil
    }

    // MARK: Commands

    private var aborted: [Action] { [.fail(.undeliverable(.noReservation(number: number)))] }

    private var excludedHolders: Set<PeerID> {
        failed.union(suspected.subtracting(receipts.keys.map(\.peer)))
    }

    private func reallocate(excluding peers: Set<PeerID>) -> [Action] {
        let excluded = excludedHolders.union(peers).sorted()
        return [.perform(.reallocateShard(upload, number: number, excluding: excluded))]
    }

    private mutating func seal() -> [Action] {
        phase = .sealing
        let proofs = targets.compactMap { receipts[$0] }.sorted { $0.peer < $1.peer }
        let files: FinalSeal.Files =
            fragments.isEmpty
            ? .replicas(shard, receipts: proofs)
            : .fragments(
                CodedShard(shard: shard, fragments: fragments, format: format, receipts: proofs))
        return [.settle(FinalSeal(upload, number: number, files, then: sequel).command)]
    }

    // MARK: Targets

    private static func allTargets(of reservation: Reservation) -> [Target] {
        let numbers = reservation.fragmentNumbers
        return reservation.peers.enumerated().map {
            Target(peer: $1, fragment: numbers.isEmpty ? nil : numbers[$0])
        }
    }

    /// A peer that already holds the file receives it too, because its own may be corrupt.
    private func missingTargets(in state: PinsetState) -> [Target] {
        targets.filter {
            receipts[$0] == nil && ($0.peer == coordinator || state.peer($0.peer) != nil)
        }
    }

    private func file(of target: Target) -> ShardDescription {
        target.fragment.map { fragments[$0] } ?? shard
    }
}
