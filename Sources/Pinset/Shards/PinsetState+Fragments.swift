import Multiformats
import ShardPlanner

/// Sealing erasure-coded shards, and the rule that a failure domain has one fragment of each (RFC 0021).
extension PinsetState {
    /// By fragment number.
    package func fragments(of coding: ShardCoding) -> [ShardRecord] { shards.fragments(of: coding) }

    /// The format of new codings.
    package var fragmentFormat: FragmentFormat {
        clusterVersion >= FragmentFormat.xxh3Cells.requiredVersion ? .xxh3Cells : .sha256Cells
    }

    package func newCode(_ scheme: ErasureScheme) -> FragmentCode {
        FragmentCode(scheme, format: fragmentFormat)
    }

    /// A shard's record, followed by those of its fragments.
    package func files(of shard: ShardRecord) -> [ShardRecord] {
        [shard] + shard.codings.flatMap { fragments(of: $0) }
    }

    /// Rejects an erasure code that has more fragments than there are eligible failure domains.
    package func checkHosts(for policy: AllocationPolicy) throws(Refusal) {
        guard policy.erasure != nil else { return }
        let required = policy.redundancy.requiredDomainCount
        let allowed = holders(allowedBy: policy.userAllocations).filter { !$0.isDraining }
        let found = domainCount(of: allowed.map(\.peer))
        guard found < required else { return }
        guard failureDomain == .disk else { throw .tooFewHosts(found: found, required: required) }
        throw .tooFewDisks(found: found, required: required)
    }

    mutating func sealFragments(
        _ id: UploadID, number: Int, _ coded: CodedShard
    ) throws(Refusal) -> Outcome {
        let options = try openRecord(id).options
        let reservation = try openReservation(id, number)
        guard let scheme = options.policy.erasure else { throw .wrongPurpose(of: id) }
        let required = options.policy.redundancy.requiredFileCount(
            allocated: reservation.peers.count)
        let cid = coded.shard.cid
        if case .repair(let repaired) = options.purpose {
            guard try existingShard(repaired).description == coded.shard else {
                throw .shardDiffers(cid)
            }
        }
        let code = FragmentCode(scheme, format: coded.format)
        let coding = ShardCoding(code: code, fragments: coded.fragments.map(\.cid))
        try check(coded, as: coding, against: reservation, in: id)
        let held = fragments(of: coding).count { !goodHolders(of: $0).isEmpty }
        guard max(held, coded.receipts.count) >= required else {
            throw .tooFewReceipts(found: coded.receipts.count, required: required)
        }

        for (number, name) in shards[cid]?.coding(code)?.names(in: coding, of: cid) ?? [] {
            nameFragment(FragmentPosition(of: cid, code, number: number), name)
        }
        let alreadyHeld = shards[cid] != nil
        insertShard(
            coded.shard, redundancy: options.policy.redundancy, decision: reservation.decision)
        addCoding(code, fragments: coded.fragments, to: cid, decision: reservation.decision)
        // Mixing two placements could put two fragments on one host, so the more complete one wins.
        // On a tie the new one wins, because its files have just been verified.
        let replacing = coded.receipts.count >= held + (rules.hasPlacementRule ? 0 : 1)
        let accepted = replacing ? receiptsToAccept(of: coded, as: reservation) : []
        let surplus = accept(coded, as: reservation, keeping: accepted)
        if options.purpose == .repair(cid) {
            completeRepair(id)
        } else {
            holderTable.release(reservation)
            addUse(ShardUse(upload: id, number: number), of: cid)
        }
        return sealed(cid, alreadyHeld: alreadyHeld, surplus: surplus)
    }

    mutating func setCodings(_ codings: [ShardCoding], of cid: CID) {
        placedShards.update(cid) { $0.codings = codings }
        for use in uses(of: cid) {
            updateIndexNeed(of: use.upload, root: manifests[use.upload]?.root)
        }
    }

    mutating func addCoding(
        _ code: FragmentCode, fragments: [ShardDescription], to cid: CID, decision: KeptDecision
    ) {
        let coding = ShardCoding(code: code, fragments: fragments.map(\.cid))
        guard let codings = shards[cid]?.codings, !codings.contains(coding) else { return }
        for (number, fragment) in fragments.enumerated() {
            insertShard(fragment, redundancy: .replicas(min: 1, max: 1), decision: decision)
            placedShards.update(fragment.cid) {
                $0.fragmentOf = FragmentPosition(shard: cid, code: code, number: number)
            }
        }
        setCodings(codings + [coding], of: cid)
    }

