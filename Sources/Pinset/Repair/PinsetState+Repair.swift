import Multiformats
import ShardPlanner

/// One copy of a shard on one peer.
package struct PeerCopy: Hashable, Sendable {
    package let shard: CID
    package let peer: PeerID
    package let generation: Int
}

/// What is short of copies, and who may take them: shards of roots, and of uploads that are under way, which may take
/// days.
extension PinsetState {
    /// The under-replicated files that each holder is to copy, the most endangered first. Of the
    /// holders that are up and have an intact copy, the one with the lowest ID is responsible.
    ///
    /// Overdue files come last, and each holder begins with a different one, because others may be
    /// working on them too.
    package func shardsToCopy(_ search: RepairSearch) -> [PeerID: [ShardRecord]] {
        let counted = peersThatCount(without: search.lost)
        func responsible(_ file: ShardRecord) -> PeerID? {
            isShort(file, among: counted) ? copier(of: file) : nil
        }
        func canCopy(_ file: ShardRecord) -> Bool {
            isNeeded(file.description.cid) && hasTarget(for: file, lost: search.lost)
        }
        func involvesSearch(_ placement: Placement) -> Bool {
            !search.holders.isDisjoint(with: placement.holders)
        }
        let own = irregularFiles(search, at: involvesSearch, actor: responsible, where: canCopy)
        return search.collect { holder in
            let late = search.takenOver(by: holder).compactMap { shards[$0] }.filter { file in
                file.hasGoodCopy(on: holder) && copier(of: file) != holder
                    && isShort(file, among: counted)
            }
            let start = late.count * Int(holder.publicKey[0]) / 256
            // The responsible holder begins with the first.
            let order: [ShardRecord] = Array(late[..<start].reversed()) + late[start...].reversed()
            var found = own[holder] ?? []
            for file in order where found.count < search.limit && canCopy(file) {
                found.append(file)
            }
            return found
        }
    }

    /// The most urgent repairs and conversions that one of `holders` could take over from another
    /// holder.
    package func repairLines(
        joinedBy holders: Set<PeerID>, lost: Set<PeerID>, plans: inout RepairPlans
    ) -> [RepairLine] {
        let counted = peersThatCount(without: lost)
        func isJoined(_ line: RepairLine) -> Bool {
            line.holders.dropFirst().contains { holders.contains($0) }
        }
        func line(_ file: ShardRecord) -> RepairLine? {
            guard file.copies.count > 1, isShort(file, among: counted) else { return nil }
            let hasGood = file.hasGoodCopy(outside: lost)
            let able = file.copies.filter {
                peers[$0.peer]?.isUp == true && (!hasGood || $0.isGood)
            }
            let line = RepairLine(file: file.description.cid, holders: able.map(\.peer))
            guard isJoined(line), isNeeded(line.file),
                hasGood
                    ? hasTarget(for: file, lost: lost)
                    : needsMending(file, lost: lost)
            else { return nil }
            return line
        }
        let groups = groupsNeedingRepair(lost: lost).filter(\.placement.hasSeveralCopies)
        let copies = findWork(in: groups, lost: lost, limit: Self.repairWindow) {
            $0.compactMap(line)
        }
        let rebuilds = fragmentRepairs(lost: lost, plans: &plans).map(\.line)
        let conversions = pendingConversions(lost: lost, plans: &plans).map(\.line)
        return copies + (rebuilds + conversions).filter(isJoined)
    }

    /// The shards without an intact replica that each holder is to assemble, by CID. Of the holders
    /// that are up, the one with the lowest ID is responsible.
    package func shardsToMend(_ search: RepairSearch) -> [PeerID: [ShardRecord]] {
        func hasReplica(_ placement: Placement) -> Bool { !placement.replicas.isEmpty }
        let own = irregularFiles(search, at: hasReplica) { file in
            guard needsMending(file, lost: search.lost) else { return nil }
            return file.copies.first { peers[$0.peer]?.isUp == true }?.peer
        }
        return search.collect { holder in
            let late = search.takenOver(by: holder).filter { cid in
                guard let file = shards[cid], file.copy(on: holder) != nil else { return false }
                return needsMending(file, lost: search.lost)
            }
            return Set(late).union((own[holder] ?? []).map(\.description.cid)).sorted()
                .prefix(search.limit).compactMap { shards[$0] }
        }
    }

