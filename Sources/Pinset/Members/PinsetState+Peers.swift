import Multiformats
import ShardPlanner

/// Members: who they are, what they lend, whether they are there.
extension PinsetState {
    mutating func joinPeer(_ join: PeerJoin) throws(Refusal) -> Outcome {
        try checkStorage(join.storageID, of: join.peer, capacityByteCount: join.capacityByteCount)
        guard let known = peers[join.peer] else {
            holderTable.insert(PeerRecord(join))
            updateSites()
            effects.changes.membership = true
            return .done
        }
        guard known.isMember else {
            throw .badArgument("this peer was merged into another, which uses it as \(known.name)")
        }
        if known.storageID != join.storageID {
            guard join.replacesStorage else {
                throw .storageDiffers(join.peer, known: known.storageID, given: join.storageID)
            }
            loseCopies(of: join.peer)
        }
        holderTable.update(join.peer) {
            $0.name = join.name
            $0.addresses = join.addresses
            $0.zone = join.zone
            $0.host = join.host
            $0.storageID = join.storageID
            $0.capacityByteCount = join.capacityByteCount
        }
        refreshDisks(of: join.peer)
        updateSites()
        effects.changes.membership = true
        return .done
    }

    mutating func setCapacity(_ peer: PeerID, byteCount: Int) throws(Refusal) -> Outcome {
        try checkMember(peer)
        guard byteCount >= 0 else {
            throw .badArgument("a capacity of \(byteCount) bytes makes no sense")
        }
        holderTable.update(peer) { $0.capacityByteCount = byteCount }
        effects.changes.membership = true
        return .done
    }

    mutating func setStatus(_ peer: PeerID, _ status: PeerStatus) throws(Refusal) -> Outcome {
        _ = try existingMember(peer)
        holderTable.update(peer) { $0.status = status }
        refreshDisks(of: peer)
        effects.changes.membership = true
        return .done
    }

    mutating func setDraining(_ peer: PeerID, _ isDraining: Bool) throws(Refusal) -> Outcome {
        try checkMember(peer)
        let ids = withDisks([peer])
        if isDraining { try checkLocks(allowDraining: ids) }
        for id in ids { holderTable.update(id) { $0.isDraining = isDraining } }
        updateSpread()
        effects.changes.membership = true
        return .done
    }

    mutating func forgetPeer(_ peer: PeerID, acceptingLoss: Bool, acceptingWeaker: Bool = false)
        throws(Refusal) -> Outcome
    {
        try checkMember(peer)
        let ids = withDisks([peer])
        try checkRemoval(
            of: ids, named: peer, acceptingLoss: acceptingLoss, acceptingWeaker: acceptingWeaker)
        abandonUploads(coordinatedBy: ids)
        for id in ids.sorted() { loseCopies(of: id) }
        for id in ids { holderTable.remove(id) }
        updateSites()
        effects.changes.membership = true
        return .done
    }

    func checkRemoval(
        of ids: Set<PeerID>, named peer: PeerID, acceptingLoss: Bool, acceptingWeaker: Bool
    ) throws(Refusal) {
        var (copyCount, reservedByteCount) = (0, 0)
        for record in ids.compactMap({ peers[$0] }) {
            copyCount += record.copyCount
            reservedByteCount.addClamping(record.reservedByteCount)
        }
        let isFree = rules.enforcesGuard && !acceptingWeaker ? areDrained(ids) : areSpare(ids)
        // A reservation is a promise to an open upload: it ends or is moved by its coordinator.
        guard reservedByteCount == 0, copyCount == 0 || acceptingLoss || isFree else {
            throw .peerHoldsShards(peer, copies: copyCount, reservedByteCount: reservedByteCount)
        }
        let isWorking = ids.contains {
            peers[$0].map { $0.status == .up && $0.copyCount > 0 } == true
        }
        if acceptingLoss, hasLocks, isWorking, !areSpare(ids) {
            throw .catalog(.holdsLockedData(peer))
        }
    }

    /// Aborts the uploads of these coordinators, but keeps the sealed shards of resumable ones.
    mutating func abandonUploads(coordinatedBy ids: Set<PeerID>) {
        for upload in allOpenUploads
        where upload.isWritable && ids.contains(upload.options.coordinator) {
            let peer = upload.options.coordinator
            abandon(upload, reason: "peer \(peer), which took it, was removed")
        }
    }

    func checkStorage(_ id: StorageID, of peer: PeerID, capacityByteCount: Int) throws(Refusal) {
        guard capacityByteCount >= 0 else {
            throw .badArgument("a capacity of \(capacityByteCount) bytes makes no sense")
        }
        if let owner = sortedPeers.first(where: { peers[$0]?.storageID == id }), owner != peer {
            throw .badArgument(
                "storage \(id) belongs to peer \(owner); a copied data directory "
                    + "needs an identity of its own")
        }
    }

    func existingMember(_ peer: PeerID) throws(Refusal) -> PeerRecord {
        guard let record = member(peer) else { throw .unknownPeer(peer) }
        return record
    }

    /// Accepts a disk too.
    func checkMember(_ peer: PeerID) throws(Refusal) {
        guard peers[peer] != nil else { throw .unknownPeer(peer) }
    }

    /// All copies of a peer are gone, dropped ones included.
    mutating func loseCopies(of peer: PeerID) {
        regroup()
        for cid in lowestFiles(on: peer, after: nil, limit: .max) {
            placedShards.update(cid) { $0.copies.removeAll { $0.peer == peer } }
            placedShards.packIfLarge()
        }
        effects.changes.shards.formUnion(dropTable.forgetAll(of: peer))
        effects.peers.insert(peer)
        holderTable.loseFiles(of: peer)
    }
}
