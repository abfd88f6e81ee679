import Algorithms
import Multiformats
import ShardPlanner

/// Sealed shards: their copies, who uses them, and what becomes of copies nobody needs.
extension PinsetState {
    mutating func sealShard(
        _ id: UploadID, number: Int, _ description: ShardDescription, receipts: [Receipt]
    ) throws(Refusal) -> Outcome {
        let reservation = try openReservation(id, number)
        if case .repair = uploads[id]?.options.purpose { throw .wrongPurpose(of: id) }
        guard !reservation.peers.isEmpty else { throw .tooFewReceipts(found: 0, required: 1) }
        try check(description, reservedByteCount: reservation.byteCount, in: id)
        try check(receipts, of: description, against: reservation)
        guard let asked = manifests[id]?.policy.redundancy else { throw .unknownUpload(id) }
        let former = shards[description.cid]
        guard former?.fragmentOf == nil else { throw .shardDiffers(description.cid) }

        let wanted = asked.stricter(than: former?.redundancy ?? asked)
        // The new files are verified and the existing ones are not, so repair chooses the surplus.
        let limit = rules.hasPlacementRule ? Int.max : wanted.targetStrength
        let (kept, total) = replicasToKeep(receipts, of: former, upTo: limit)
        let required = asked.asReplicas.requiredFileCount(allocated: reservation.peers.count)
        guard total >= required else { throw .tooFewReceipts(found: total, required: required) }

        holderTable.release(reservation)
        insertShard(description, redundancy: asked, decision: reservation.decision)
        addUse(ShardUse(upload: id, number: number), of: description.cid)
        let surplus = accept(
            receipts, of: description.cid, keeping: kept, decision: reservation.decision)
        return sealed(description.cid, alreadyHeld: former != nil, surplus: surplus)
    }

    /// Creates the record of a shard unless it exists.
    mutating func insertShard(
        _ description: ShardDescription, redundancy: Redundancy, decision: KeptDecision
    ) {
        guard shards[description.cid] == nil else { return }
        placedShards.insert(
            ShardRecord(
                description: description, copies: [], redundancy: redundancy, decision: decision))
    }

    /// The receipts of new holders that a shard needs, and its reliable replicas including those.
    func replicasToKeep(
        _ receipts: [Receipt], of shard: ShardRecord?, upTo limit: Int
    ) -> (kept: [Receipt], total: Int) {
        let held = shard?.copies ?? []
        let proven = Set(receipts.map(\.peer))
        let good = held.count {
            proven.contains($0.peer) || $0.isGood && peers[$0.peer]?.isReliable == true
        }
        let kept = newReplicas(receipts, besides: held).prefix(max(0, limit - good))
        return (Array(kept), good + kept.count)
    }

    /// Records the `kept` replicas and those of existing holders, and drops the other new files.
    ///
    /// - Returns: The peers whose files were dropped.
    mutating func accept(
        _ receipts: [Receipt], of cid: CID, keeping kept: [Receipt], decision: KeptDecision
    ) -> [PeerID] {
        let fresh = newReplicas(receipts, besides: shards[cid]?.copies ?? [])
        placedShards.noteChange(of: cid)
        for receipt in receipts where !fresh.contains(receipt) { renewCopy(receipt, of: cid) }
        for receipt in fresh where kept.contains(receipt) {
            addCopy(receipt, of: cid, decision: decision)
        }
        let surplus = fresh.filter { !kept.contains($0) }
        for receipt in surplus { dropFile(of: cid, receipt.fileByteCount, on: receipt.peer) }
        return surplus.map(\.peer)
    }

    func sealed(_ cid: CID, alreadyHeld: Bool, surplus: [PeerID]) -> Outcome {
        let copies = shards[cid].map { files(of: $0).flatMap(\.copies) } ?? []
        return .sealed(
            SealedShard(
                holders: Set(copies.map(\.peer)).sorted(), alreadyHeld: alreadyHeld,
                surplus: surplus.sorted()))
    }

    mutating func confirmDropped(
        _ peer: PeerID, shard: CID, generation: Int
    ) throws(Refusal) -> Outcome {
        try checkMember(peer)
        let key = DropKey(peer: peer, shard: shard)
        // The record's age before this command decides whether it is forgotten.
        guard let isOld = drops[peer]?[shard].map({ isOutdated($0, before: oldestOpenIndex) }),
            let byteCount = dropTable.confirm(
                key, through: generation, at: rules.forgetsOldDrops ? appliedIndex : nil)
        else { return .done }
        holderTable.confirmDrop(byteCount: byteCount, on: peer)
        if isOld, drops[peer]?[shard]?.pending.isEmpty == true { dropTable.forget(key) }
        effects.changes.shards.insert(shard)
        return .done
    }

    // MARK: - Damage