    private func needsMending(_ file: ShardRecord, lost: Set<PeerID>) -> Bool {
        file.fragmentOf == nil && strength(of: file, offline: lost) == 0
            && isNeeded(file.description.cid)
    }

    /// Damaged copies that are of no more use: their shard has all the copies it wants, or there is no room for
    /// another one while they take theirs. Each holder drops them after it has verified its own copy.
    package func damagedCopies(_ search: RepairSearch) -> [PeerID: [PeerCopy]] {
        let lost = search.lost
        let counted = peersThatCount(without: lost)
        func useless(_ file: ShardRecord) -> [PeerCopy] {
            let damaged = file.copies.filter { !$0.isGood }
            let isShort = isShort(file, among: counted)
            let isStuck = isShort && !hasTarget(for: file, lost: lost)
            return damaged.filter { !isShort || isStuck && peers[$0.peer]?.isReliable == true }.map
            {
                PeerCopy(shard: file.description.cid, peer: $0.peer, generation: $0.generation)
            }
        }
        let found = irregularFiles(
            search, at: { !$0.files.allSatisfy(\.isGood) },
            actor: { $0.copies.allSatisfy(\.isGood) ? nil : copier(of: $0) },
            where: { !useless($0).isEmpty })
        return found.mapValues { Array($0.flatMap(useless).prefix(search.limit)) }
    }

    /// How the copies are doing that a peer sees to: shards that it is to copy, whether there is room or not, and
    /// damaged copies of its own.
    package func copyFigures(of peer: PeerID) -> (short: Int, damaged: Int) {
        let groups = groupsNeedingRepair(lost: []).filter { $0.placement.kind == .data }
        let damaged = groups.filter {
            $0.placement.files.contains { $0.peer == peer && !$0.isGood }
        }
        let counted = peersThatCount(without: downPeers)
        return (
            shardCount(in: groups, countedBy: [peer]) { lacksFile($0, among: counted) },
            damaged.reduce(0) { $0 + $1.members.count }
        )
    }

    /// The shards that await a replica, a fragment or a conversion. One holder counts each.
    package func repairBacklog(of holders: Set<PeerID>, lost: Set<PeerID>) -> Int {
        let counted = peersThatCount(without: lost)
        return shardCount(in: groupsNeedingRepair(lost: lost), countedBy: holders) {
            $0.isConverting || lacksFile($0, among: counted)
        }
    }

    private func lacksFile(_ shard: ShardRecord, among counted: Set<PeerID>) -> Bool {
        files(of: shard).contains { isShort($0, among: counted) }
    }

    private func shardCount(
        in groups: [PlacementGroup], countedBy holders: Set<PeerID>,
        where isIncluded: (ShardRecord) -> Bool
    ) -> Int {
        groups.reduce(0) { count, group in
            let shard = sample(of: group)
            let isCounted = firstHolder(of: shard).map(holders.contains) == true
            return count + (isCounted && isIncluded(shard) ? group.members.count : 0)
        }
    }

    private func firstHolder(of shard: ShardRecord) -> PeerID? {
        copier(of: shard) ?? files(of: shard).compactMap { copier(of: $0) }.min()
    }

    /// Peers whose copies count, by ID.
    func goodHolders(of shard: ShardRecord) -> [PeerID] {
        shard.copies.filter { $0.isGood && peers[$0.peer]?.isReliable == true }.map(\.peer)
    }

    /// Whether a file that a peer has, and that the state does not list there, may have to count: its shard has fewer
    /// copies than it wants, or none that is good. Nobody has read the others, so this may be the last one.
    ///
    /// - Parameter lost: As for `lacksGoodCopy`.
    package func lacksCopy(of cid: CID, on peer: PeerID, lost: Set<PeerID>? = nil) -> Bool {
        guard let shard = shards[cid], !shard.hasGoodCopy(on: peer) else { return false }
        if lacksGoodCopy(cid, lost: lost) { return true }
        let lost = lost ?? downPeers
        return isNeeded(cid) && isShort(shard, among: peersThatCount(without: lost))
    }

