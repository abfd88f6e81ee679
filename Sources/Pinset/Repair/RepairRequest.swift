import Multiformats
import ShardPlanner

/// Asks for space for new files of an existing shard or fragment.
package struct RepairRequest: Equatable, Sendable {
    package enum Kind: Equatable, Sendable {
        /// A missing replica or fragment.
        case copy
        /// One file more than required, so that another can be dropped as surplus.
        case move
        /// All fragments of a shard, completed by `sealFragments`.
        case encode(ErasureScheme, fragmentByteCount: Int)
    }

    package var shard: CID
    package var kind: Kind
    /// The peers that placement chooses from; a move uses the first.
    package var targets: [PeerID]
    package var coordinator: PeerID
    package var cause: PlacementCause?

    package init(
        shard: CID, kind: Kind, targets: [PeerID], coordinator: PeerID, cause: PlacementCause? = nil
    ) {
        self.shard = shard
        self.kind = kind
        self.targets = targets
        self.coordinator = coordinator
        self.cause = cause
    }

    fileprivate func options(for record: ShardRecord) -> UploadOptions {
        let policy: AllocationPolicy =
            switch kind {
            case .copy: .replicas(upTo: 1, on: targets)
            case .move: .replicas(upTo: record.copies.count + 1, on: Array(targets.prefix(1)))
            case .encode(let scheme, _): .fragments(of: scheme, on: targets)
            }
        return UploadOptions(
            name: "copy of \(shard)", policy: policy, shardLimitByteCount: nil,
            coordinator: coordinator)
    }
}

extension PinsetState {
    mutating func beginRepair(_ id: UploadID, _ request: RepairRequest) throws(Refusal) -> Outcome {
        guard !knows(id) else { throw .uploadExists(id) }
        guard !request.targets.isEmpty else { throw .badArgument("a repair needs a target peer") }
        for peer in [request.coordinator] + request.targets { try checkMember(peer) }
        let shard = try existingShard(request.shard)
        var options = request.options(for: shard)
        options.purpose = .repair(request.shard)
        var byteCount = shard.description.fileByteCount
        if case .encode(_, let fragmentByteCount) = request.kind { byteCount = fragmentByteCount }
        // Targets are holders, but as allocations a data directory would include its peer's disks.
        let targets = Set(options.policy.userAllocations)
        var excluded = withDisks(targets).subtracting(targets)
        if isGrowth(request.kind, of: shard) {
            // Concurrent repairs were planned with the same free space.
            excluded.formUnion(targets.filter { peers[$0]?.growthByteCount ?? 0 < byteCount })
        }
        var reservation = try place(
            id, number: 0, byteCount: max(1, byteCount), with: options,
            excluding: excluded.sorted())
        reservation.decision.cause = request.cause
        try checkSpread(of: shard, on: reservation.peers)
        insertUpload(id, options)
        return reserve(reservation)
    }

    mutating func finishRepair(_ id: UploadID, receipts: [Receipt]) throws(Refusal) -> Outcome {
        let options = try openRecord(id).options
        guard case .repair(let cid) = options.purpose, options.policy.erasure == nil else {
            throw .wrongPurpose(of: id)
        }
        let reservation = try openReservation(id, 0)
        let shard = try existingShard(cid)
        guard !receipts.isEmpty else { throw .tooFewReceipts(found: 0, required: 1) }
        try check(receipts, of: shard.description, against: reservation)
        try checkSpread(of: shard, on: receipts.map(\.peer))
        let limit = max(shard.redundancy.targetStrength, options.policy.replicationMax)
        let kept = replicasToKeep(receipts, of: shard, upTo: limit).kept
        let surplus = accept(receipts, of: cid, keeping: kept, decision: reservation.decision)
        if rules.hasClaims, !kept.isEmpty, let position = shard.fragmentOf {
            placedShards.update(position.shard) { $0.decision = reservation.decision }
        }
        completeRepair(id)
        return sealed(cid, alreadyHeld: true, surplus: surplus)
    }

    mutating func completeRepair(_ id: UploadID) {
        _ = releaseManifest(id)
        end(id, .completed(at: logTime))
    }

    /// A repair holds no reference, so its shard can be deleted at any time.
    func existingShard(_ cid: CID) throws(Refusal) -> ShardRecord {
        guard let shard = shards[cid] else { throw .badArgument("shard \(cid) no longer exists") }
        return shard
    }

    private func isGrowth(_ kind: RepairRequest.Kind, of shard: ShardRecord) -> Bool {
        switch kind {
        case .copy: growsByReplica(shard) || growsByDecoding(shard)
        case .move: false
        case .encode: growsByEncoding(shard)
        }
    }

    private func checkSpread(of file: ShardRecord, on targets: [PeerID]) throws(Refusal) {
        let taken = siblingDomains(of: file)
        for peer in targets where file.copy(on: peer) == nil {
            guard taken.contains(domain(of: peer)) else { continue }
            let place = failureDomain == .disk ? "disk" : "the host of peer"
            throw .badArgument("\(place) \(peer) has another fragment of the same shard")
        }
    }
}
