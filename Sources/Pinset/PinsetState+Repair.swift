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
    /// Shards that want more copies than they have and can get one, and that `peer`
    /// is to copy: of the holders that are up and have a good copy, the one with the lowest ID is.
    ///
    /// - Parameters:
    ///   - lost: Peers whose copies do not count any more. One that went a moment ago is not among
    ///     them.
    ///   - overdue: Shards that others were to copy, and have not.
    ///   - skipped: Shards to leave out.
    ///   - limit: Most shards in the answer, the most endangered first. The overdue ones come last, and each peer begins
    ///     with another one of them, since others may be at work on them too.
    package func shardsToCopy(
        from peer: PeerID, lost: Set<PeerID>, overdue: Set<CID> = [],
        skipping skipped: Set<CID> = [], limit: Int
    ) -> [ShardRecord] {
        let counted = peersThatCount(without: lost)
        func canCopy(_ file: ShardRecord) -> Bool {
            file.hasGoodCopy(on: peer) && isShort(file, among: counted)
                && isNeeded(file.description.cid)
                && !peersForAnotherCopy(of: file, lost: lost).isEmpty
        }
        let own = irregularFiles(on: peer, lost: lost, skipping: skipped, limit: limit) {
            copier(of: $0) == peer && canCopy($0)
        }
        let late = overdue.subtracting(skipped).sorted().compactMap { shards[$0] }
            .filter { copier(of: $0) != peer && canCopy($0) }
        let start = late.count * Int(peer.publicKey[0]) / 256
        // Whoever should see to them begins with the first.
        let order: [ShardRecord] = Array(late[..<start].reversed()) + late[start...].reversed()
        return Array((own + order).prefix(limit))
    }

    /// Shards that want more copies than they have, or have damaged ones only, and for which `peer`
    /// could do something, but others come first.
    ///
    /// - Returns: How many of them do, at least one. Limited to the most urgent shards of a backlog.
    package func shardsLeftToOthers(by peer: PeerID, lost: Set<PeerID>) -> [CID: Int] {
        let counted = peersThatCount(without: lost)
        func rank(_ file: ShardRecord) -> Int {
            guard isShort(file, among: counted), isNeeded(file.description.cid) else { return 0 }
            let hasGood = file.hasGoodCopy(outside: lost)
            guard
                hasGood
                    ? !peersForAnotherCopy(of: file, lost: lost).isEmpty
                    : needsMending(file, lost: lost)
            else { return 0 }
            let able = file.copies.filter {
                peers[$0.peer]?.isUp == true && (!hasGood || $0.isGood)
            }
            return able.firstIndex { $0.peer == peer } ?? 0
        }
        var left: [CID: Int] = [:]
        for file in irregularFiles(
            on: peer, lost: lost, limit: Self.repairWindow, where: { rank($0) > 0 })
        {
            left[file.description.cid] = rank(file)
        }
        for task in fragmentRepairs(lost: lost) { left[task.cid] = task.peersAhead(of: peer) }
        for task in pendingConversions(lost: lost) {
            left[task.cid] = left[task.cid] ?? task.peersAhead(of: peer)
        }
        return left
    }

    /// Shards all of whose copies are damaged or lost, and that `peer` is to make a whole one of: of
    /// the holders that are up, the one with the lowest ID is.
    ///
    /// - Parameters:
    ///   - lost: Peers whose copies do not count any more.
    ///   - overdue: Shards for which others were to do so, and have not.
    ///   - skipped: Shards to leave out.
    ///   - limit: Most shards in the answer, in order of their CIDs.
    package func shardsToMend(
        by peer: PeerID, lost: Set<PeerID> = [], overdue: Set<CID> = [],
        skipping skipped: Set<CID>, limit: Int
    ) -> [ShardRecord] {
        let own = irregularFiles(on: peer, lost: lost, skipping: skipped, limit: limit) { file in
            file.copies.first { peers[$0.peer]?.isUp == true }?.peer == peer
                && needsMending(file, lost: lost)
        }
        let late = overdue.subtracting(skipped).filter { cid in
            shards[cid].map { $0.copy(on: peer) != nil && needsMending($0, lost: lost) } ?? false
        }
        return late.union(own.map(\.description.cid)).sorted().prefix(limit).compactMap {
            shards[$0]
        }
    }

    private func needsMending(_ file: ShardRecord, lost: Set<PeerID>) -> Bool {
        file.fragmentOf == nil && strength(of: file, offline: lost) == 0
            && isNeeded(file.description.cid)
    }

    /// Damaged copies that are of no more use: their shard has all the copies it wants, or there is no room for
    /// another one while they take theirs. `peer` is to say so, once it has read its own copy whole.
    package func damagedCopies(
        toDropBy peer: PeerID, lost: Set<PeerID>, limit: Int
    ) -> [PeerCopy] {
        let counted = peersThatCount(without: lost)
        func useless(_ file: ShardRecord) -> [PeerCopy] {
            let damaged = file.copies.filter { !$0.isGood }
            guard !damaged.isEmpty, copier(of: file) == peer else { return [] }
            let isShort = isShort(file, among: counted)
            let isStuck = isShort && peersForAnotherCopy(of: file, lost: lost).isEmpty
            return damaged.filter { !isShort || isStuck && peers[$0.peer]?.isReliable == true }.map
            {
                PeerCopy(shard: file.description.cid, peer: $0.peer, generation: $0.generation)
            }
        }
        let found = irregularFiles(on: peer, lost: lost, limit: limit) { !useless($0).isEmpty }
        return Array(found.flatMap(useless).prefix(limit))
    }

    /// How the copies are doing that a peer sees to: shards that it is to copy, whether there is room or not, and
    /// damaged copies of its own.
    package func copyFigures(of peer: PeerID) -> (short: Int, damaged: Int) {
        let groups = groupsNeedingAttention(lost: []).filter { $0.placement.kind == .data }
        let damaged = groups.filter {
            $0.placement.files.contains { $0.peer == peer && !$0.isGood }
        }
        return (
            shortCount(in: groups, countedBy: peer, lost: downPeers),
            damaged.reduce(0) { $0 + $1.members.count }
        )
    }

    /// The shards that await a replica, a fragment or a conversion. One holder counts each.
    package func repairBacklog(of peer: PeerID, lost: Set<PeerID>) -> Int {
        groupsNeedingAttention(lost: lost).reduce(0) { count, group in
            let shard = sample(of: group)
            let converts = shard.isConverting && firstHolder(of: shard) == peer
            return count
                + (converts
                    ? group.members.count : shortCount(in: [group], countedBy: peer, lost: lost))
        }
    }

    private func shortCount(
        in groups: [PlacementGroup], countedBy peer: PeerID, lost: Set<PeerID>
    ) -> Int {
        let counted = peersThatCount(without: lost)
        return groups.filter { group in
            let shard = sample(of: group)
            return firstHolder(of: shard) == peer
                && files(of: shard).contains { isShort($0, among: counted) }
        }.reduce(0) { $0 + $1.members.count }
    }

    private func firstHolder(of shard: ShardRecord) -> PeerID? {
        copier(of: shard) ?? files(of: shard).compactMap { copier(of: $0) }.min()
    }

    /// Copies that their shards can do without, one of each, which `peer` is to say once it has read its own copy
    /// whole.
    package func surplusCopies(toDropBy peer: PeerID, limit: Int) -> [PeerCopy] {
        func spare(_ file: ShardRecord) -> PeerCopy? {
            let (cid, holders) = (file.description.cid, goodHolders(of: file))
            guard hasSurplus(file), isNeededByRoot(cid),
                let holder = leastNeeded(ofCopiesOn: holders, file),
                holders.first(where: { $0 != holder }) == peer, let copy = file.copy(on: holder)
            else { return nil }
            return PeerCopy(shard: cid, peer: holder, generation: copy.generation)
        }
        return irregularFiles(on: peer, limit: limit) { spare($0) != nil }.compactMap(spare)
    }

    /// Whether a shard has more copies that count than it wants.
    package func hasSurplus(_ shard: ShardRecord) -> Bool {
        if hasMisplacedSurplus(shard) { return true }
        // Most have no copy more than they want, which is seen at once.
        let target = shard.redundancy.targetStrength
        return shard.copies.count > target && goodHolders(of: shard).count > target
    }

    /// Peers whose copies count, by ID.
    func goodHolders(of shard: ShardRecord) -> [PeerID] {
        shard.copies.filter { $0.isGood && peers[$0.peer]?.isReliable == true }.map(\.peer)
    }

    /// Which of some peers with a copy is the first to do without: one that roots do not allow, then one in a zone
    /// that has another copy, and of these the fullest.
    ///
    /// - Parameter fill: How full peers are, from 0 to 1; as they are now where it says nothing.
    func leastNeeded(
        ofCopiesOn holders: [PeerID], _ shard: ShardRecord, fill: (PeerID) -> Double? = { _ in nil }
    ) -> PeerID? {
        let allowed = peersAllowed(for: shard)
        let zones = Dictionary(grouping: holders) { peers[$0]?.zone }
        func rank(_ peer: PeerID) -> (Int, Int, Double) {
            (
                allowed?.contains(peer) == false ? 1 : 0,
                zones[peers[peer]?.zone]?.count ?? 0 > 1 ? 1 : 0,
                fill(peer) ?? peers[peer]?.fill ?? 1
            )
        }
        return holders.max { rank($0) < rank($1) }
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
                !siblingHosts(of: shard).contains(own.machine)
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
    package func peersForMissingCopy(of cid: CID, lost: Set<PeerID>) -> [PeerID] {
        guard let shard = shards[cid], isShort(shard, among: peersThatCount(without: lost)) else {
            return []
        }
        return peersForAnotherCopy(of: shard, lost: lost)
    }

    /// Peers that may take another copy of a shard: with room, among those that its roots allow, and
    /// where there are some, in zones that have none of its good copies.
    package func peersForAnotherCopy(of shard: ShardRecord, lost: Set<PeerID>) -> [PeerID] {
        let allowed = peersAllowed(for: shard)
        let able = peersWithSpace(for: shard).filter { allowed?.contains($0.peer) != false }
        if shard.fragmentOf != nil {
            let used = siblingZones(of: shard, lost: lost)
            let least = able.map { used[$0.zone, default: 0] }.min()
            return able.filter { used[$0.zone, default: 0] == least }.map(\.peer)
        }
        let holders = Set(shard.copies.filter(\.isGood).map(\.peer))
        let zones = Set(
            holders.subtracting(lost).compactMap { peers[$0] }.filter { !$0.isDraining }.compactMap(
                \.zone))
        let elsewhere = able.filter { record in record.zone.map { !zones.contains($0) } ?? true }
        return (elsewhere.isEmpty ? able : elsewhere).map(\.peer)
    }

    /// The peers that could store another copy of a file, regardless of allocations and zones.
    func peersWithSpace(for file: ShardRecord) -> [PeerRecord] {
        let taken = siblingHosts(of: file)
        return members.filter {
            $0.isReliable && !file.hasGoodCopy(on: $0.peer) && !taken.contains($0.machine)
                && $0.freeByteCount >= file.description.fileByteCount
        }
    }

    /// Whether every shard on a peer has all the copies it wants on others that are up, or as many as those can hold
    /// and the least it wants.
    package func isSpare(_ peer: PeerID) -> Bool {
        let down = downPeers
        let counted = peersThatCount(without: down.union([peer]))
        // Indexes are derived, so they never keep a peer in the cluster.
        let groups = placements.groups { $0.kind == .data && $0.holders.contains(peer) }
        return !groups.contains { group in
            files(of: sample(of: group)).contains {
                $0.copy(on: peer) != nil && isShort($0, among: counted, leaving: peer)
            }
        }
    }

    func peersThatCount(without lost: Set<PeerID>) -> Set<PeerID> {
        Set(peers.values.filter { !$0.isDraining && !lost.contains($0.peer) }.map(\.peer))
    }

    /// Whether a shard has fewer copies than it wants, and than its peers can hold.
    ///
    /// - Parameters:
    ///   - counted: Peers whose copies count.
    ///   - former: One that is to be no member any more.
    func isShort(
        _ shard: ShardRecord, among counted: Set<PeerID>, leaving former: PeerID? = nil
    ) -> Bool {
        let good = shard.copies.count { $0.isGood && counted.contains($0.peer) }
        let allowed = peersAllowed(for: shard)
        if let scheme = shard.redundancy.scheme {
            // Replicas only bridge the time until the shard is encoded.
            let uncounted = Set(sortedPeers).subtracting(counted)
            let isDurable = shard.redundancy.isDurable(
                strength: strength(of: shard, offline: uncounted))
            let canEncode =
                hostCount(of: allowed.map(counted.intersection) ?? counted) >= scheme.fragmentCount
            if shard.copies.isEmpty || isDurable || canEncode && good == shard.copies.count {
                return false
            }
        }
        guard !shard.redundancy.isEverywhere else {
            return good < (allowed.map(counted.intersection) ?? counted).count
        }
        // Most have all of them, which is seen at once.
        if good >= shard.replicationMax { return false }
        // Those that are down may come back.
        let possible = peers.values.count {
            !$0.isDraining && $0.peer != former && allowed?.contains($0.peer) != false
        }
        return good < max(shard.replicationMin, possible)
    }

    /// Where those that have a shard want its copies; `nil` where one of them allows all peers.
    func peersAllowed(for shard: ShardRecord) -> Set<PeerID>? {
        var allowed: Set<PeerID> = []
        for use in shard.fragmentOf.map({ uses(of: $0.shard) }) ?? shard.uses
        where wantsCopies(use.upload) {
            guard let manifest = manifests[use.upload] else { continue }
            if manifest.policy.userAllocations.isEmpty { return nil }
            allowed.formUnion(manifest.policy.userAllocations)
        }
        return allowed
    }

    func isNeeded(_ cid: CID) -> Bool {
        uses(of: cid).contains { wantsCopies($0.upload) }
    }

    private func wantsCopies(_ upload: UploadID) -> Bool {
        manifests[upload]?.owner.wantsRepair == true
    }
}
