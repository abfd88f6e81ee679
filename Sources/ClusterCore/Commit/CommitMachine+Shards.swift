import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Reserves space before a shard's first byte, and bounds the deliveries in progress.
extension CommitMachine {
    /// Shards that are delivered while the next one fills.
    private static let deliveryLimit = 2
    private static let extensionByteCount = 8 << 20
    /// Covers the framing of a full shard of large blocks.
    private static let framingByteCount = 1 << 20
    /// What a reservation adds to the expected size of its shard.
    static let marginByteCount = 65_536

    mutating func opening(in state: PinsetState) -> Command {
        if let leader = plan.leader {
            return .lease(.join(plan.upload, plan.options, leader: leader))
        }
        if let seconds = plan.leaseSeconds {
            return .lease(.open(plan.upload, plan.options, leaseSeconds: seconds))
        }
        guard plan.reservesOnOpening else {
            return .openUpload(plan.upload, plan.options)
        }
        let fileByteCount = firstReservation(after: 0, in: state)
        openingReservation = fileByteCount
        let byteCount = byteCountPerPeer(forFile: fileByteCount)
        return .catalog(.openAndReserve(plan.upload, plan.options, byteCount: byteCount))
    }

    mutating func beginShard(
        storedByteCount: Int, isReplay: Bool, blockByteCount: Int, in state: PinsetState
    ) throws(CommitError) -> [Action] {
        let number = shards.count
        // An earlier session may have got further than its last acknowledged offset.
        if let sealed = state.sealedShard(plan.upload, number: number) {
            openShard = OpenShard(
                number: number, peers: state.owners(of: sealed.copies.map(\.peer)), isSealed: true,
                reservedByteCount: 0)
            if state.shrinksShards(of: plan.options) {
                openShard?.sealedBlockCount = sealed.description.blockCount
            }
            return [.startWriter(number: number, .replay)]
        }
        if let reservation = state.reservation(plan.upload, number: number) {
            if number == 0, let fileByteCount = openingReservation {
                try checkQuota(adding: Charge(overheadByteCount: Charge.itemByteCount), in: state)
                return try startReservedShard(fileByteCount, in: state)
            }
            open(
                on: reservation.peers, fileByteCount: fileByteCount(coveredBy: reservation),
                in: state)
            return [.startWriter(number: number, isReplay ? .replay : .replace)]
        }
        guard !isReplay else { throw .notReserved(shard: number) }
        try checkQuota(adding: Charge(overheadByteCount: Charge.itemByteCount), in: state)
        var fileByteCount = firstReservation(after: storedByteCount, in: state)
        if isPipe(in: state) {
            let limit = ShardRoom.pipeDivisor * fileByteCount
            let share = state.shardRoom(for: plan.options.policy, upTo: limit).pipeByteCount
            fileByteCount = min(fileByteCount, max(share, blockByteCount + Self.marginByteCount))
        }
        return reserveShard(fileByteCount: fileByteCount)
    }

    mutating func beginSmallestShard(blockByteCount: Int, in state: PinsetState) -> [Action] {
        let smallest = blockByteCount + Self.marginByteCount
        guard case .reserving(let refused) = exchange(&phase, with: .idle), smallest < refused,
            state.shrinksShards(of: plan.options)
        else { return [] }
        return reserveShard(fileByteCount: smallest)
    }

    private mutating func reserveShard(fileByteCount: Int) -> [Action] {
        phase = .reserving(fileByteCount: fileByteCount)
        let byteCount = byteCountPerPeer(forFile: fileByteCount)
        return [.perform(.reserveShard(plan.upload, number: shards.count, byteCount: byteCount))]
    }

    mutating func startReservedShard(
        _ fileByteCount: Int, in state: PinsetState
    ) throws(CommitError) -> [Action] {
        guard let reservation = state.reservation(plan.upload, number: shards.count) else {
            throw .aborted(plan.upload)
        }
        open(on: reservation.peers, fileByteCount: fileByteCount, in: state)
        let mayOmitSpool = mayOmitSpool(on: reservation.peers, in: state)
        openShard?.mayOmitSpool = mayOmitSpool
        return [.startWriter(number: shards.count, .create)]
    }