    mutating func markDamaged(
        _ peer: PeerID, shard cid: CID, generation: Int
    ) throws(Refusal) -> Outcome {
        guard let index = try copyIndex(peer, cid, generation, isGood: true) else { return .done }
        let next = dropTable.nextGeneration()
        placedShards.update(cid) { $0.copies[index].replacementGeneration = next }
        effects.peers.insert(peer)
        return .done
    }

    mutating func markWhole(
        _ peer: PeerID, shard cid: CID, generation: Int
    ) throws(Refusal) -> Outcome {
        guard let index = try copyIndex(peer, cid, generation, isGood: false) else { return .done }
        placedShards.update(cid) { $0.copies[index].replacementGeneration = nil }
        effects.peers.insert(peer)
        return .done
    }

    /// - Returns: `nil` when the copy was dropped, replaced or marked meanwhile.
    private func copyIndex(
        _ peer: PeerID, _ cid: CID, _ generation: Int, isGood: Bool
    ) throws(Refusal) -> Int? {
        try checkMember(peer)
        return shards[cid]?.copies.firstIndex {
            $0.peer == peer && $0.generation == generation && $0.isGood == isGood
        }
    }

    mutating func dropDamaged(
        _ peer: PeerID, shard cid: CID, generation: Int
    ) throws(Refusal) -> Outcome {
        guard let index = try copyIndex(peer, cid, generation, isGood: false),
            let shard = shards[cid]
        else { return .done }
        guard shard.copies.contains(where: \.isGood) else {
            throw .badArgument("no other copy of shard \(cid) is good; this one may still help")
        }
        removeCopy(shard.copies[index], of: cid)
        return .done
    }

    /// The owner sees to it that the copies which stay are whole.
    mutating func dropSurplus(
        _ peer: PeerID, shard cid: CID, generation: Int
    ) throws(Refusal) -> Outcome {
        guard let index = try copyIndex(peer, cid, generation, isGood: true),
            let shard = shards[cid]
        else { return .done }
        guard acceptsDrop(of: shard, on: peer),
            !rules.enforcesGuard
                || passGuard(self.shard(of: shard), without: { $0.isCopy(of: shard, on: peer) })
        else {
            throw .badArgument("shard \(cid) needs all the copies that it has")
        }
        removeCopy(shard.copies[index], of: cid)
        return .done
    }

    // MARK: - Copies

    mutating func removeCopy(_ copy: ShardCopy, of cid: CID) {
        if copy.isGood, let file = shards[cid] { noteRelease(ofFile: file) }
        placedShards.update(cid) { $0.copies.removeAll { $0.peer == copy.peer } }
        holderTable.removeCopy(copy)
        dropFile(of: cid, copy.fileByteCount, on: copy.peer)
    }

    /// Deletes the record of a shard or fragment and drops its files.
    ///
    /// - Returns: The size of the files.
    @discardableResult
    mutating func deleteShard(_ shard: ShardRecord) -> Int {
        let files = files(of: shard)
        if files.contains(where: { $0.copies.contains(where: \.isGood) }) {
            noteRelease(ofFile: shard)
        }
        var byteCount = 0
        for file in files {
            let cid = file.description.cid
            placedShards.delete(cid)
            for copy in file.copies {
                removeCopy(copy, of: cid)
                byteCount += copy.fileByteCount
            }
        }
        return byteCount
    }

    private mutating func addCopy(_ receipt: Receipt, of cid: CID, decision: KeptDecision) {
        // The receipt's generation is the one on disk: its drop may have been forgotten since.
        let copy = ShardCopy(
            peer: receipt.peer, generation: receipt.generation,
            fileByteCount: receipt.fileByteCount)
        placedShards.update(cid) {
            $0.copies.insert(copy, at: $0.copies.partitioningIndex { $0.peer >= receipt.peer })
            $0.decision = decision
        }
        effects.peers.insert(receipt.peer)
        holderTable.addCopy(copy)
    }

    /// A holder has proved a copy again, maybe a newer file than the one known.
    private mutating func renewCopy(_ receipt: Receipt, of cid: CID) {
        guard let index = shards[cid]?.copies.firstIndex(where: { $0.peer == receipt.peer }),
            let known = shards[cid]?.copies[index].generation, known < receipt.generation
        else { return }
        placedShards.update(cid) {
            $0.copies[index].generation = receipt.generation
            // Receipts for a file from before the damage are refused.
            $0.copies[index].replacementGeneration = nil
        }
        effects.peers.insert(receipt.peer)
    }

    /// Tells a peer to delete a file. Its space is not free until the peer confirms.
    private mutating func dropFile(of cid: CID, _ byteCount: Int, on peer: PeerID) {
        dropTable.add(DropKey(peer: peer, shard: cid), fileByteCount: byteCount, at: appliedIndex)
        effects.changes.shards.insert(cid)
        holderTable.addDrop(byteCount: byteCount, on: peer)
        effects.peers.insert(peer)
    }

