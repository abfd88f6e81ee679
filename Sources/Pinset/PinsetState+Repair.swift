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
    ///   - limit: Most shards in the answer, in order of their CIDs. The overdue ones come last, and each peer begins
    ///     with another one of them, since others may be at work on them too.
    package func shardsToCopy(
        from peer: PeerID, lost: Set<PeerID>, overdue: Set<CID> = [],
        skipping skipped: Set<CID> = [], limit: Int
    ) -> [ShardRecord] {
        let counted = peersThatCount(without: lost)
        var (own, late): ([CID], [CID]) = ([], [])
        for cid in shardsOnPeer[peer] ?? [] where !skipped.contains(cid) {
            guard let shard = shards[cid], isShort(shard, among: counted), isNeeded(cid)
            else { continue }
            if copier(of: shard) == peer {
                own.append(cid)
            } else if overdue.contains(cid), shard.hasGoodCopy(on: peer) {
                late.append(cid)
            }
        }
        late.sort()
        let start = late.count * Int(peer.publicKey[0]) / 256
        // Whoever should see to them begins with the first.
        let order = late[..<start].reversed() + late[start...].reversed()
        return Array(
            (own.sorted() + order).lazy.compactMap { shards[$0] }
                .filter { !peersForAnotherCopy(of: $0, lost: lost).isEmpty }.prefix(limit))
    }

    /// Shards that want more copies than they have, or have damaged ones only, and for which `peer`
    /// could do something, but others come first.
    ///
    /// - Returns: How many of them do, at least one.
    package func shardsLeftToOthers(by peer: PeerID, lost: Set<PeerID>) -> [CID: Int] {
        let counted = peersThatCount(without: lost)
        var left: [CID: Int] = [:]
        for cid in shardsOnPeer[peer] ?? [] {
            guard let shard = shards[cid], isShort(shard, among: counted), isNeeded(cid)
            else { continue }
            let hasGood = hasGoodCopy(shard, without: lost)
            let able = shard.copies.filter {
                peers[$0.peer]?.isUp == true && (!hasGood || $0.isGood)
            }
            if let place = able.firstIndex(where: { $0.peer == peer }), place > 0 {
                left[cid] = place
            }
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
        let found = (shardsOnPeer[peer] ?? []).subtracting(skipped).filter { cid in
            guard let shard = shards[cid], !hasGoodCopy(shard, without: lost) else { return false }
            let first = shard.copies.first { peers[$0.peer]?.isUp == true }?.peer
            return (first == peer || overdue.contains(cid)) && isNeeded(cid)
        }
        return found.sorted().prefix(limit).compactMap { shards[$0] }
    }

    /// Damaged copies that are of no more use: their shard has all the copies it wants, or there is no room for
    /// another one while they take theirs. `peer` is to say so, once it has read its own copy whole.
    package func damagedCopies(
        toDropBy peer: PeerID, lost: Set<PeerID>, limit: Int
    ) -> [PeerCopy] {
        let counted = peersThatCount(without: lost)
        let found = (shardsOnPeer[peer] ?? []).filter { cid in
            shards[cid].map { shard in
                shard.copies.contains { !$0.isGood } && copier(of: shard) == peer
            } ?? false
        }
        return Array(
            found.sorted().lazy.compactMap { shards[$0] }.flatMap { shard in
                let isShort = isShort(shard, among: counted)
                let isStuck = isShort && peersForAnotherCopy(of: shard, lost: lost).isEmpty
                return shard.copies.filter { copy in
                    !copy.isGood && (!isShort || isStuck && peers[copy.peer]?.isReliable == true)
                }.map {
                    PeerCopy(
                        shard: shard.description.cid, peer: $0.peer, generation: $0.generation)
                }
            }.prefix(limit))
    }

    /// How the copies are doing that a peer sees to: shards that it is to copy, whether there is room or not, and
    /// damaged copies of its own.
    package func copyFigures(of peer: PeerID) -> (short: Int, damaged: Int) {
        let counted = peersThatCount(without: Set(peers.values.filter { !$0.isUp }.map(\.peer)))
        return (shardsOnPeer[peer] ?? []).reduce(into: (short: 0, damaged: 0)) { counts, cid in
            guard let shard = shards[cid] else { return }
            if shard.copy(on: peer)?.isGood == false { counts.damaged += 1 }
            if copier(of: shard) == peer, isShort(shard, among: counted) { counts.short += 1 }
        }
    }

    /// Copies that their shards can do without, one of each, which `peer` is to say once it has read its own copy
    /// whole.
    package func surplusCopies(toDropBy peer: PeerID, limit: Int) -> [PeerCopy] {
        let found = (shardsOnPeer[peer] ?? []).filter { cid in
            guard let shard = shards[cid], hasSurplus(shard), isNeededByRoot(cid),
                let spare = leastNeeded(ofCopiesOn: goodHolders(of: shard), shard)
            else { return false }
            return spare != peer && goodHolders(of: shard).first { $0 != spare } == peer
        }
        return Array(
            found.sorted().lazy.compactMap { shards[$0] }.compactMap { shard in
                guard let spare = leastNeeded(ofCopiesOn: goodHolders(of: shard), shard),
                    let copy = shard.copy(on: spare)
                else { return nil }
                return PeerCopy(
                    shard: shard.description.cid, peer: spare, generation: copy.generation)
            }.prefix(limit))
    }

    /// Whether a shard has more copies that count than it wants.
    package func hasSurplus(_ shard: ShardRecord) -> Bool {
        if hasMisplacedSurplus(shard) { return true }
        // Most have no copy more than they want, which is seen at once.
        return shard.replicationMax >= 0 && shard.copies.count > shard.replicationMax
            && goodHolders(of: shard).count > shard.replicationMax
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

    private func hasGoodCopy(_ shard: ShardRecord, without lost: Set<PeerID>) -> Bool {
        shard.copies.contains { $0.isGood && !lost.contains($0.peer) }
    }

    /// Whether a file that a peer has, and that the state does not list there, may have to count: its shard has fewer
    /// copies than it wants, or none that is good. Nobody has read the others, so this may be the last one.
    ///
    /// - Parameter lost: As for `lacksGoodCopy`.
    package func lacksCopy(of cid: CID, on peer: PeerID, lost: Set<PeerID>? = nil) -> Bool {
        guard let shard = shards[cid], !shard.hasGoodCopy(on: peer) else { return false }
        if lacksGoodCopy(cid, lost: lost) { return true }
        let lost = lost ?? Set(peers.values.filter { !$0.isUp }.map(\.peer))
        return isNeeded(cid) && isShort(shard, among: peersThatCount(without: lost))
    }

    /// Shards whose files on a peer, where the state lists none, are to count now.
    package func shardsToTakeBack(
        _ kept: Set<CID>, on peer: PeerID, lost: Set<PeerID>, limit: Int
    ) -> [ShardRecord] {
        guard let own = peers[peer], own.isReliable else { return [] }
        let found = kept.filter { cid in
            guard let shard = shards[cid], lacksCopy(of: cid, on: peer, lost: lost),
                isNeeded(cid), own.freeByteCount >= shard.description.fileByteCount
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
        return lost.map { !hasGoodCopy(shard, without: $0) } ?? (copier(of: shard) == nil)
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
        let holders = Set(shard.copies.filter(\.isGood).map(\.peer))
        let allowed = peersAllowed(for: shard)
        let zones = Set(
            holders.subtracting(lost).compactMap { peers[$0] }.filter { !$0.isDraining }.compactMap(
                \.zone))
        let able = sortedPeers.compactMap { peers[$0] }.filter {
            $0.isReliable && !holders.contains($0.peer) && allowed?.contains($0.peer) != false
                && $0.freeByteCount >= shard.description.fileByteCount
        }
        let elsewhere = able.filter { record in record.zone.map { !zones.contains($0) } ?? true }
        return (elsewhere.isEmpty ? able : elsewhere).map(\.peer)
    }

    /// Whether every shard on a peer has all the copies it wants on others that are up, or as many as those can hold
    /// and the least it wants.
    package func isSpare(_ peer: PeerID) -> Bool {
        let down = Set(peers.values.filter { !$0.isUp }.map(\.peer))
        let counted = peersThatCount(without: down.union([peer]))
        return !(shardsOnPeer[peer] ?? []).contains { cid in
            shards[cid].map { isShort($0, among: counted, leaving: peer) } ?? false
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
        guard shard.replicationMax >= 0 else {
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
        for use in shard.uses where wantsCopies(use.upload) {
            guard let manifest = manifests[use.upload] else { continue }
            if manifest.policy.userAllocations.isEmpty { return nil }
            allowed.formUnion(manifest.policy.userAllocations)
        }
        return allowed
    }

    private func isNeeded(_ cid: CID) -> Bool {
        shards[cid]?.uses.contains { wantsCopies($0.upload) } ?? false
    }

    /// Whether the shards of an upload are to have as many copies as it asked for. One without a limit has one shard and
    /// ends with it; so does a copy in the making.
    private func wantsCopies(_ upload: UploadID) -> Bool {
        hasContent(of: upload)
            || openUploads.contains(upload)
                && uploads[upload]?.options.shardLimitByteCount != nil
    }
}