    /// Shards whose files on a peer, where the state lists none, are to count now.
    package func shardsToTakeBack(
        _ kept: Set<CID>, on peer: PeerID, lost: Set<PeerID>, limit: Int
    ) -> [ShardRecord] {
        guard let own = peers[peer], own.isReliable else { return [] }
        let found = kept.filter { cid in
            guard let shard = shards[cid], lacksCopy(of: cid, on: peer, lost: lost),
                isNeeded(cid), own.freeByteCount >= shard.description.fileByteCount,
                !siblingDomains(of: shard).contains(domain(of: peer))
            else { return false }
            return lacksGoodCopy(cid, lost: lost)
                || peersForAnotherCopy(of: shard, lost: lost).contains(peer)
        }
        return found.sorted().prefix(limit).compactMap { shards[$0] }
    }

    /// Whether there is such a shard, and no good copy of it that counts.
    ///
    /// - Parameter lost: Peers whose copies do not count; those that are not up where this is `nil`.
    package func lacksGoodCopy(_ cid: CID, lost: Set<PeerID>? = nil) -> Bool {
        guard let shard = shards[cid] else { return false }
        return strength(of: shard, offline: lost ?? downPeers) == 0
    }

    func copier(of shard: ShardRecord) -> PeerID? {
        shard.copies.first { $0.isGood && peers[$0.peer]?.isUp == true }?.peer
    }

    /// Peers that may take a copy that a shard lacks; none where it has all by now.
    package func peersForMissingCopy(
        of cid: CID, lost: Set<PeerID>, avoiding avoided: Set<PeerID> = []
    ) -> [PeerID] {
        guard let shard = shards[cid], isShort(shard, among: peersThatCount(without: lost)) else {
            return []
        }
        let preferred = peersForAnotherCopy(of: shard, lost: lost, excluding: avoided)
        return preferred.isEmpty ? peersForAnotherCopy(of: shard, lost: lost) : preferred
    }

    /// The peers with enough free space that the placement rule ranks best for another copy of a file.
    package func peersForAnotherCopy(
        of file: ShardRecord, lost: Set<PeerID>, excluding excluded: Set<PeerID> = []
    ) -> [PeerID] {
        let able = peersWithSpace(for: file).filter { !excluded.contains($0.peer) }
        let (rule, eligible) = repairRule(for: file, among: able, lost: lost)
        return targets(for: file, under: rule, among: eligible)
    }

    /// Whether `peersForAnotherCopy` finds any, without ranking them.
    func hasTarget(for file: ShardRecord, lost: Set<PeerID>) -> Bool {
        let demands = demands(on: file)
        func isAllowed(_ site: Site) -> Bool { demands.contains { $0.allows(site) } }
        guard isOnDownServer(file, lost: lost) else {
            let canStore = canStore(file)
            return peers.values.contains { canStore($0) && isAllowed($0.site) }
        }
        return repairRule(for: file, among: peersWithSpace(for: file), lost: lost).eligible
            .contains(where: isAllowed)
    }

    /// The rule for a missing file, and those of the holders that repair may use for it now.
    ///
    /// - Parameter planned: Other fragments of the shard that are about to be rebuilt.
    func repairRule(
        for file: ShardRecord, among able: [PeerRecord], lost: Set<PeerID>,
        planned: [PlacementRule.File] = []
    ) -> (rule: PlacementRule, eligible: [Site]) {
        let stored = rule(for: file) { !$0.isDraining && !lost.contains($0.peer) }
        let rule = planned.reduce(stored) { $0.adding($1) }
        guard isOnDownServer(file, lost: lost) else { return (rule, able.map(\.site)) }
        let count =
            file.fragmentOf?.scheme.fragmentCount
            ?? wantedCount(of: file, among: peersThatCount(without: []))
        return (rule, rule.substitutes(among: able.map(\.site), fileCount: count))
    }

    /// Whether a file is missing because a whole peer is down, which may return with it.
    private func isOnDownServer(_ file: ShardRecord, lost: Set<PeerID>) -> Bool {
        file.copies.contains { copy in
            guard copy.isGood, lost.contains(copy.peer), let holder = peers[copy.peer] else {
                return false
            }
            return !holder.isDraining && peers[holder.owner]?.isUp == false
        }
    }

    /// The peers that could store another copy of a file, regardless of allocations and zones.
    func peersWithSpace(for file: ShardRecord) -> [PeerRecord] {
        allRecords.filter(canStore(file))
    }

