import EtcdSupervisor
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Liveness: what must hold some time after the last fault.
extension World {
    /// Describes the work that is left. Cheap checks come first.
    func findUnrest() -> [String] {
        var unrest = clients.filter { !$0.isDone }.map { "client \($0.number) is waiting" }
        if !editors.allSatisfy(\.isDone) { unrest.append("an editor is waiting") }
        unrest += findUnrestOfMembers()
        guard unrest.isEmpty else { return unrest }
        unrest += truth.allOpenUploads.map { "upload \($0.id) is open" }
        for peer in presentPeers {
            unrest += findUnrest(on: peer).map { "peer \(peer.number) \($0)" }
            for holder in peer.holders where truth.peer(holder.id) != nil || !holder.isAttached {
                unrest += (findUnrest(of: holder.id) + findUnrest(on: holder)).map {
                    "\(holder.name) \($0)"
                }
            }
        }
        if truth.modes.contains(.balancing), !truth.balancePlan(limit: 1).moves.isEmpty {
            unrest.append("rebalancing is incomplete")
        }
        if truth.hasPins(expiringBy: peers[0].time(in: -SimulatedPeer.maximumClockSkew)) {
            unrest.append("an expired pin remains")
        }
        if isEmptying, !truth.savedPins.isEmpty || truth.shardCount > 0 {
            unrest.append("shards remain")
        }
        return unrest + findUnrestOfData()
    }

    private func findUnrestOfData() -> [String] {
        let lost = unrecoverableShards(among: givenUp.sorted())
        var unrest = lost.filter { returned.contains($0) }.map {
            "shard \($0) is lost although its machine is back"
        }
        unrest += findNeedlesslyUnavailableStacks(lost: Set(lost))
        unrest += growth?.findUnrest() ?? []
        // Redundancy, indexes and compaction need readable data and enough hosts.
        guard unrest.isEmpty, lost.isEmpty, truth.members.count >= 3 || scenario.growth != nil
        else { return unrest }
        guard truth.savedPins.flatMap({ policies(of: $0.record) }).allSatisfy(isSatisfiable) else {
            return []
        }
        return truth.allRoots.flatMap { findUnrest(of: $0) } + findSparseShards()
            + findUnmergedLayers() + edits.findUnrest()
    }

    /// Removed peers and changed labels can leave a policy with too few peers or hosts.
    func isSatisfiable(_ policy: AllocationPolicy) -> Bool {
        let allowed = allowedHolders(by: policy)
        return allowed.count >= policy.replicationMax
            && domainCount(of: allowed) >= policy.erasure?.fragmentCount ?? 1
    }

    private func domainCount(of holders: [PeerRecord]) -> Int {
        truth.failureDomain == .disk
            ? Set(holders.map(\.peer)).count : Set(holders.map(\.host)).count
    }

    private func findUnrest(of root: RootRecord) -> [String] {
        var unrest = findUnprotectedShards(of: root)
        let policy = root.options.policy
        if truth.health(ofRoot: root.root) != .healthy {
            unrest.append("root \(root.root) is not healthy")
        }
        // Only different owners may use different layouts.
        let claims = truth.claims(on: root.root)
        var used: Set = [root.upload]
        if Set(claims.map(\.owner)).count > 1 {
            used.formUnion(claims.compactMap { truth.record(of: $0)?.upload })
        }
        if root.retained.contains(where: { $0.hasOnlyReachableBlocks && !used.contains($0.upload) })
        {
            unrest.append("root \(root.root) keeps a replaced layout")
        }
        for shard in used.sorted().flatMap({ truth.shards(ofUpload: $0) }) {
            let cid = shard.description.cid
            if policies(of: root).contains(where: { strength(of: shard) < $0.replicationMax }) {
                unrest.append("shard \(cid) lacks redundancy")
            }
            if !hasOnlyWantedForm(shard) { unrest.append("shard \(cid) is not converted") }
            if hasDuplicates(shard) { unrest.append("shard \(cid) keeps a surplus file") }
            for coding in shard.codings {
                let holders = coding.fragments.flatMap { intactHolders(of: $0) }
                let count = domainCount(of: holders.compactMap { truth.peer($0.id) })
                if count < coding.fragments.count {
                    unrest.append("the fragments of shard \(cid) are in \(count) failure domains")
                }
            }
        }
        for layer in truth.layers(of: root.upload) {
            if let file = truth.indexFile(of: layer) {
                if intactHolders(of: file).count < min(3, allowedHolders(by: policy).count) {
                    unrest.append("index \(file) lacks replicas")
                }
            } else if truth.shardCIDs(ofUpload: layer).count > 1 {
                unrest.append("root \(root.root) has no index")
            }
        }
        return unrest
    }

