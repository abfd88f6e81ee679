import Multiformats
import ShardPlanner

/// Updates, removes and restores claims. Each function validates before it changes anything.
extension PinsetState {
    mutating func update(_ claims: [Claim], _ change: PinChange, mayRemove: Bool) throws(Refusal) {
        for peer in change.allocations ?? [] { try checkMember(peer) }
        // A name belongs to one claim: the one that listings show.
        let renamed = Claim.displayed(among: claims)?.id
        var updated: [Claim] = []
        for claim in claims {
            var own = change
            if claim.id != renamed { own.name = nil }
            updated.append(try updating(claim, with: own, mayRemove: mayRemove))
        }
        for claim in updated {
            let previous = catalog.claims[claim.id]
            var plan = PlannedClaim(claim: claim, dataset: dataset(of: claim), isNew: false)
            if claim.options.name != previous?.options.name { plan = try planMove(of: claim) }
            if isNewest(plan.claim), plan.isNew || plan.claim.options != previous?.options {
                plan.dataset?.policy.adopt(change, from: plan.claim.options, isNew: plan.isNew)
            }
            save(plan)
            if let previous, claim.options.name != previous.options.name, let id = plan.dataset?.id
            {
                noteWrite(to: id, storedWith: previous.options.policy, isVersion: false)
            }
            if let id = previous?.version?.dataset { noteChange(of: id) }
        }
        settle(claims)
    }

    /// - Parameter end: Of the undo window; `nil` deletes. A removed claim keeps its window.
    @discardableResult
    mutating func remove(_ claims: [Claim], until end: LogTime?) throws(Refusal) -> UnpinnedRoots {
        for claim in claims { try claim.checkIsRemovable() }
        guard let end else { return delete(claims) }
        for var claim in claims where claim.isLive {
            claim.removal = Claim.Removal(until: end, index: appliedIndex)
            catalog.save(claim)
        }
        return settle(claims)
    }

    /// Omits the claims whose deletion only waits for the end of a recovery.
    func restorable(_ claims: [Claim]) throws(Refusal) -> [Claim] {
        let others = claims.filter { !$0.isErased }
        if others.isEmpty, let erased = claims.first { throw .notPinned(erased.root) }
        return others
    }

    mutating func restore(_ claims: [Claim]) {
        for var claim in claims where !claim.isLive {
            claim.removal = nil
            // An expiry that has passed would delete the claim again immediately.
            if let end = claim.options.expireAt, end <= logTime { claim.options.expireAt = nil }
            catalog.save(claim)
            if var dataset = dataset(of: claim), dataset.isRemoved {
                dataset.isRemoved = false
                catalog.save(dataset)
            }
        }
        settle(claims)
    }

    mutating func expireClaims(at time: LogTime) -> UnpinnedRoots {
        releaseLocks(at: time)
        return delete(catalog.deadlines.prefix { $0.time <= time }.compactMap { claim($0.key) })
    }

    // MARK: - Commands that address all claims on a root

    /// Deletes the live claims on a root, or the removed ones if there is no live one.
    mutating func deleteClaims(on root: CID) throws(Refusal) -> UnpinnedRoots {
        let all = claims(on: root)
        guard !all.isEmpty else { throw .notPinned(root) }
        return try remove(roots[root] == nil ? all : all.filter(\.isLive), until: nil)
    }

    mutating func removeClaims(on root: CID, until end: LogTime) throws(Refusal) {
        guard roots[root] != nil else { throw .notPinned(root) }
        try remove(claims(on: root), until: end)
    }

    mutating func restoreClaims(on root: CID) throws(Refusal) {
        let all = claims(on: root)
        guard !all.isEmpty else { throw .notPinned(root) }
        restore(Claim.lastRemoved(among: try restorable(all)))
    }

    /// An admin changes every claim, and an owner its own. A caller without a claim can only add
    /// redundancy or lifetime, and gets a plain pin for that.
    mutating func updateClaims(
        on root: CID, _ change: PinChange, by caller: PinCaller
    ) throws(Refusal) {
        guard let pin = roots[root] else { throw .notPinned(root) }
        let own = claims(on: root, updatedBy: caller)
        guard own.isEmpty else { return try update(own, change, mayRemove: caller.isAdmin) }
        var options = try change.applied(to: pin.options, in: self)
        if options.policy.redundancy == .singleReplica, pin.options.policy.replicationMax == 1 {
            // It asks for nothing that the root lacks, and cannot opt out for the root's owners.
            options.policy = options.policy.with(
                pin.options.policy.redundancy, on: options.policy.userAllocations)
        }
        try checkOnlyStrengthens(pin, to: options)
        if options == pin.options { return }
        (options.name, options.origins, options.metadata) = ("", [], PinMetadata())
        options.owner = caller.token
        _ = try claimRoot(
            root, options,
            intent: AddIntent(isAdmin: false, setsReplicationMin: true, setsReplicationMax: true))
    }

