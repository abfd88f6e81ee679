import Multiformats
import ShardPlanner

/// References from manifests to shards. A shard is deleted with its last reference.
extension PinsetState {
    /// The most shard references that one version 2 command adds or releases.
    package static let sliceLimit = 10_000

    /// Whether `releaseShards` has work.
    package var hasShardsToRelease: Bool {
        detached.contains { manifests[$0]?.owner == .releasing }
    }

    /// The references to a shard, or to the shard of a fragment.
    func uses(of cid: CID) -> [ShardUse] {
        shards[shards[cid]?.fragmentOf?.shard ?? cid]?.uses ?? []
    }

    /// Whether a stack lists this layer or an open upload holds it.
    func isReferenced(_ layer: UploadID) -> Bool {
        isInStack(layer) || openUploads.contains { uploads[$0]?.holds(layer) == true }
    }

    func strictestRedundancy(of shard: ShardRecord) -> Redundancy {
        let policies = shard.uses.flatMap { manifests[$0.upload]?.policies ?? [] }
        let combined = policies.reduce(Redundancy.replicas(min: 1, max: 1)) {
            $1.redundancy.stricter(than: $0)
        }
        let strictest = narrowing(withCode(combined, of: policies), for: policies)
        if rules.hasPlacementRule, let count = strictest.scheme?.fragmentCount,
            !allocations(of: policies, holdFragments: count)
        {
            return strictest.asReplicas
        }
        return strictest.forShard(fileByteCount: shard.description.fileByteCount)
    }

    /// `PlacementDemand` keeps enough replicas beside one on every peer, but a code needs its form.
    private func withCode(_ combined: Redundancy, of policies: [AllocationPolicy]) -> Redundancy {
        guard combined.isEverywhere else { return combined }
        let others = policies.filter { !$0.isEverywhere }
        return others.isEmpty
            ? combined
            : spread.stricter(combined, than: AllocationPolicy.combining(others).redundancy)
    }

    /// Whether every policy allows enough hosts for `count` fragments.
    ///
    /// A changed label must not convert data, so this counts no hosts. It relies on the check that
    /// a coded policy passed when it was accepted, which also holds for any superset of its peers.
    private func allocations(
        of policies: [AllocationPolicy], holdFragments count: Int
    ) -> Bool {
        let checked = policies.filter {
            // In the domain `disk`, one peer can hold several fragments.
            let limit =
                failureDomain == .disk && !$0.userAllocations.isEmpty
                ? count : $0.userAllocations.count
            return min($0.erasure?.fragmentCount ?? 0, limit) >= count
        }
        let sufficient = Set(checked.map(\.userAllocations))
        return Set(policies.map(\.userAllocations)).allSatisfy { allowed in
            allowed.isEmpty || sufficient.contains { $0.allSatisfy(allowed.contains) }
        }
    }

    mutating func addUse(_ use: ShardUse, of cid: CID) {
        guard let shard = placedShards.updateUses(of: cid, { $0.append(use) }) else {
            preconditionFailure("shard \(cid) is inserted before its first use")
        }
        layerTable.addShard(shard, at: use)
        updateRedundancy(of: cid)
        updateIndexNeed(ofUsersOf: cid)
    }

    /// Changes the owner and the policy of a manifest.
    mutating func assign(
        _ id: UploadID, to owner: Manifest.Owner, _ policy: AllocationPolicy,
        claimPolicies: [AllocationPolicy] = []
    ) {
        guard let old = manifests[id] else { return }
        let keepsPolicies = old.policy == policy && old.claimPolicies == claimPolicies
        if keepsPolicies, old.owner == owner { return }
        layerTable.assign(id, to: owner, policy, claimPolicies: claimPolicies)
        refreshShards(of: id, keepsPolicies: manifests[id]?.policies == old.policies)
        if !old.stacks.isEmpty { refreshDerived(ofLayer: id) }
    }