    /// A new fragment displaces the stored one in its failure domain. If the guard refuses that, only
    /// the new fragments that displace none are kept.
    private mutating func receiptsToAccept(of coded: CodedShard, as reservation: Reservation)
        -> [Receipt]
    {
        guard rules.enforcesGuard, let shard = shards[coded.shard.cid],
            let code = shards[coded.fragments[0].cid]?.fragmentOf?.code
        else { return coded.receipts }
        let before = ListedFiles(of: shard, in: self)
        let taken = Set(before.entries.filter { $0.code == code }.map { domain(of: $0.holder) })
        let domains = Set(coded.receipts.map { domain(of: $0.peer) })
        guard !taken.isDisjoint(with: domains) else { return coded.receipts }
        var after = before.removing {
            $0.code == code && domains.contains(domain(of: $0.holder))
        }
        for receipt in coded.receipts {
            guard let number = reservation.fragmentNumber(of: receipt.peer),
                let fragment = shards[coded.fragments[number].cid], let holder = peers[receipt.peer]
            else { continue }
            after.add(fragment, on: holder)
        }
        if passGuard(shard, becoming: after) { return coded.receipts }
        return coded.receipts.filter { !taken.contains(domain(of: $0.peer)) }
    }

    /// - Returns: The peers whose new files are not needed.
    private mutating func accept(
        _ coded: CodedShard, as reservation: Reservation, keeping kept: [Receipt]
    ) -> [PeerID] {
        let hosts = Set(kept.map { domain(of: $0.peer) })
        var surplus: [PeerID] = []
        for (number, fragment) in coded.fragments.enumerated() {
            let receipts = coded.receipts.filter {
                reservation.fragmentNumber(of: $0.peer) == number
            }
            surplus += accept(
                receipts, of: fragment.cid, keeping: receipts.filter(kept.contains),
                decision: reservation.decision)
            for copy in shards[fragment.cid]?.copies ?? []
            where copy.peer != receipts.first?.peer && hosts.contains(domain(of: copy.peer)) {
                removeCopy(copy, of: fragment.cid)
            }
        }
        if !kept.isEmpty {
            placedShards.update(coded.shard.cid) { $0.decision = reservation.decision }
        }
        return surplus
    }

    private func check(
        _ coded: CodedShard, as coding: ShardCoding, against reservation: Reservation,
        in id: UploadID
    ) throws(Refusal) {
        let (cid, count) = (coded.shard.cid, coding.scheme.fragmentCount)
        try check(coded.shard, reservedByteCount: .max, in: id)
        guard coding.fragments.count == count, Set(coding.fragments + [cid]).count == count + 1,
            Set(coded.fragments.map(\.fileByteCount)).count == 1
        else { throw .badArgument("shard \(cid) needs \(count) distinct fragments of equal size") }
        let known = shards[cid]
        // Fragments encode the file, so its length must match as well.
        guard known?.fragmentOf == nil, known == nil || known?.description == coded.shard,
            known?.coding(coding.code).map({ $0.isCompleted(by: coding, of: cid) })
                ?? fragments(of: coding).isEmpty
        else { throw .shardDiffers(cid) }
        for fragment in coded.fragments {
            try check(fragment, reservedByteCount: reservation.byteCount, in: id)
        }
        var seen: Set<PeerID> = []
        for receipt in coded.receipts {
            guard let number = reservation.fragmentNumber(of: receipt.peer),
                coded.fragments.indices.contains(number)
            else { throw .receiptFromStranger(receipt.peer) }
            guard seen.insert(receipt.peer).inserted else { throw .receiptTwice(receipt.peer) }
            try check([receipt], of: coded.fragments[number], against: reservation)
        }
    }

    // MARK: - Spread

    package func hostCount(of ids: some Sequence<PeerID>) -> Int {
        Set(ids.compactMap { peers[$0]?.machine }).count
    }

    /// The host of a holder, or the holder itself in the failure domain `disk`.
    func domain(of holder: PeerID) -> Machine {
        peers[holder].map { failureDomain.domain(of: $0.site) } ?? .dedicated(holder)
    }

    /// How many fragments of one shard these holders can store.
    package func domainCount(of ids: some Sequence<PeerID>) -> Int { Set(ids.map(domain)).count }

    /// The domains with another fragment of the same shard, even a corrupt or offline one, which may
    /// return. Empty for a replica.
    func siblingDomains(of file: ShardRecord) -> Set<Machine> {
        Set(siblings(of: file).map { domain(of: $0.peer) })
    }

    func siblings(of file: ShardRecord) -> [ShardCopy] {
        guard let position = file.fragmentOf,
            let coding = shards[position.shard]?.coding(position.code)
        else { return [] }
        return fragments(of: coding).filter { $0.description.cid != file.description.cid }
            .flatMap(\.copies)
    }
}