    func claims(on root: CID, updatedBy caller: PinCaller) -> [Claim] {
        let owner = caller.token.map(currentOwner)
        return claims(on: root).filter { $0.isLive && (caller.isAdmin || $0.owner == owner) }
    }

    // MARK: - Helpers

    @discardableResult
    private mutating func delete(_ claims: [Claim]) -> UnpinnedRoots {
        for claim in claims {
            if let id = claimRecord(endedByDeleting: claim) {
                effects.changes.endedClaimRecords.insert(id)
            }
            catalog.delete(claim.id)
        }
        return settle(claims)
    }

    private func updating(
        _ claim: Claim, with change: PinChange, mayRemove: Bool
    ) throws(Refusal) -> Claim {
        guard claim.isLive else { throw .catalog(.claimChanged) }
        var updated = claim
        updated.options = try change.applied(to: claim.options, in: self)
        if updated.options.name != claim.options.name, !change.setsRedundancy {
            updated.options.policy = policy(afterMoving: updated)
        }
        let (old, new) = (claim.options, updated.options)
        guard mayRemove || UploadOptions.later(old.expireAt, new.expireAt) == new.expireAt else {
            throw .lifetimeNeedsAdmin(claim.root)
        }
        try checkLock(of: claim, allows: new)
        if new.expireAt != nil || new.name != old.name { try claim.checkIsUntagged() }
        if new.name != old.name, !mayRemove,
            dataset(named: new.name, owner: claim.owner)?.policy.retention.isEmpty == false
        {
            throw .catalog(.needsManageScope(reference: claim.reference))
        }
        if !mayRemove, change.setsRedundancy || change.allocations != nil {
            try checkKeepsRedundancy(of: claim, with: new.policy)
            // The dataset takes over the policy of its newest version.
            if new.name != old.name || isNewest(claim) {
                try checkKeepsRedundancy(
                    of: dataset(named: new.name, owner: claim.owner), with: new.policy)
            }
        }
        if new.policy != old.policy { try checkIsSatisfiable(new.policy) }
        return updated
    }

    /// A claim gets at least the redundancy of the dataset that it joins, and loses none of its own.
    private func policy(afterMoving claim: Claim) -> AllocationPolicy {
        let own = claim.options.policy
        guard rules.inheritsDatasetPolicy,
            let required = dataset(named: claim.options.name, owner: claim.owner).flatMap(
                redundancy),
            !spread.isAtLeastAsStrong(own.redundancy, as: required)
        else { return own }
        let stricter = spread.stricter(required, than: own.redundancy)
        return own.with(
            spread.narrowing(stricter, toReach: own.redundancy), on: own.userAllocations)
    }

    /// Cannot fail, because the next number of a dataset is always available.
    private func planMove(of claim: Claim) throws(Refusal) -> PlannedClaim {
        var moved = claim
        moved.version = nil
        if claim.options.name.isEmpty { return PlannedClaim(claim: moved, isNew: false) }
        var plan = try planVersion(moved, number: nil)
        plan.claim.version?.message = claim.version?.message ?? ""
        plan.claim.version?.cidOptions = claim.version?.cidOptions
        plan.claim.version?.attributes = claim.version?.attributes
        plan.claim.version?.amendedAttributes = claim.version?.amendedAttributes
        plan.isNew = plan.dataset?.lastNumber == 1
        applyLockPolicy(to: &plan)
        return plan
    }
}

extension Claim {
    /// The claim that routes with one pin per root show: the newest version, or else the newest pin.
    package static func displayed(among claims: [Claim]) -> Claim? {
        let versions = claims.filter { $0.version != nil }
        return (versions.isEmpty ? claims : versions).min { $0.isNewer(than: $1) }
    }

    /// The claims that the most recent removal among these removed.
    package static func lastRemoved(among claims: [Claim]) -> [Claim] {
        guard let last = claims.compactMap(\.removal?.index).max() else { return [] }
        return claims.filter { $0.removal?.index == last }
    }

    func checkIsUntagged() throws(Refusal) {
        if let tag = version?.tags.first { throw .catalog(.tagged(reference: reference, tag: tag)) }
    }
}

extension DatasetPolicy {
    /// Takes over what an update changed in the newest version, so that the next one has it too.
    ///
    /// - Parameter isNew: The update has created the dataset.
    fileprivate mutating func adopt(_ change: PinChange, from result: UploadOptions, isNew: Bool) {
        if isNew { self = DatasetPolicy(continuing: result) }
        if change.setsRedundancy { redundancy = result.policy.redundancy }
        if change.allocations != nil { allocations = result.policy.userAllocations }
        if change.setsMetadata { metadata = result.metadata.withoutOwner }
    }

    /// The policy that continues an existing pin, for which it is unknown which options were given.
    package init(continuing options: UploadOptions) {
        self.init()
        // A single replica that no user has chosen must be free to rise.
        if options.policy.redundancy != .unprotected { redundancy = options.policy.redundancy }
        allocations = options.policy.userAllocations
        shardLimitByteCount = options.shardLimitByteCount
        if options.compresses { compresses = true }
        metadata = options.metadata.withoutOwner
    }
}