    /// Applies the users of a manifest to its shards and its index.
    mutating func refreshShards(of id: UploadID, keepsPolicies: Bool) {
        guard let manifest = manifests[id] else { return }
        for case .sealed(let cid) in manifest.entries {
            placedShards.ungroup(cid)
            if !keepsPolicies { updateRedundancy(of: cid) }
            placedShards.packIfLarge()
        }
        if let index = indexes[id] {
            assign(index.upload, to: .layout(id), manifest.combinedPolicy.forIndex)
        }
    }

    /// Releases the reservations, shards and index of a manifest, unless it is referenced.
    /// For a stack, this releases the layers that nothing else needs.
    /// References beyond this command's budget are left to `releaseShards`.
    ///
    /// - Returns: The shards that were deleted, and the size of their files.
    mutating func releaseManifest(_ id: UploadID) -> (shardCount: Int, byteCount: Int) {
        guard let count = manifests[id]?.entries.count else { return setStack(nil, for: id) }
        noteRelease(ofManifest: id)
        effects.changes.layouts.insert(id)
        for number in manifests[id]?.reservedNumbers.sorted() ?? [] {
            cancelReservation(id, number)
        }
        if isReferenced(id) {
            if rules.hasClaims, let root = manifests[id]?.root {
                layerTable.setIndexRoot(root, of: id)
            }
            detach(id, as: .base)
            return (0, 0)
        }
        let start = count - min(count, releaseBudget)
        releaseBudget -= count - start
        var deleted = (shardCount: 0, byteCount: 0)
        // Drops are numbered in this order, which is part of the replicated state.
        for number in start..<count {
            placedShards.packIfLarge()
            guard let byteCount = removeUse(ShardUse(upload: id, number: number)) else { continue }
            deleted.shardCount += 1
            deleted.byteCount += byteCount
        }
        truncate(id, to: start)
        discardIndex(of: id)
        if start > 0 {
            detach(id, as: .releasing)
        } else {
            layerTable.delete(id)
        }
        return deleted
    }

    mutating func releaseShards() -> Outcome {
        for id in detached.sorted() where manifests[id]?.owner == .releasing && releaseBudget > 0 {
            _ = releaseManifest(id)
        }
        return .done
    }

    /// Removes the entries from number `count` on, none of which may still reference a shard.
    mutating func truncate(_ id: UploadID, to count: Int) {
        for reservation in layerTable.truncate(id, to: count) { holderTable.release(reservation) }
    }

    /// Removes shards from a fenced upload. Its other entries keep their numbers.
    mutating func vacate(_ cids: Set<CID>, in id: UploadID) {
        for (number, entry) in (manifests[id]?.entries ?? []).enumerated()
        where entry.shard.map(cids.contains) == true {
            noteRelease(fromLayer: id)
            _ = removeUse(ShardUse(upload: id, number: number))
            cancelReservation(id, number)
        }
    }

    private mutating func cancelReservation(_ id: UploadID, _ number: Int) {
        if case .reserved(let reservation) = manifests[id]?.entries[number] {
            holderTable.release(reservation)
        }
        layerTable.vacate(ShardUse(upload: id, number: number))
    }

    private mutating func detach(_ id: UploadID, as owner: Manifest.Owner) {
        guard let policy = manifests[id]?.policy else { return }
        assign(id, to: owner, policy)
        layerTable.detach(id)
    }

    /// - Returns: The size of the shard's files, if this was its last reference.
    private mutating func removeUse(_ use: ShardUse) -> Int? {
        guard let cid = manifests[use.upload]?.entries[use.number].shard else { return nil }
        placedShards.updateUses(of: cid) { $0.removeAll { $0 == use } }
        guard let shard = shards[cid] else { return nil }
        layerTable.discount(shard.description, in: use.upload)
        if shard.uses.isEmpty { return deleteShard(shard) }
        updateRedundancy(of: cid)
        updateIndexNeed(ofUsersOf: cid)
        return nil
    }

    mutating func updateRedundancy(of cid: CID) {
        guard let shard = shards[cid] else { return }
        let strictest = strictestRedundancy(of: shard)
        if strictest != shard.redundancy { placedShards.update(cid) { $0.redundancy = strictest } }
    }
}
