import Multiformats
import ShardPlanner

/// Applies `DiskCommand`s.
extension PinsetState {
    mutating func perform(_ command: DiskCommand) throws(Refusal) -> Outcome {
        switch command {
        case .configure(let peer, let storesShards, let domain):
            let record = try existingMember(peer)
            if record.storesShards, !storesShards {
                guard record.copyCount == 0, record.reservedByteCount == 0 else {
                    throw .peerHoldsShards(
                        peer, copies: record.copyCount, reservedByteCount: record.reservedByteCount)
                }
                removeHolder(peer)
            }
            holderTable.update(peer) {
                ($0.storesShards, $0.failureDomain) = (storesShards, domain)
            }
        case .attach(let join): try attach(join)
        case .setFault(let disk, let owner, let fault):
            guard peers[disk]?.disk?.owner == owner else {
                throw .badArgument("disk \(disk) is not attached to peer \(owner)")
            }
            holderTable.update(disk) { $0.disk?.fault = fault }
            refreshDisks(of: owner)
        case .setDraining(let holder, let isDraining):
            try checkHolder(holder)
            if isDraining { try checkLocks(allowDraining: [holder]) }
            holderTable.update(holder) { $0.isDraining = isDraining }
        case .remove(let holder, let acceptingLoss, let acceptingWeaker):
            try checkHolder(holder)
            try checkRemoval(
                of: [holder], named: holder, acceptingLoss: acceptingLoss,
                acceptingWeaker: acceptingWeaker)
            if peers[holder]?.isMember == false { abandonUploads(coordinatedBy: [holder]) }
            removeHolder(holder)
        case .markDamaged(let holder, let files):
            for file in files {
                _ = try markDamaged(holder, shard: file.shard, generation: file.generation)
            }
            return .done
        case .adopt(let holder, let files):
            try adopt(files, on: holder)
            return .done
        case .nameFragment(let position, let cid, _):
            if shards[position.placeholder] != nil { nameFragment(position, cid) }
            return .done
        case .replace(let former, let successor): try replace(former, with: successor)
        case .renewRecovery: return setRecoveryRenewed(true)
        }
        updateSites()
        effects.changes.membership = true
        return .done
    }

    /// Copies a member's labels, addresses, maintenance and status to its disks.
    mutating func refreshDisks(of member: PeerID) {
        guard let owner = peers[member] else { return }
        for former in allRecords where former.disk?.owner == member {
            var record = former
            record.name = "\(owner.name):\(record.disk?.path ?? "")"
            (record.addresses, record.zone, record.host) = (owner.addresses, owner.zone, owner.host)
            record.maintenanceEnd = owner.maintenanceEnd
            if owner.isUp, record.disk?.fault == nil {
                record.status = .up
            } else if record.isUp {
                // A disk that is already down keeps its time, so its grace period continues.
                record.status = owner.isUp ? .down(since: logTime) : owner.status
            }
            if record != former { holderTable.update(record.peer) { $0 = record } }
        }
    }

    /// Forgets the files of a holder, and the record of a disk.
    mutating func removeHolder(_ id: PeerID) {
        loseCopies(of: id)
        guard peers[id]?.isMember == true else { return holderTable.remove(id) }
        holderTable.update(id) {
            ($0.storesShards, $0.isDraining, $0.capacityByteCount) = (false, false, 0)
        }
    }

    private func checkHolder(_ id: PeerID) throws(Refusal) {
        guard peers[id]?.storesShards == true else { throw .unknownPeer(id) }
    }

    private mutating func attach(_ join: DiskJoin) throws(Refusal) {
        let owner = try existingMember(join.attachment.owner)
        try checkStorage(join.storageID, of: join.disk, capacityByteCount: join.capacityByteCount)
        if let known = peers[join.disk] {
            try checkAttachment(join, of: known)
            if known.owner != owner.peer { abandonUploads(coordinatedBy: [join.disk]) }
        }
        saveRecord(of: join)
        refreshDisks(of: owner.peer)
    }

    /// Creates or updates the record of a disk, without its owner's labels.
    mutating func saveRecord(of join: DiskJoin) {
        if peers[join.disk] == nil {
            var record = PeerRecord(
                PeerJoin(peer: join.disk, name: "", storageID: join.storageID, capacityByteCount: 0)
            )
            record.isDraining = peers[join.attachment.owner].map(summary)?.isDraining == true
            holderTable.insert(record)
        }
        holderTable.update(join.disk) {
            ($0.disk, $0.failureDomain, $0.isDemoted) = (join.attachment, nil, false)
            $0.capacityByteCount = join.capacityByteCount
        }
    }

    private func checkAttachment(_ join: DiskJoin, of known: PeerRecord) throws(Refusal) {
        guard known.storageID == join.storageID else {
            throw .storageDiffers(join.disk, known: known.storageID, given: join.storageID)
        }
        let (owner, epoch) = (join.attachment.owner, known.disk?.epoch ?? 0)
        guard join.disk != owner else {
            throw .badArgument("a peer cannot attach its own data directory as a disk")
        }
        guard join.attachment.epoch >= epoch + (known.owner == owner ? 0 : 1) else {
            throw .badArgument(
                "disk \(join.disk) has since been attached as \(known.name); this is an outdated "
                    + "copy of it")
        }
        guard known.owner != owner else { return }
        guard !known.isUp else {
            throw .badArgument(
                "\(known.name) is still online; stop its peer or unmount it there, and wait until "
                    + "it is reported as down")
        }
        guard known.storesShards, withDisks([join.disk]).count == 1 else {
            throw .badArgument(
                "peer \(known.name) stores shards on separate disks; add those disks first")
        }
    }
}