    // MARK: - Memory of drops

    /// A drop may be forgotten when it is confirmed and no upload is open that could still bring
    /// a receipt from before it: a receipt is at least as new as its reservation.
    ///
    /// An upload can stay open for days. But a peer confirms a drop only after the uploads have
    /// released their claims on the file, so such a receipt is then in a command that was proposed
    /// earlier. From cluster version 4 on, the drop is forgotten once that command is too old.
    private func canForget(_ record: DropRecord, before oldestOpen: LogIndex?) -> Bool {
        record.pending.isEmpty && isOutdated(record, before: oldestOpen)
    }

    private func isOutdated(_ record: DropRecord, before oldestOpen: LogIndex?) -> Bool {
        if rules.forgetsOldDrops, record.logIndex < requests.forgottenThrough { return true }
        return oldestOpen.map { record.logIndex < $0 } ?? true
    }

    private var oldestOpenIndex: LogIndex? {
        openUploads.compactMap { uploads[$0]?.openedIndex }.min()
    }

    var hasDropsToForget: Bool {
        let oldestOpen = oldestOpenIndex
        return drops.values.contains { records in
            records.values.contains { canForget($0, before: oldestOpen) }
        }
    }

    mutating func forgetDrops() {
        let oldestOpen = oldestOpenIndex
        for peer in sortedPeers {
            let forgettable = (drops[peer] ?? [:]).filter { canForget($1, before: oldestOpen) }
            for cid in forgettable.keys { dropTable.forget(DropKey(peer: peer, shard: cid)) }
        }
    }

    // MARK: - Checks

    func check(
        _ shard: ShardDescription, reservedByteCount: Int, in id: UploadID
    ) throws(Refusal) {
        guard shard.blockCount >= 1, shard.payloadByteCount >= 0,
            (0..<max(0, shard.fileByteCount)).contains(shard.storedByteCount),
            rules.compressesShards || !shard.isCompressed,
            shard.depth == 1 || shard.depth == 2
        else {
            throw .badArgument(
                "a shard has at least one block, a file longer than its blocks, and one or two "
                    + "levels of lists")
        }
        guard shard.fileByteCount <= reservedByteCount else {
            throw .shardLargerThanReserved(
                fileByteCount: shard.fileByteCount, reservedByteCount: reservedByteCount)
        }
        guard let known = shards[shard.cid] else { return }
        let given = shard
        guard known.description.blockCount == given.blockCount,
            known.description.payloadByteCount == given.payloadByteCount,
            known.description.compressedByteCount == given.compressedByteCount,
            known.description.depth == given.depth
        else { throw .shardDiffers(shard.cid) }
        if let use = known.uses.first(where: { $0.upload == id }) {
            throw .shardInUpload(shard.cid, number: use.number)
        }
    }

    func check(
        _ receipts: [Receipt], of shard: ShardDescription, against reservation: Reservation
    ) throws(Refusal) {
        var seen: Set<PeerID> = []
        for receipt in receipts {
            let peer = receipt.peer
            guard let record = peers[peer], reservation.peers.contains(peer) else {
                throw .receiptFromStranger(peer)
            }
            guard seen.insert(peer).inserted else { throw .receiptTwice(peer) }
            guard receipt.storageID == record.storageID else {
                throw .storageDiffers(
                    peer, known: record.storageID, given: receipt.storageID)
            }
            guard receipt.fileByteCount == shard.fileByteCount else {
                throw .receiptSize(
                    peer, fileByteCount: receipt.fileByteCount, expected: shard.fileByteCount)
            }
            guard receipt.generation <= lastGeneration else {
                throw .badArgument(
                    "the receipt of peer \(peer) is of generation \(receipt.generation), there were "
                        + "only \(lastGeneration)")
            }
            let dropped = generation(ofShard: shard.cid, on: peer)
            guard receipt.generation >= dropped else {
                throw .receiptOutdated(
                    peer, generation: receipt.generation, droppedGeneration: dropped)
            }
        }
    }

    /// Receipts of new holders in the order they are worth keeping: one per zone that has no copy yet, then the
    /// others.
    private func newReplicas(_ receipts: [Receipt], besides held: [ShardCopy]) -> [Receipt] {
        let holders = held.map(\.peer)
        var zones = Set(holders.map { peers[$0]?.zone })
        var first: [Receipt] = []
        var rest: [Receipt] = []
        for receipt in receipts where !holders.contains(receipt.peer) {
            if zones.insert(peers[receipt.peer]?.zone).inserted {
                first.append(receipt)
            } else {
                rest.append(receipt)
            }
        }
        return first + rest
    }
}
