import ShardPlanner

/// Decides which uploads may use the `SpaceReserve` of full peers.
extension PinsetState {
    /// The bytes that a peer may store beyond its capacity.
    package func reserveByteCount(of member: PeerRecord) -> Int {
        rules.hasSpaceReserve ? SpaceReserve.byteCount(forCapacity: member.capacityByteCount) : 0
    }

    /// How many bytes a compaction or a merge should copy before it deletes the originals. Uploads
    /// need free space meanwhile, and removals need their half of the reserve.
    package var rewriteByteLimit: Int {
        let free = holders.reduce(0) { $0 + min($1.freeByteCount, 1 << 50) }
        let reserve = holders.map(reserveByteCount).filter { $0 > 0 }.min() ?? 0
        return max(free / 8, reserve / 4)
    }

    func reserveAccess(of options: UploadOptions) -> SpaceReserve.Access {
        guard rules.hasSpaceReserve else { return .none }
        switch options.purpose {
        // An index describes shards that are already stored, and compaction writes one too.
        case .compaction, .index: return .all
        case .repair: return .none
        case .content:
            guard let request = options.request else { return .none }
            // A commit that began at cluster version 3 first writes its attributes to a table.
            let isTable = request.draft?.hasPrefix(".table") == true
            return request.isRemoval || request.commitsDraft || isTable ? .half : .none
        }
    }

    func reserveAccess(of id: UploadID) -> SpaceReserve.Access {
        uploads[id].map { reserveAccess(of: $0.options) } ?? .none
    }

    /// Uses the reserve only for a shard that is refused without it. Otherwise optional replicas
    /// would exhaust the reserve of a full peer while other peers have free space.
    func allocateShard(_ request: AllocationRequest) throws(AllocationError) -> AllocationDecision {
        do {
            return try allocate(request, among: capacities)
        } catch {
            let access = reserveAccess(of: request.upload)
            guard access != .none else { throw error }
            return try allocate(request, among: capacities.map { $0.including(access) })
        }
    }

    /// Repeats an allocation that used the reserve. Its upload may be unknown to this state.
    func allocateInReserve(_ request: AllocationRequest, inputDigest: [UInt8])
        -> AllocationDecision?
    {
        // A refusal means that the decision was made with another part of the reserve.
        SpaceReserve.Access.allCases.compactMap { access in
            try? allocate(request, among: capacities.map { $0.including(access) })
        }.first { $0.inputDigest == inputDigest }
    }
}