    private func canStore(_ file: ShardRecord) -> (PeerRecord) -> Bool {
        let (taken, isDrained) = (siblingDomains(of: file), isDrained(file))
        let usableByteCount: KeyPath<PeerRecord, Int> =
            growsByReplica(file)
            ? \.growthByteCount : isDrained ? \.spareByteCount : \.freeByteCount
        return { [failureDomain] holder in
            guard holder.storesShards, holder.isReliable,
                holder[keyPath: usableByteCount] >= file.description.fileByteCount
            else { return false }
            // Replacing a corrupt fragment adds none to a host that a changed label has crowded.
            if let copy = file.copy(on: holder.peer) { return !copy.isGood }
            return !taken.contains(failureDomain.domain(of: holder.site))
        }
    }

    /// Whether a drain would take the space that uploads need by giving a holder this file.
    package func crowdsOutUploads(_ file: ShardRecord, on holder: PeerID) -> Bool {
        isDrained(file) && peers[holder]?.spareByteCount ?? 0 < file.description.fileByteCount
    }

    /// Whether only a drain makes the file need another copy.
    private func isDrained(_ file: ShardRecord) -> Bool {
        let intact = file.copies.filter(\.isGood).compactMap { peers[$0.peer] }
        return intact.contains(where: yieldsToUploads)
            && intact.count { $0.isReliable || yieldsToUploads($0) } >= file.replicationMin
    }

    /// Whether every shard on a peer has all the copies it wants on others that are up, or as many as those can hold
    /// and the least it wants.
    package func isSpare(_ peer: PeerID) -> Bool { areSpare(withDisks([peer])) }

    /// The same for single holders.
    package func areSpare(_ ids: Set<PeerID>) -> Bool {
        let counted = peersThatCount(without: downPeers.union(ids))
        return !dataGroups(on: ids).contains { group in
            files(of: sample(of: group)).contains {
                !ids.isDisjoint(with: $0.copies.map(\.peer))
                    && isShort($0, among: counted, leaving: ids)
            }
        }
    }

    func peersThatCount(without lost: Set<PeerID>) -> Set<PeerID> {
        let able = peers.values.lazy.filter { $0.storesShards && !$0.isDraining }
        return Set(able.map(\.peer)).subtracting(lost)
    }

    /// Whether a shard has fewer copies than it wants, and than its peers can hold.
    ///
    /// - Parameters:
    ///   - counted: Peers whose copies count.
    ///   - former: Holders that are about to be removed.
    func isShort(
        _ shard: ShardRecord, among counted: Set<PeerID>, leaving former: Set<PeerID> = []
    ) -> Bool {
        let good = shard.copies.count { $0.isGood && counted.contains($0.peer) }
        if let scheme = shard.redundancy.scheme {
            if shard.copies.isEmpty { return false }
            let allowed = peersAllowed(for: shard)
            // Replicas only bridge the time until the shard is encoded.
            let uncounted = Set(sortedPeers).subtracting(counted)
            let isDurable = shard.redundancy.isDurable(
                strength: strength(of: shard, offline: uncounted))
            let canEncode =
                domainCount(of: allowed.map(counted.intersection) ?? counted)
                >= scheme.fragmentCount
            if isDurable || canEncode && good == shard.copies.count { return false }
        }
        // Most have all of them, which is seen at once.
        return good < shard.redundancy.targetStrength
            && good < wantedCount(of: shard, among: counted, leaving: former)
    }

    /// The replicas that a shard should have in total. The parameters are those of `isShort`.
    func wantedCount(
        of shard: ShardRecord, among counted: Set<PeerID>, leaving former: Set<PeerID> = []
    ) -> Int {
        let allowed = peersAllowed(for: shard)
        if shard.redundancy.isEverywhere {
            let able = (allowed.map(counted.intersection) ?? counted).compactMap { peers[$0] }
            let fixed = demands(on: shard).map { $0.target(among: able.map(\.site)) }.max() ?? 0
            return max(peerCount(of: able), min(fixed, able.count))
        }
        // Those that are down may come back.
        let possible = peers.values.count {
            $0.storesShards && !$0.isDraining && !former.contains($0.peer)
                && allowed?.contains($0.peer) != false
        }
        return min(shard.replicationMax, max(shard.replicationMin, possible))
    }

    func isNeeded(_ cid: CID) -> Bool {
        uses(of: cid).contains { wantsCopies($0.upload) }
    }

    private func wantsCopies(_ upload: UploadID) -> Bool {
        manifests[upload]?.owner.wantsRepair == true
    }
}
