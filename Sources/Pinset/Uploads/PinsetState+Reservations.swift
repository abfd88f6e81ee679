import Multiformats
import ShardPlanner

/// Space promised to shards before their bytes exist.
extension PinsetState {
    mutating func reserveShard(
        _ id: UploadID, number: Int, byteCount: Int
    ) throws(Refusal) -> Outcome {
        let upload = try openRecord(id)
        let expected = manifests[id]?.entries.count ?? 0
        guard number == expected else { throw .shardNumber(given: number, expected: expected) }
        guard byteCount >= 1 else {
            throw .badArgument("a reservation of \(byteCount) bytes makes no sense")
        }
        if case .repair = upload.options.purpose { throw .wrongPurpose(of: id) }
        return reserve(
            try place(id, number: number, byteCount: byteCount, with: upload.options))
    }

    /// - Parameter options: Those of the upload, which need not be open yet.
    func place(
        _ id: UploadID, number: Int, byteCount: Int, with options: UploadOptions,
        excluding: [PeerID] = []
    ) throws(Refusal) -> Reservation {
        try place(
            AllocationRequest(
                upload: id, shardNumber: number, shardByteCount: byteCount, policy: options.policy,
                excluding: excluding, atMilliseconds: logTime.millisecondsSinceEpoch,
                rulesVersion: rulesVersion),
            with: options, replacing: nil)
    }

    /// Appends a new reservation to its upload.
    mutating func reserve(_ reservation: Reservation) -> Outcome {
        holderTable.reserve(reservation.byteCount, on: reservation.peers)
        setReservation(reservation.decision.upload, reservation.decision.shardNumber, reservation)
        return .reserved(ReservedShard(reservation))
    }

    mutating func extendReservation(
        _ id: UploadID, number: Int, byteCount: Int
    ) throws(Refusal) -> Outcome {
        var reservation = try openReservation(id, number)
        let growth = byteCount - reservation.byteCount
        guard growth > 0 else { return .reserved(ReservedShard(reservation)) }
        let access = reserveAccess(of: id)
        let free = reservation.peers.map {
            peers[$0]?.capacity.including(access).freeByteCount ?? 0
        }
        let full = zip(reservation.peers, free).filter { $0.1 < growth }
        if let (peer, free) = full.first {
            // A coordinator that holds a replica writes it in place, so that one cannot move.
            let isInPlace =
                reservation.fragmentNumbers.isEmpty
                && full.contains { $0.0 == uploads[id]?.options.coordinator }
            guard rules.movesGrowingShards, !isInPlace else {
                throw .noSpaceToExtend(peer, neededByteCount: growth, freeByteCount: free)
            }
            return try reallocateShard(
                id, number: number, leaving: full.map(\.0), byteCount: byteCount)
        }
        if reservation.decision.policy.erasure == nil, !reservation.fragmentNumbers.isEmpty,
            byteCount >= ErasureScheme.smallestShardByteCount
        {
            // The shard was placed as replicas while it was small, and now needs fragments.
            return try reallocateShard(id, number: number, excluding: [], byteCount: byteCount)
        }
        holderTable.reserve(growth, on: reservation.peers)
        reservation.byteCount = byteCount
        setReservation(id, number, reservation)
        return .reserved(ReservedShard(reservation))
    }

    /// - Parameters:
    ///   - excluding: Holders that have failed.
    ///   - full: Holders without space for the new size.
    mutating func reallocateShard(
        _ id: UploadID, number: Int, excluding: [PeerID] = [], leaving full: [PeerID] = [],
        byteCount: Int? = nil
    ) throws(Refusal) -> Outcome {
        let upload = try openRecord(id)
        let former = try openReservation(id, number)
        let keeping = former.peers.filter { !excluding.contains($0) && !full.contains($0) }
        let reservation = try place(
            AllocationRequest(
                upload: id, shardNumber: number, shardByteCount: byteCount ?? former.byteCount,
                policy: upload.options.policy, keeping: keeping, excluding: excluding,
                atMilliseconds: logTime.millisecondsSinceEpoch, rulesVersion: rulesVersion),
            with: upload.options, replacing: former)
        holderTable.release(former)
        holderTable.reserve(reservation.byteCount, on: reservation.peers)
        setReservation(id, number, reservation)
        return .reserved(ReservedShard(reservation))
    }

    /// The reservations of an upload's unsealed shards, by number.
    package func reservations(of id: UploadID) -> [Reservation] {
        manifests[id]?.reservations ?? []
    }

    /// The reservation of a shard that is not sealed yet.
    func openReservation(_ id: UploadID, _ number: Int) throws(Refusal) -> Reservation {
        _ = try openRecord(id)
        guard let manifest = manifests[id], manifest.entries.indices.contains(number) else {
            throw .unknownShard(id, number: number)
        }
        guard case .reserved(let reservation) = manifest.entries[number] else {
            throw .shardAlreadySealed(id, number: number)
        }
        return reservation
    }

    /// Every holder as placement sees it, by ID.
    package var capacities: [PeerCapacity] { holders.map(\.capacity) }

    private func place(
        _ request: AllocationRequest, with options: UploadOptions, replacing former: Reservation?
    ) throws(Refusal) -> Reservation {
        let (decision, policy) = try decide(request)
        try checkProtection(of: decision.chosen, for: request, policy, with: options)
        var kept = KeptDecision(
            logIndex: appliedIndex, logTime: logTime, upload: request.upload,
            shardNumber: request.shardNumber, shardByteCount: request.shardByteCount,
            policy: policy, keeping: request.keeping, excluding: request.excluding,
            chosen: decision.chosen, counts: decision.counts, inputDigest: decision.inputDigest,
            rulesVersion: decision.rulesVersion)
        if rules.hasClaims, uploads[request.upload]?.options.purpose == .compaction {
            kept.cause = PlacementCause(.compaction)
        }
        var reservation = Reservation(
            byteCount: request.shardByteCount, peers: decision.chosen,
            allocationVersion: (former?.allocationVersion ?? 0) + 1, decision: kept)
        if let scheme = request.policy.erasure {
            // Kept peers come first and keep their fragments.
            let taken = decision.chosen.compactMap { former?.fragmentNumber(of: $0) }
            let free = (0..<scheme.fragmentCount).filter { !taken.contains($0) }
            reservation.fragmentNumbers = Array((taken + free).prefix(decision.chosen.count))
        }
        return reservation
    }

    /// A shard that is too small for fragments needs only the holders of its replicas.
    private func decide(
        _ request: AllocationRequest
    ) throws(Refusal) -> (AllocationDecision, AllocationPolicy) {
        do {
            return (try allocateShard(request), request.policy)
        } catch {
            let form = request.policy.redundancy.forShard(fileByteCount: request.shardByteCount)
            guard rules.replicatesSmallShards, form != request.policy.redundancy,
                uploads[request.upload] != nil
            else { throw Refusal(error) }
            var reduced = request
            reduced.policy = request.policy.with(form, on: request.policy.userAllocations)
            return try decide(reduced)
        }
    }

    mutating func setReservation(
        _ id: UploadID, _ number: Int, _ reservation: Reservation
    ) {
        layerTable.setReservation(reservation, at: ShardUse(upload: id, number: number))
    }
}
