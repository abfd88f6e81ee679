import Multiformats
import ShardPlanner

/// The next step that brings a shard into the form that its users ask for.
///
/// Steps are derived from the state, so an interrupted conversion continues on any peer.
package struct Conversion: Equatable, Sendable {
    package enum Step: Equatable, Sendable {
        /// Store all fragments, on peers among `targets`.
        case encode(ErasureScheme, targets: [PeerID])
        /// Build a replica on this peer. Ordinary repair adds the others.
        case decode
        /// Verify this form (`nil` for replicas) against the block CIDs, then propose `retireForms`.
        case retire(keeping: FragmentCode?)
    }

    package var shard: ShardRecord
    package var step: Step
}

extension ShardRecord {
    /// Whether the shard lacks the required form or still has another.
    package var isConverting: Bool {
        guard let scheme = redundancy.scheme else { return !codings.isEmpty }
        return !copies.isEmpty || codings.map(\.scheme) != [scheme]
    }
}

extension PinsetState {
    /// The conversion steps that each holder is to take.
    package func conversions(_ search: RepairSearch, plans: inout RepairPlans)
        -> [PeerID: [Conversion]]
    {
        search.distribute(
            pendingConversions(lost: search.lost, ignoring: search.ignores, plans: &plans))
    }

    /// Retirements come first, so that few shards occupy space in two forms.
    func pendingConversions(
        lost: Set<PeerID>, ignoring ignores: (RepairLine) -> Bool = { _ in false },
        plans: inout RepairPlans
    ) -> [Assignment<Conversion>] {
        let groups = groupsNeedingRepair(lost: lost).filter(\.placement.isConverting)
        guard !groups.isEmpty else {
            plans.conversions.clear()
            return []
        }
        func find(_ work: ([ShardRecord]) -> [Assignment<Conversion>]?) -> [Assignment<Conversion>]
        {
            findWork(
                in: groups, lost: lost, limit: Self.repairWindow, isWanted: { !ignores($0.line) },
                work)
        }
        let retirements = find { files in
            assignments(for: files[0]) { shard in
                retirement(of: shard).flatMap { awaitsSpread(shard) ? nil : $0 }
            }
        }
        let repairers = activeRepairers
        plans.conversions.beginSearch(lost: lost, repairers: repairers, in: self)
        let newForms = find { files in
            plans.conversions.work(for: files) {
                assignments(for: files[0]) { newForm(of: $0, lost: lost, repairers: repairers) }
            }
        }
        return retirements + newForms
    }

    private func assignments(for shard: ShardRecord, _ plan: (ShardRecord) -> Plan?)
        -> [Assignment<Conversion>]
    {
        let cid = shard.description.cid
        guard isNeeded(cid), let next = plan(shard), !next.peers.isEmpty else { return [] }
        let line = RepairLine(file: cid, holders: next.peers)
        return [Assignment(work: Conversion(shard: shard, step: next.step), line: line)]
    }

    mutating func retireForms(_ cid: CID, keeping code: FragmentCode?) throws(Refusal) -> Outcome {
        guard let shard = shards[cid], shard.isConverting else { return .done }
        guard retirement(of: shard)?.step == .retire(keeping: code),
            rules.enforcesGuard
                ? passGuard(shard, without: { $0.code != code })
                : !awaitsSpreadInVersion4(shard)
        else {
            throw .badArgument(
                "shard \(cid) is not complete in its required form, or an upload is using it")
        }
        setCodings(shard.codings.filter { $0.code == code }, of: cid)
        for coding in shard.codings where coding.code != code {
            for fragment in fragments(of: coding) { deleteShard(fragment) }
        }
        if code != nil {
            for copy in shard.copies { removeCopy(copy, of: cid) }
        }
        return .done
    }

    /// The holders that can take a fragment; `nil` if they are too few.
    func encodingTargets(of shard: ShardRecord, as scheme: ErasureScheme) -> [PeerID]? {
        let allowed = peersAllowed(for: shard)
        let size = scheme.largestFragmentByteCount(shardByteCount: shard.description.fileByteCount)
        let isGrowth = growsByEncoding(shard)
        let targets = holders.filter {
            $0.isReliable && allowed?.contains($0.peer) != false
                && (isGrowth ? $0.growthByteCount : $0.freeByteCount) >= size
        }.map(\.peer)
        guard domainCount(of: targets) >= scheme.fragmentCount,
            !isGrowth || preservesSpread(of: scheme, on: targets, for: shard)
        else { return nil }
        return targets
    }

    /// The holder of a replica encodes from its own disk. That of a fragment decodes one first.
    func encoders(of shard: ShardRecord) -> [PeerID] {
        let sources = copier(of: shard) == nil ? files(of: shard).flatMap(\.copies) : shard.copies
        let able = sources.filter { $0.isGood && peers[$0.peer]?.isUp == true }.map(\.peer)
        guard growsByDecoding(shard) else { return able }
        return able.filter { peers[$0]?.growthByteCount ?? 0 >= shard.description.fileByteCount }
    }

    private typealias Plan = (step: Conversion.Step, peers: [PeerID])

    private func retirement(of shard: ShardRecord) -> Plan? {
        // An upload that aborts must leave the shard as it found it.
        guard !placement(of: shard).isInOpenUpload else { return nil }
        guard let scheme = shard.redundancy.scheme else {
            let holders = goodHolders(of: shard)
            guard !holders.isEmpty, !isShort(shard, among: peersThatCount(without: downPeers))
            else {
                return nil
            }
            return (.retire(keeping: nil), holders)
        }
        guard case .fragments(let coding) = requiredForm(of: shard) else { return nil }
        let holders = fragments(of: coding).compactMap { goodHolders(of: $0).first }
        guard holders.count == scheme.fragmentCount else { return nil }
        return (.retire(keeping: coding.code), holders)
    }

    private func newForm(
        of shard: ShardRecord, lost: Set<PeerID>, repairers: [CID: Set<PeerID>]
    ) -> Plan? {
        guard strength(of: shard, offline: downPeers) > 0 else { return nil }
        guard let scheme = shard.redundancy.scheme else {
            if shard.hasGoodCopy(outside: lost) { return nil }
            return (.decode, pullers(of: shard, lost: lost, repairers: repairers).holders)
        }
        if shard.codings(of: scheme).contains(where: { strength(ofCoding: $0, offline: lost) > 0 })
        {
            return nil
        }
        guard let targets = encodingTargets(of: shard, as: scheme) else { return nil }
        return (.encode(scheme, targets: targets), encoders(of: shard))
    }
}