    /// Whether the new shard could lose a holder without a spool, and the upload could be repeated
    /// if it lost more (RFC 0019). A small shard stays in memory anyway.
    private func mayOmitSpool(on holders: [PeerID], in state: PinsetState) -> Bool {
        guard let shard = openShard, shard.needsSpool, shard.mayEndEarly, state.continuesStreams,
            shard.reservedByteCount > SegmentPool.segmentByteCount,
            plan.isRepeatable || !plan.isResumable && plan.options.expectedByteCount != nil
        else { return false }
        let redundancy = plan.options.policy.redundancy
        return holders.count == redundancy.targetFileCount
            && holders.count > redundancy.scheme?.dataCount ?? 1
    }

    mutating func grow(to needed: Int, isOptional: Bool, in state: PinsetState) -> [Action] {
        guard let shard = openShard else { preconditionFailure("no shard is open") }
        let isExtended = needed > shard.reservedByteCount
        let target =
            isExtended
            ? min(
                extendedReservation(atLeast: needed, in: state),
                harmlessReservation(atLeast: needed, in: state))
            : shard.reservedByteCount
        var actions: [Action] = []
        // The spool comes first, because a reservation in the state cannot be lowered again.
        if shard.needsSpool {
            let request = Spool.Request(
                neededByteCount: needed, wantedByteCount: target, isOptional: isOptional)
            actions.append(.reserveSpool(number: shard.number, request))
        }
        if isExtended {
            let byteCount = byteCountPerPeer(forFile: target)
            actions.append(
                .perform(
                    .extendReservation(plan.upload, number: shard.number, byteCount: byteCount)))
        }
        openShard?.reservedByteCount = target
        openShard?.writableByteCount = target
        return actions
    }

    /// Whether the open shard can grow to a length on its holders, and leave them enough space.
    func isAmple(forFile byteCount: Int, in state: PinsetState) -> Bool {
        guard let shard = openShard, byteCount > shard.reservedByteCount else { return true }
        return byteCount <= roomOnHolders(in: state)?.shareByteCount ?? .max
    }

    mutating func closeShard(
        _ cid: CID, then sequel: FinalSeal.Sequel = FinalSeal.Sequel(), in state: PinsetState
    ) throws(CommitError) -> [Action] {
        guard let shard = openShard else { preconditionFailure("no shard is open") }
        openShard = nil
        shards.append(cid)
        if shard.isSealed {
            let sealed = state.sealedShard(plan.upload, number: shard.number)
            guard sealed?.description.cid == cid else { throw .contentChanged(shard: shard.number) }
            return []
        }
        var actions: [Action] = [.closeFile(number: shard.number, shard: cid)]
        if deliveries.count >= Self.deliveryLimit {
            actions.append(.awaitDelivery(number: deliveries.removeFirst()))
        }
        deliveries.append(shard.number)
        return actions + [.deliver(number: shard.number, then: sequel)]
    }

    mutating func closeLastShard(
        _ cid: CID, attempting completion: FinalSeal.Completion?, in state: PinsetState
    ) throws(CommitError) -> [Action] {
        let sequel = sequel(with: completion, in: state)
        attemptsCompletion = sequel.completion != nil
        return try closeShard(cid, then: sequel, in: state)
    }

    /// What the command that seals the open, last shard does besides.
    private mutating func sequel(with completion: FinalSeal.Completion?, in state: PinsetState)
        -> FinalSeal.Sequel
    {
        var completion = completion
        // `finish` then reports the unreadable shard.
        if case .write(let commit, _) = completion,
            (try? checkShards(absorbing: commit.absorbed, in: state)) == nil
        {
            completion = nil
        }
        return FinalSeal.Sequel(
            options: plan.isSpare ? plan.options : nil,
            completion: completion != nil && isCertainlyWithinQuota(in: state) ? completion : nil,
            successor: plan.successor)
    }