    /// Users with different allocations can each need their own files.
    private func hasDuplicates(_ shard: ShardRecord) -> Bool {
        !scenario.usesAllocations
            && truth.files(of: shard).contains { $0.copies.count > $0.redundancy.targetStrength }
    }

    func hasOnlyWantedForm(_ shard: ShardRecord) -> Bool {
        guard
            let scheme = shard.redundancy.forShard(fileByteCount: shard.description.fileByteCount)
                .scheme
        else { return shard.codings.isEmpty }
        return shard.copies.isEmpty && shard.codings.map(\.scheme) == [scheme]
    }

    private func findSparseShards() -> [String] {
        var wanted: [CID: Set<Block>] = [:]
        for root in truth.savedPins.map(\.record.root) {
            for shard in truth.contentUploads(of: root).flatMap({ truth.shardCIDs(ofUpload: $0) }) {
                wanted[shard, default: []].formUnion(blocks(ofRoot: root))
            }
        }
        // In a layer, every copy of a block that any stack reaches is live.
        let reachable = truth.savedPins.flatMap { blocks(ofRoot: $0.record.root) }
        for shard in truth.allLayers.flatMap({ truth.shardCIDs(ofUpload: $0) }) {
            wanted[shard]?.formUnion(reachable)
        }
        let sparse = wanted.filter { shard, live in
            let stored = content.blocks(of: shard)
            return 2 * live.intersection(stored).byteCount < stored.byteCount
        }
        return sparse.keys.sorted().map { "shard \($0) is not compacted" }
    }

    private func findUnrest(of id: PeerID) -> [String] {
        guard let member = truth.peer(id) else { return [] }
        var unrest: [String] = []
        if member.reservedByteCount != 0 { unrest.append("has reservations") }
        if member.droppingByteCount != 0 { unrest.append("has pending drops") }
        if member.status != .up { unrest.append("is down") }
        let search = RepairSearch(by: [id], limit: 1)
        if !truth.shardsToCopy(search).isEmpty { unrest.append("has shards to replicate") }
        if !truth.relocations(search).isEmpty { unrest.append("has misplaced files") }
        if !truth.surplusCopies(search).isEmpty { unrest.append("has surplus files") }
        return unrest
            + truth.holdings(of: id).copies.filter { !$0.isGood }.map {
                "lists \($0.shard) as corrupt"
            }
    }

    private func findUnrest(on holder: SimulatedHolder) -> [String] {
        guard let local = holder.open else { return ["is not open"] }
        var unrest: [String] = []
        let kept = local.reconciler.workflow.keptCopies
        for copy in holder.disk.files.keys.ordered {
            if isEmptying || truth.listedFile(of: copy.shard, on: holder.id) != copy {
                if isEmptying || !kept.contains(copy) {
                    unrest.append("has a leftover file of \(copy.shard)")
                }
            } else if holder.disk.files[copy]?.isIntact != true {
                unrest.append("has a damaged file of \(copy.shard)")
            } else if !local.store.published.contains(copy) {
                unrest.append("does not serve \(copy.shard)")
            }
        }
        if !local.store.claims.isEmpty { unrest.append("has claims") }
        if !holder.disk.staging.isEmpty { unrest.append("has staging files") }
        if !holder.disk.markers.isEmpty { unrest.append("has markers") }
        return unrest
    }

    private func findUnrest(on peer: SimulatedPeer) -> [String] {
        guard peer.isReady else { return ["is not ready"] }
        var unrest: [String] = []
        if peer.state.appliedIndex != truth.appliedIndex { unrest.append("is behind") }
        if !peer.disk.journals.isEmpty { unrest.append("has journals") }
        if peer.disk.rootRecords.keys.contains(where: { !truth.needsRecord($0) }) {
            unrest.append("has unused root records")
        }
        return unrest
    }

    private func findUnrestOfMembers() -> [String] {
        var unrest: [String] = []
        if !errands.isEmpty || !diskErrands.isEmpty { unrest.append("the operator is not done") }
        let present = presentPeers
        if Set(present.map(\.id)) != Set(truth.members.map(\.peer)) {
            unrest.append("the members are not those that are there")
        }
        if !voters.canDecide { unrest.append("nobody leads") }
        let wanted = VoterPlan.wantedCount(
            sites: truth.members.map { VoterSite($0) })
        let members = voters.configuration.members
        if members.count != wanted || members.contains(where: \.isLearner) {
            unrest.append("\(members.map(\.peerURLs)) vote, and \(wanted) of them should")
        }
        for member in members {
            let isThere = present.contains {
                $0.member.map { $0.id == member.id && voters.isLiving($0) } == true
            }
            if !isThere { unrest.append("a member at \(member.peerURLs) is nobody's") }
        }
        for peer in present
        where peer.member.map({ own in members.contains { $0.id == own.id } }) == false {
            unrest.append("peer \(peer.number) keeps a member that is none")
        }
        return unrest
    }
}