    /// Otherwise the exact charge is checked between the seal and the completion.
    private mutating func isCertainlyWithinQuota(in state: PinsetState) -> Bool {
        guard plan.quotaByteCount != nil else { return true }
        guard shards.isEmpty, let reserved = openShard?.reservedByteCount else { return false }
        let most = Charge(overheadByteCount: reserved + Charge.itemByteCount)
        return (try? checkQuota(adding: most, in: state)) != nil
    }

    private mutating func open(on holders: [PeerID], fileByteCount: Int, in state: PinsetState) {
        let needsSpool =
            plan.options.policy.erasure != nil || !holders.contains(plan.options.coordinator)
        // An earlier session that began the next shard has decided where this one ends.
        let next = shards.count + 1
        let isLast =
            state.reservation(plan.upload, number: next) == nil
            && state.sealedShard(plan.upload, number: next) == nil
        // A spare upload gets its options only with its last shard.
        let mayEndEarly = isLast && !plan.isSpare && state.shrinksShards(of: plan.options)
        openShard = OpenShard(
            number: shards.count, peers: state.owners(of: holders), isSealed: false,
            reservedByteCount: fileByteCount, writableByteCount: needsSpool ? 0 : fileByteCount,
            needsSpool: needsSpool, mayEndEarly: mayEndEarly)
    }

    // MARK: Sizes

    /// With a base, the length of the request says nothing about the amount of new data. A stream
    /// does not know its share of the data either.
    private var reservesGradually: Bool {
        (plan.options.base != nil || plan.leader != nil) && plan.options.expectedByteCount == nil
    }

    /// Whether the upload may end or pause at any byte, and its shards may end early. What it has
    /// reserved and not used is then denied to the others.
    private func isPipe(in state: PinsetState) -> Bool {
        plan.options.expectedByteCount == nil && plan.leader == nil
            && state.shrinksShards(of: plan.options)
    }

    /// A stream's reservation starts with one request of the client, and then doubles.
    private static let streamSteps = (16 << 20)...(64 << 20)

    /// Each step is a log command, so steps are small only if those of all streams could fill the
    /// store.
    private func isStreamWithAmpleSpace(in state: PinsetState) -> Bool {
        plan.leader != nil
            && state.hasSpace(for: 32 * Self.streamSteps.upperBound, plan.options.policy, 0)
    }

    private var fullShardByteCount: Int? {
        plan.options.shardLimitByteCount.map { min($0, 1 << 40) + Self.framingByteCount }
    }

    /// Enough for a full shard, or for all the data that can still arrive.
    private mutating func firstReservation(after storedByteCount: Int, in state: PinsetState) -> Int
    {
        var expected = plan.options.expectedByteCount ?? .max
        // A CAR that is completed from stored blocks outgrows its declared length.
        if storedByteCount / 2 > expected { expected = 2 * storedByteCount }
        var bounds = fullShardByteCount.map { [$0] } ?? []
        if expected < .max {
            bounds.append(max(0, min(expected, 1 << 60) - storedByteCount) + Self.marginByteCount)
        }
        if reservesGradually, shards.isEmpty {
            let step = isStreamWithAmpleSpace(in: state) ? Self.streamSteps.lowerBound : 0
            bounds.append(step + Self.framingByteCount)
        }
        let isSmall =
            plan.options.shardLimitByteCount ?? .max < ErasureScheme.smallestShardByteCount
        if shards.isEmpty || isSmall, fitsOnlyAsReplicas(in: state) {
            bounds.append(ErasureScheme.smallestShardByteCount - 1)
        }
        let byteCount = min(
            bounds.min() ?? ReservationSteps.smallestStepByteCount,
            allowance.reservationStepByteCount)
        let isGuess = plan.options.compresses || reservesGradually || expected == .max
        return fitting(byteCount, isGuess: isGuess, in: state)
    }

    /// One large reservation saves commands, but its size must decide neither a refusal nor the
    /// protection of a shard that turns out smaller, or that can end early.
    private mutating func fitting(_ byteCount: Int, isGuess: Bool, in state: PinsetState) -> Int {
        let policy = plan.options.policy
        if state.shrinksShards(of: plan.options) {
            guard byteCount > ShardRoom.smallestByteCount else { return byteCount }
            let room = state.shardRoom(for: policy, upTo: ShardRoom.divisor * byteCount)
            return min(byteCount, room.firstByteCount(isGuess: isGuess))
        }
        let ample = 2 * (reservesGradually ? max(byteCount, Self.extensionByteCount) : byteCount)
        reservesSparingly = isGuess && state.shardRoom(for: policy, upTo: ample).byteCount < ample
        if reservesSparingly, mayGetStuck(below: byteCount, in: state) {
            // A large reservation passes over the holders on which the shard could not be completed.
            reservesSparingly = !state.hasSpace(for: ample, policy, 0)
        }
        return reservesSparingly ? min(byteCount, Self.framingByteCount) : byteCount
    }

    /// Whether a growing shard may fill a holder that it cannot leave, as a replica that the
    /// coordinator writes in place.
    private func mayGetStuck(below byteCount: Int, in state: PinsetState) -> Bool {
        guard plan.options.policy.erasure == nil, let own = state.peer(plan.options.coordinator)
        else { return false }
        return own.storesShards && own.freeByteCount < byteCount
    }

    /// Whether too many holders are down for the upload's code. A shard that stays too small for
    /// fragments can still be stored, and a larger one is refused when it grows.
    private func fitsOnlyAsReplicas(in state: PinsetState) -> Bool {
        let policy = plan.options.policy
        guard policy.erasure != nil, !state.downPeers.isEmpty,
            case .tooFewPeersWithRoom(let shortfall) = state.planner.refusal(of: policy)
        else { return false }
        return shortfall.counts.down > 0
    }

    private func extendedReservation(atLeast needed: Int, in state: PinsetState) -> Int {
        if let full = fullShardByteCount, needed < full, isStreamWithAmpleSpace(in: state) {
            let step = min(needed, Self.streamSteps.upperBound, allowance.reservationStepByteCount)
            return min(needed + step, full)
        }
        let usual =
            fullShardByteCount == nil
            ? ReservationSteps.byteCount(atLeast: needed) : needed + Self.extensionByteCount
        // A small commit that outgrows its estimate must not ask for most of the reserve.
        let estimated = plan.options.expectedByteCount == nil ? usual : 4 * needed
        var limit = reservesGradually ? needed + needed / 2 : estimated
        if reservesSparingly { limit = needed + needed / 8 }
        return min(usual, limit, needed + allowance.reservationStepByteCount)
    }

    /// A reservation that outgrows a disk moves to another one, where the shard may survive less. So
    /// a guess takes only a small part of what its fullest holder has left, and concurrent uploads
    /// share that part.
    private func harmlessReservation(atLeast needed: Int, in state: PinsetState) -> Int {
        guard let room = roomOnHolders(in: state), room.byteCount >= needed else {
            return needed + Self.marginByteCount
        }
        let sharerCount = isPipe(in: state) ? max(1, state.reservingUploadCount) : 1
        let step = max(Self.marginByteCount, (room.byteCount - needed) / (16 * sharerCount))
        let limit = openShard?.mayEndEarly == true ? room.shareByteCount : room.byteCount
        return max(needed, min(needed + step, limit))
    }

    /// The length that the open shard can reach without moving.
    private func roomOnHolders(in state: PinsetState) -> ShardRoom? {
        guard let reservation = state.reservation(plan.upload, number: shards.count),
            let free = reservation.peers.compactMap({ state.peer($0)?.freeByteCount }).min()
        else { return nil }
        return ShardRoom(
            byteCount: plan.options.policy.shardByteCount(
                forReservation: reservation.byteCount + min(free, 1 << 50)))
    }

    private func byteCountPerPeer(forFile byteCount: Int) -> Int {
        plan.options.policy.reservedByteCount(forShard: byteCount)
    }

    /// The inverse of `byteCountPerPeer`.
    func fileByteCount(coveredBy reservation: Reservation) -> Int {
        plan.options.policy.shardByteCount(forReservation: reservation.byteCount)
    }
}
